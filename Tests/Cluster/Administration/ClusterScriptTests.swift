import ClusterHarness
import Testing

extension LongTier {
    /// The scripts that people run by hand.
    @Suite struct ClusterScriptTests {
        private static let script = repositoryRoot + "/scripts/cluster.sh"

        /// With nothing running, and pid files of processes that are gone.
        private func run(_ arguments: String) -> Processes.Ended {
            Processes.shell(
                """
                set -e; home=$(mktemp -d \"${TMPDIR:-/tmp}\"/ddbscript-XXXXXX); trap 'rm -rf "$home"' EXIT; echo \
                4194304 > "$home/master.pid"; echo x > "$home/slave1.pid"
                DDB_CLUSTER=$home DDBNODE=\(Processes.quoted(NodeProcess.binary)) DDB_PORT=\(Ports.next()) bash \
                \(Processes.quoted(Self.script)) \(arguments)
                """
            )
        }

        @Test(arguments: [
            "console nosuch", "kill nosuch", "kill", "kill master nosuch", "logs nosuch", "up nosuch", "down nosuch",
            "status nosuch",
        ])
        func `cluster.sh tells a wrong node, and how to call it`(arguments: String) {
            let ended = run(arguments)
            #expect(ended.code == 2, "\(ended.output)")
            #expect(
                ended.output.hasPrefix("cluster.sh: ") && ended.output.contains("usage: scripts/cluster.sh"),
                "\(ended.output)"
            )
            #expect(ended.output.contains("nodes: node1 (port"), "\(ended.output)")
        }

        @Test func `cluster.sh is silent about pid files of processes that are gone`() {
            let ended = run("status")
            #expect(ended.code == 0 && !ended.output.contains("No such file"), "\(ended.output)")
            #expect(
                ended.output.split(separator: "\n").filter { $0.hasSuffix("not running") }.count == 4,
                "\(ended.output)"
            )
        }

        /// Three runs, with a change of master and a user's table in between.
        @Test func `the quick start touches nothing that it did not make, whoever is master`() {
            let folder = Self.script.split(separator: "/").dropLast().map { "/\($0)" }.joined()
            let ended = Processes.shell(
                """
                set -e; home=$(mktemp -d \"${TMPDIR:-/tmp}\"/ddbscript-XXXXXX); export DDB_CLUSTER=$home/cluster \
                DDBNODE=\(Processes.quoted(NodeProcess.binary)) DDB_PORT=\(Ports.firstOfThree())
                cd \(Processes.quoted(folder)); trap './cluster.sh destroy; rm -rf "$home"' EXIT
                sql() { "$DDBNODE" console "$(./cluster.sh address "$1")" -e "$2"; }
                ./quickstart.sh; first=$(./cluster.sh address master)
                sql master 'CREATE DATABASE shop; CREATE TABLE shop.users (id INT PRIMARY KEY); INSERT INTO shop.users \
                VALUES (1)'
                ./cluster.sh kill master; ./quickstart.sh
                [ "$(./cluster.sh address master)" != "$first" ] || { echo 'the master did not change'; exit 1; }
                ./quickstart.sh; sql master 'SELECT COUNT(*) AS users FROM shop.users; SHOW DATABASES'
                """
            )
            #expect(ended.code == 0, "\(ended.output)")
            #expect(ended.output.contains("users\n1\n"), "\(ended.output)")
            #expect(
                ended.output.split(separator: "\n").count { $0.hasPrefix("ERR DATABASE-REFUSED") } == 3,
                "\(ended.output)"
            )
            let left = ended.output.split(separator: "\n").filter { $0.hasPrefix("quickstart_") && !$0.contains(" ") }
            #expect(left.isEmpty, "its databases are gone: \(ended.output)")
        }
    }
}
