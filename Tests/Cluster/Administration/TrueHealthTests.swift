import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// Conditions under which a node or a gateway could say that all is well, or give harmful advice.
    @Suite struct TrueHealthTests {
        private func run(_ arguments: String) -> String {
            Processes.shell("timeout 100 \(Processes.quoted(NodeProcess.binary)) \(arguments) </dev/null").output
        }

        @Test func `a reload for another key keeps the secret that works, and names the file`() throws {
            let files = try Cluster()
            defer { files.remove() }
            let path = files.root + "/secret"
            func store(_ secret: String) { Processes.shell("umask 077; echo \(secret) > \(path)") }
            store("the-secret-of-this-cluster")
            try Cluster.run(slaves: 1, ["cluster": #"{"secretFile": "\#(path)"}"#]) { cluster in
                let data = cluster.master.data
                store("a-secret-from-long-ago")
                #expect(run("doctor \(data)").contains("\(path) has another secret"))
                #expect(!run("config set \(data) log.slowMs 500").contains("restart is needed"))
                #expect(
                    run("status \(data)").contains("Put the cluster's secret there")
                        && !cluster.master.logText.contains("secret was changed")
                )
                for command in ["restart \(data) --rolling --yes", "rotate secret \(data) --yes"] {
                    #expect(run(command).contains("\(path) has another secret"), "\(command)")
                }
                #expect(
                    !cluster.nodes.contains { $0.logText.contains("stopping") }
                        && !run("doctor \(data)").contains("rotation")
                )
                store("the-secret-of-this-cluster")
                try waitUntil("the report ends") { !run("status \(data)").contains("secret") }
            }
        }

        @Test func `a gateway names a key file that lacks its key`() throws {
            try Cluster.withAccounts(slaves: 0, making: []) { cluster in
                try Machines.run { machines in
                    let port = Ports.next()
                    let path = cluster.root + "/key"
                    let fetch =
                        """
                        umask 077; ddbnode gateway key $(ddbnode token create \(cluster.master.data) --gateway | grep \
                        -o 'ddb2:[^ ]*') >\(path)
                        """
                    try machines.succeed(fetch)
                    let settings =
                        #"{"role": "gateway", "master": "127.0.0.1:\#(cluster.master.port)", "gateway": {"keyFile": "\#(path)"}}"#
                    try machines.succeed("echo '\(settings)' >gateway.json")
                    try machines.start(
                        "gateway",
                        [],
                        [
                            "--config", "gateway.json", "--data", path + "s", "--mysql-listen", "127.0.0.1:\(port)",
                            "--http-listen", "off",
                        ]
                    )
                    let status = "status \(path)s"
                    try waitUntil("all is well") { run(status).contains("All is well") }
                    try machines.succeed(fetch)
                    #expect(
                        run(status).contains("\(path) lacks the key") && machines.shell("ddbnode " + status).code == 1
                    )
                }
            }
        }

        @Test func `a gateway whose disk hangs follows the master, and says so`() throws {
            try Cluster.runWithGateway([]) { cluster, gateway in
                let pid = try #require(gateway.pid)
                let directory =
                    Processes.shell("readlink /proc/\(pid)/cwd").output.dropLast()
                    + "/ddbnode-data/gateway-\(gateway.port)"
                let driver = try gateway("SELECT 1")
                // The next write of the file waits for a reader.
                try waitUntil("the file is stored") {
                    access(directory + "/gateway.master", F_OK) == 0
                        && mkfifo(directory + "/gateway.master.new", 0o600) == 0
                }
                try cluster.switchOver(to: cluster.slave(1))
                try driver.run("CREATE TABLE t (i INT)")
                try waitUntil("it reports its disk") { run("status \(directory)").contains("completes no write") }
            }
        }

        @Test func `a gateway without descriptors says so`() throws {
            try Cluster.runWithGateway([]) { _, gateway in
                let pid = try #require(gateway.pid)
                let directory =
                    Processes.shell("readlink /proc/\(pid)/cwd").output.dropLast()
                    + "/ddbnode-data/gateway-\(gateway.port)"
                try waitUntil("all is well") { run("status \(directory)").contains("All is well") }
                let highest = try #require(Files.names(in: "/proc/\(pid)/fd").compactMap { Int($0) }.max())
                // A quarter of so low a limit is reserved.
                try #require(Processes.shell("prlimit --pid \(pid) --nofile=\((highest + 9) * 4 / 3):").code == 0)
                var sessions: [Driver] = []
                try waitUntil("it reports the shortage") {
                    if run("status \(directory)").contains("no descriptor left") { return true }
                    sessions.append(try gateway("SELECT 1"))
                    return false
                }
                #expect(!sessions.isEmpty)
                sessions = []
                try waitUntil("all is well again") { run("status \(directory)").contains("All is well") }
            }
        }

        @Test func `doctor advises a removal while there is a master, and a promotion only without a majority`() throws
        {
            try Cluster.run(["failover": #"{"mode": "automatic"}"#, "site": #""a""#]) { cluster in
                let copy = try cluster.add(
                    "copy",
                    ["failover": #"{"mode": "automatic", "votes": false}"#, "site": #""b""#]
                )
                try copy.launch()
                try waitUntil("all know the sites") {
                    cluster.nodes.allSatisfy { run("status \($0.data)").contains("If site b is lost") }
                }
                copy.kill()
                let withMaster = run("doctor \(cluster.master.data)")
                #expect(withMaster.contains("ddbnode remove 4") && !withMaster.contains("promote"), "\(withMaster)")
                for node in cluster.nodes.dropLast() { node.kill() }
                try copy.launch()
                let without = try waitFor("doctor names the way out") {
                    run("doctor \(copy.data)").wholeMatch(of: /(?s).*promote --force --site-lost.*/)?.0
                }
                #expect(!without.contains("ddbnode remove"), "\(without)")
            }
        }
    }
}
