import ClusterHarness
import Testing

extension ClusterTier {
    /// Runs the examples of the operator's pages.
    @Suite struct ManualTests {
        private static let pages =
            ["README.md"]
            + Files.names(in: repositoryRoot + "/Docs").filter { $0.hasSuffix(".md") }.sorted().map { "Docs/\($0)" }

        /// These pages kill the master, so each has a cluster of its own.
        private static let introductions = ["README.md", "Docs/Tutorial.md"]

        /// Returns the fenced blocks of that language, each with its page and its number there.
        private func blocks(_ language: String) -> [(page: String, number: Int, text: String)] {
            Self.pages.flatMap { page in
                let parts = (Files.text("\(repositoryRoot)/\(page)") ?? "").split(
                    separator: "```",
                    omittingEmptySubsequences: false
                )
                let fenced: [Substring] = stride(from: 1, to: parts.count, by: 2).map { parts[$0] }.filter {
                    $0.hasPrefix("\(language)\n")
                }
                return zip(1..., fenced).map { (page, $0, String($1.dropFirst(language.count + 1))) }
            }
        }

        @Test func `the tutorial runs as written, and prints what it shows`() throws {
            let all = blocks("sh").filter { $0.page == "Docs/Tutorial.md" }
            #expect(all.count > 10 && all.first?.text.hasPrefix("scripts/quickstart.sh") == true)
            try runInOrder(all, after: "true")
        }

        @Test func `the transaction of the README survives its master`() throws {
            let all = blocks("sh").filter { $0.page == "README.md" }
            #expect(all.contains { $0.text.contains("kill master") })
            try runInOrder(all, after: "scripts/quickstart.sh")
        }

        @Test func `every other shell block runs against the quick start's cluster, and prints what its page shows`()
            throws
        {
            let all = blocks("sh").filter { !Self.introductions.contains($0.page) }
            #expect(all.count > 25)
            try runInOrder(all, after: "scripts/cluster.sh up")
        }

        private func runInOrder(_ blocks: [(page: String, number: Int, text: String)], after start: String) throws {
            let cluster = try Cluster()
            defer { cluster.remove() }
            // The pages use ports 7001 to 7004, the same 100 and 200 above, and the gateway's 7100.
            var first = Ports.firstOfThree()
            while first % 1000 > 690 { first = Ports.firstOfThree() }
            let setup = """
                export HOME=\(cluster.root) TMPDIR=\(cluster.root) PATH=\(cluster.root)/bin:$PATH no_proxy=127.0.0.1
                export DDB_CLUSTER=\(cluster.root)/ddbnode-data/cluster \
                DDBNODE=\(Processes.quoted(NodeProcess.binary)) DDB_PORT=\(first)
                cd \(cluster.root)
                """
            func run(_ script: String) -> Processes.Ended {
                // Exported variables last from one block to the next, as in one terminal.
                let inTerminal =
                    "[ ! -f ~/exported ] || source ~/exported; trap 'export -p >~/exported' EXIT\n" + script
                return Processes.shell("\(setup)\ntimeout 180 bash -ec \(Processes.quoted(inTerminal))")
            }

            let repository = Processes.quoted(repositoryRoot)
            let links = run(
                """
                mkdir bin; ln -s \"$DDBNODE\" bin/ddbnode; ln -s \(repository)/scripts \(repository)/node.json.example \
                .
                """
            )
            try #require(links.code == 0, "\(links.output)")
            defer { _ = run("scripts/cluster.sh destroy") }
            let started = run(start)
            try #require(started.code == 0, "\(started.output)")
            for (page, number, text) in blocks {
                // As on an installed machine, a command without an address goes to the first node.
                let isOperatorsPage = !Self.introductions.contains(page)
                let machine =
                    isOperatorsPage ? "ddbnode() { DDBNODE_DATA=$DDB_CLUSTER/node1 command ddbnode \"$@\"; }\n" : ""
                if isOperatorsPage, number == 1 {
                    let isFirst = "[ $(scripts/cluster.sh address master) = 127.0.0.1:\(first) ]"
                    let reset = run("\(machine)\(isFirst) || ddbnode switchover --to 1 --yes")
                    try #require(reset.code == 0, "each page begins with node 1 as master: \(reset.output)")
                }
                let ended = run(
                    machine
                        + text.replacing(/\b7([012])0([0-4])\b/) {
                            "\(first + (UInt16($0.1) ?? 0) * 100 + (UInt16($0.2) ?? 1) - 1)"
                        }
                )
                try #require(ended.code == 0, "\(page):\n\(text)\n\(ended.output)")
                try Files.write(ended.output, to: cluster.root + "/printed")
                let checked = run("\(checkShownOutput(of: page, "sh", number)) <printed")
                #expect(checked.code == 0, "\(checked.output)")
            }
        }

        @Test func `the diagrams are those that their script draws`() throws {
            let cluster = try Cluster()
            defer { cluster.remove() }
            let ended = Processes.shell(
                """
                set -e; cd \(Processes.quoted(repositoryRoot)); python3 -B scripts/lib/diagrams.py Docs/Performance.md \
                \(cluster.root)
                for file in Docs/Images/*.svg; do cmp "$file" "\(cluster.root)/${file##*/}"; done
                """
            )
            #expect(ended.code == 0, "run scripts/images.sh diagrams: \(ended.output)")
        }

        @Test func `every configuration is accepted`() throws {
            let cluster = try Cluster()
            defer { cluster.remove() }
            // A `jsonc` block has members that the reader adds to an existing configuration.
            let all = blocks("json") + blocks("jsonc").map { ($0.page, $0.number, #"{"role": "master", \#($0.text)}"#) }
            #expect(all.count > 5)
            for (page, _, text) in all {
                // The files that a configuration names must exist.
                for name in text.matches(of: /\/etc\/ddbnode\/([\w.-]+)/) {
                    try Files.write("a secret of sufficient length\n", to: "\(cluster.root)/\(name.1)")
                }
                try Files.write(text.replacing("/etc/ddbnode", with: cluster.root), to: cluster.root + "/node.json")
                let ended = Processes.shell(
                    "\(Processes.quoted(NodeProcess.binary)) check-config \(cluster.root)/node.json"
                )
                #expect(ended.code == 0, "\(page):\n\(text)\n\(ended.output)")
            }
        }
    }
}
