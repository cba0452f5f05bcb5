import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// Passwords and secrets stand nowhere that another user of the machine could look, nor in any log.
    @Suite struct SecretTests {
        @Test func `no log, command line or open file tells a password or the cluster's secret`() throws {
            let secret = "a secret of the nodes"
            let settings = ["cluster": #"{"secret": "\#(secret)"}"#, "log": #"{"level": "trace"}"#]
            try Cluster.withAccounts(slaves: 1, settings, making: []) { cluster in
                let boss = try cluster.master.login("boss")
                try boss.ok("CREATE USER anna@localhost IDENTIFIED BY 'annas password'")
                try boss.ok("GRANT ALL ON d.* TO anna@localhost")
                try boss.ok("CREATE DATABASE d")
                try cluster.follow()
                for node in cluster.nodes {
                    let anna = try node.connect()
                    try anna.refused("AUTH", ".auth anna a wrong password")
                    try anna.ok(".auth anna annas password")
                    try anna.ok("CREATE TABLE IF NOT EXISTS d.t (v INT)")
                    _ = try Driver(node, user: "anna", password: "annas password").run("SELECT 1")
                }
                let words = [secret, "annas password", "a wrong password"]
                for node in cluster.nodes {
                    let said =
                        Processes.shell("cat \(node.data)/*.log \(node.data)/audit.log; cat \(node.home)/*.log").output
                        + node.logText
                    let lines = Processes.shell("cat /proc/[0-9]*/cmdline | tr '\\0' ' '").output
                    for word in words {
                        #expect(!said.contains(word) && !lines.contains(word), "\(word) at \(node.name)")
                    }
                    let open = Processes.shell(
                        "find \(node.data) -perm /077 ! -type s ! -name mariadb.log ! -path '*/mariadb/*'"
                    ).output
                    #expect(open == "", "others may open \(open)")
                    #expect(
                        Processes.shell("grep -E 'core file size +0 +0 ' /proc/\(node.pid)/limits").code == 0,
                        "it may write a core file"
                    )
                    #expect(Processes.shell("stat -c %a \(node.data)").output == "700\n")
                }
            }
        }
    }
}
