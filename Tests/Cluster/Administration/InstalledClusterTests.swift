import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// The everyday commands of an operator work on a cluster as `init` and `join` have made it.
    @Suite struct InstalledClusterTests {
        @Test func `probes, defaults, host names, a move and a closed port`() throws {
            try Machines.run { machines in
                let port = Ports.next()
                let sqlPort = Ports.next()
                let httpPort = Ports.next()
                func options(_ id: Int) -> String {
                    "--listen 127.0.0.\(id):\(port) --mysql-master-listen 127.0.0.\(id):\(sqlPort) --mysql-listen off "
                        + """
                        --http-listen 127.0.0.\(id):\(httpPort) --config n\(id).json --data n\(id) --memory 512M \
                        --no-start
                        """
                }
                func start(_ id: Int, _ variables: [String] = []) throws {
                    try machines.start("n\(id)", variables, ["--config", "n\(id).json"])
                }
                func sql(_ host: Int, _ text: String) -> String {
                    "mariadb --no-defaults --ssl -h 127.0.0.\(host) -P \(sqlPort) -uadmin -pnew -vvv -e '\(text)'"
                }
                let token = try machines.succeed("ddbnode init \(options(1)) | grep -o 'ddb1:[^ ]*'").split(
                    separator: "\n"
                )[0]
                try start(1)
                try waitUntil("it listens") { machines.log("n1").contains("msg=listening") }
                try machines.succeed("ddbnode join \(token) \(options(2))")
                try start(2)
                try waitUntil("two nodes work", within: 90) {
                    machines.shell("ddbnode status n1/ --json").output.ranges(
                        of: #""votes":true,"serving":true,"problem":null"#
                    ).count == 2
                }
                let status = machines.shell("ddbnode status n1/").output
                #expect(status.contains("degraded") && !status.contains("All is well"), "\(status)")

                let curl = "curl -s --noproxy '*' -o /dev/null -w '%{http_code} ' http://127.0.0.1:\(httpPort)"
                #expect(
                    try machines.succeed("for path in primary replica metrics cluster history; do \(curl)/$path; done")
                        == "200 503 200 403 403 "
                )
                #expect(try machines.succeed("\(curl)/ -H 'Accept: text/html'") == "403 ")
                machines.expect(
                    "curl -sk --noproxy '*' https://127.0.0.1:\(httpPort)/cluster",
                    exitsWith: 0,
                    saying: "127.0.0.2:\(sqlPort)"
                )

                machines.expect("DDBNODE_CONFIG=n1.json ddbnode check-config", exitsWith: 0, saying: "n1.json: ok")
                try machines.succeed(
                    "DDBNODE_CONFIG=n1.json ddbnode console -e \"ALTER USER admin IDENTIFIED BY 'new'\""
                )
                machines.expect(sql(2, "SHOW SLAVE HOSTS"), exitsWith: 0, saying: "Empty set")
                machines.expect(
                    sql(2, "SET GLOBAL max_connections = 900"),
                    exitsWith: 0,
                    saying: "only the master's own database"
                )
                machines.expect(sql(1, ".reach 127.0.0.2:\(port)"), exitsWith: 1, saying: "an account may not")
                machines.expect(
                    "ddbnode switchover n1/ --to 127.0.0.2 --dry-run",
                    exitsWith: 0,
                    saying: "Make node 2 the master"
                )

                machines.kill("n2")
                try machines.succeed("sed -i 's/127.0.0.2:\(port)/127.0.0.3:\(port)/' n2.json")
                try start(2)
                try waitUntil("its master port has moved", within: 90) { machines.shell(sql(3, "DO 1")).code == 0 }

                // Nothing listens at the advertised address, as behind a firewall.
                machines.kill("n2")
                try start(2, ["DDBNODE_ADVERTISE=127.0.0.4:\(port)"])
                let report = try waitFor("doctor finds it", within: 90) {
                    [machines.shell("ddbnode doctor n1/").output].first { $0.contains("Node 2 runs") }
                }
                #expect(
                    report.contains("127.0.0.4:\(port) cannot be reached from node 1") && !report.contains("remove"),
                    "\(report)"
                )
            }
        }
    }
}
