import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    @Suite struct SetupTests {
        @Test func `init and join make a cluster with accounts and TLS, and every refusal names its cause`() throws {
            try Machines.run { machines in
                let ports = (0..<4).map { _ in Ports.next() }
                let sqlPorts = (0..<4).map { _ in Ports.next() }
                func options(_ index: Int) -> String {
                    """
                    --listen 127.0.0.1:\(ports[index]) --mysql-master-listen 127.0.0.1:\(sqlPorts[index]) \
                    --mysql-listen off --http-listen off --config n\(index).json --data n\(index) --memory 512M \
                    --no-start
                    """
                }
                func token(in output: String) throws -> String {
                    String(try #require(output.firstMatch(of: /ddb1:[\w.:-]+/)).0)
                }
                let first = try token(
                    in: machines.succeed("ddbnode init --name shop \(options(0)) >printed && cat printed")
                )
                try machines.succeed("\(checkShownOutput(of: "Docs/Install.md", "console", 1)) <printed")
                machines.expect("ddbnode init \(options(0))", exitsWith: 1, saying: "is a node already")
                machines.expect(
                    "ddbnode init \(options(0)) --if-needed --json",
                    exitsWith: 0,
                    saying: #""changed":false"#
                )
                machines.expect(
                    "ddbnode init \(options(0)) --if-needed --name other",
                    exitsWith: 1,
                    saying: "does not belong to other"
                )
                machines.expect("ddbnode join \(first) \(options(1))", exitsWith: 1, saying: "unreachable")
                machines.expect(
                    "ddbnode join \(first.dropLast()) \(options(1))",
                    exitsWith: 2,
                    saying: "incomplete or mistyped"
                )
                for index in 0..<3 {
                    if index > 0 { try machines.succeed("ddbnode join \(first) \(options(index))") }
                    try machines.start("n\(index)", [], ["--config", "n\(index).json"])
                    try waitUntil("it listens") { machines.log("n\(index)").contains("msg=listening") }
                }
                try machines.waitUntilHealthy("./n2")
                #expect(!first.contains(try machines.succeed("cat n0.secret").prefix(16)))

                let client = "mariadb --no-defaults -h 127.0.0.1 -P \(sqlPorts[2]) -u admin -p$(cat n0.admin.password)"
                #expect(
                    try machines.succeed(
                        "\(client) --ssl -Ne 'CREATE DATABASE d; CREATE USER app; SELECT CURRENT_USER()'"
                    ).contains("admin@%")
                )
                #expect(machines.shell("\(client) --skip-ssl -e 'SELECT 1'").code == 1)
                let login = "127.0.0.1:\(ports[1]) --user admin --password-file n0.admin.password"
                machines.expect(
                    "ddbnode status \(login) --json",
                    exitsWith: 0,
                    saying: #""cluster":"shop","health":"healthy""#
                )
                machines.expect("ddbnode status 127.0.0.1:\(ports[1])", exitsWith: 2, saying: "requires a login")
                machines.expect(
                    "ddbnode token create \(login)",
                    exitsWith: 1,
                    saying: "an account may not create join tokens"
                )
                machines.expect("ddbnode switchover ./n1 --to 2 --yes", exitsWith: 0, saying: "Node 2 is master.")

                machines.expect(
                    "ddbnode join \(first) \(options(3)) --listen 127.0.0.1:\(ports[0])",
                    exitsWith: 1,
                    saying: "is taken"
                )
                try machines.succeed("ddbnode token revoke ./n2 \(first)")
                machines.expect("ddbnode join \(first) \(options(3))", exitsWith: 1, saying: "the token was revoked")
                let brief = try token(in: machines.succeed("ddbnode token create ./n2 --ttl 1s"))
                try waitUntil("it expires") { try machines.succeed("ddbnode token list ./n0").contains("expired") }
                machines.expect("ddbnode join \(brief) \(options(3))", exitsWith: 1, saying: "the token expired")
                #expect(try machines.succeed("ls").contains("n3") == false)

                // The first machine's configuration cannot bootstrap a second cluster.
                machines.kill("n0")
                try waitUntil("its files are gone") { machines.shell("rm -r n0").code == 0 }
                machines.expect("ddbnode --config n0.json", exitsWith: 2, saying: "ddbnode join --force")
            }
        }
    }
}
