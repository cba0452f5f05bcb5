import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// Only an authorized node may join a cluster.
    @Suite struct JoinAuthorizationTests {
        @Test func `a stranger is refused in words`() throws {
            let secret = #"{"name": "shop", "secret": "0123456789abcdef"}"#
            try Cluster.run(slaves: 1, ["cluster": secret]) { cluster in
                try cluster.master.connect().ok("CREATE DATABASE d")
                try cluster.requireSameEverywhere()
                for (name, identity, words) in [
                    ("wrong", #"{"name": "shop", "secret": "fedcba9876543210"}"#, "secret"),
                    ("missing", #"{"name": "shop"}"#, "secret"),
                    ("other", #"{"name": "stock", "secret": "0123456789abcdef"}"#, "cluster"),
                ] {
                    let stranger = try cluster.add(name, ["cluster": identity])
                    try stranger.launch()
                    try waitUntil("\(name) is refused") {
                        (try? stranger.status("link"))?.hasPrefix("refused") ?? false
                    }
                    #expect(try stranger.status("link").contains(words), "\(name)")
                    #expect(try stranger.status("health").contains("was refused by its master"), "\(name)")
                    try stranger.connect().refused("NOT-READY", "SELECT 1")
                    #expect(try stranger.root("SHOW DATABASES LIKE 'd'").isEmpty, "nothing was sent to \(name)")
                    try stranger.stop()
                }
            }
        }

        @Test func `what nodes say to each other only they can read, or change`() throws {
            let secret = ["cluster": #"{"name": "shop", "secret": "0123456789abcdef"}"#]
            try Cluster.runBehindProxy(secret) { cluster, proxy in
                let slave = cluster.slave(1)
                let client = try cluster.master.connect()
                for sql in [
                    "CREATE DATABASE d", "CREATE TABLE d.marked (v VARCHAR(99))",
                    "INSERT INTO d.marked VALUES ('a marked row')",
                ] {
                    try client.ok(sql)
                }
                try cluster.waitForSlaves()
                try slave.connect().ok("INSERT INTO d.marked VALUES ('a marked write')")
                #expect(proxy.came(.back) > 1000)
                for text in ["marked", "shop", "INSERT"] { #expect(!proxy.saw(text), "\(text)") }
                proxy.changeNext()
                try client.ok("INSERT INTO d.marked VALUES ('another')")
                try waitUntil("the slave notices it") {
                    slave.logText.contains("cannot decrypt the received TLS data")
                        || cluster.master.logText.contains("cannot decrypt the received TLS data")
                }
                try cluster.waitForSlaves()
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `listening beyond this machine needs a secret`() throws {
            let ended = Processes.shell(
                """
                cd /tmp && timeout 20 \(NodeProcess.binary) --role master --no-console --listen 10.255.255.1:1 --data \
                /tmp/ddbnode-never
                """
            )
            #expect(ended.code == 2)
            #expect(ended.output.contains("secret"), "\(ended.output)")
        }
    }
}
