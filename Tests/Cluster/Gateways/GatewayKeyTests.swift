import ByteCoding
import ClusterHarness
import Digests
import Glibc
import Testing

extension ClusterTier {
    /// A gateway's key permits forwarding and nothing else.
    @Suite struct GatewayKeyTests {
        private struct Setup {
            let machines: Machines
            let nodePort: UInt16, port: UInt16
            var token = ""

            func connect(_ user: String = "admin", _ password: String = "the password") throws -> Driver {
                try Driver(socket: nil, port: port, user: user, password: password)
            }

            func startNode() throws { try machines.start("node", [], ["--config", "node.json"]) }
            func startGateway(_ environment: [String] = []) throws {
                // The tests read the reasons in the errors.
                let variables = ["DDBNODE_FAILOVER_CLIENT_WAIT_MS=3000", "DDBNODE_FAILOVER_WHEN_UNAVAILABLE=error"]
                try machines.start("gateway", variables + environment, ["--config", "gateway.json"])
                try waitUntil("the gateway listens") { (try? Client(port: port)) != nil }
            }

            /// Returns the node's answer on a connection that OpenSSL opens with the gateway's key.
            func send(_ line: String) throws -> String {
                let parts = try machines.succeed("cat gateway/gateway.key").split { $0 == ":" || $0.isWhitespace }
                let key = Digests.sha256(Array(parts[2].utf8))
                let identity =
                    """
                    ddbnode gateway \(parts[1]) \
                    \(Hex.encode(Array(Digests.hmacSHA256(key: key, Array("identity".utf8)).prefix(8))))
                    """
                let client =
                    """
                    openssl s_client -quiet -tls1_3 -ciphersuites TLS_AES_128_GCM_SHA256 -psk \(Hex.encode(key)) \
                    -psk_identity '\(identity)'
                    """
                return machines.shell("echo '\(line)' | timeout 20 \(client) -connect 127.0.0.1:\(nodePort) 2>&1")
                    .output
            }
        }

        private func run(_ body: (Setup) throws -> Void) throws {
            try Machines.run { machines in
                var setup = Setup(machines: machines, nodePort: Ports.next(), port: Ports.next())
                try machines.succeed(
                    "umask 077; echo 'the password' > password; ddbnode init --listen "
                        + "127.0.0.1:\(setup.nodePort) --config node.json --data node --no-start "
                            + """
                            --memory 512M --admin-password-file password --mysql-master-listen off --mysql-listen off \
                            --http-listen off
                            """
                )
                try setup.startNode()
                try waitUntil("the node has its account", within: 120) {
                    machines.shell("ddbnode status node/").code == 1
                }
                setup.token = try machines.succeed(
                    "ddbnode token create node/ --gateway | grep -o 'ddb2:[^ ]*' | tr -d '\\n'"
                )
                try machines.succeed(
                    """
                    ddbnode join \(setup.token) --gateway --config gateway.json --data gateway --no-start \
                    --mysql-listen 127.0.0.1:\(setup.port) --mysql-socket off --http-listen off
                    """
                )
                for file in ["node.json", "gateway.json"] {
                    try machines.succeed(#"grep '"whenUnavailable": "disconnect"' "# + file)
                }
                try setup.startGateway()
                _ = try waitFor("it serves") { try? setup.connect() }
                try body(setup)
            }
        }

        @Test func `neither the key nor its token gives anything but forwarding`() throws {
            try run { setup in
                let machines = setup.machines
                for line in [
                    ".link 1", ".peer 1", ".forwarded 2 6", ".status", ".shutdown", ".token create 60",
                    ".auth admin the password", "SELECT 1",
                ] {
                    #expect(try setup.send(line).contains("permits only forwarding"), "\(line)")
                }
                let stranger = try Client(port: setup.nodePort)
                try stranger.refused("AUTH", ".gateway-link 1")
                #expect(machines.shell("grep -qF \"$(cat secret)\" secret && test -s secret").code == 0)
                #expect(machines.shell("grep -rqF \"$(cat secret)\" gateway gateway.json gateway.log").code == 1)
                machines.expect(
                    "ddbnode join \(setup.token) --listen 127.0.0.1:\(Ports.next())",
                    exitsWith: 2,
                    saying: "admits only gateways"
                )
                let nodeToken = "$(ddbnode token create node/ | grep -o 'ddb1:[^ ]*')"
                machines.expect("ddbnode gateway key \(nodeToken)", exitsWith: 2, saying: "must not have")
                machines.expect(
                    "DDBNODE_CLUSTER_SECRET_FILE=secret ddbnode --config gateway.json",
                    exitsWith: 2,
                    saying: "must not have"
                )
                let admin = try setup.connect()
                for command in [".token create 60", ".nodes", ".shutdown"] { try admin.refused(1227, command) }
                try admin.refused(1227, "STOP SLAVE")
                try admin.run("SET GLOBAL long_query_time = 3")
                try waitUntil("the master has a record") {
                    machines.shell("grep long_query_time node/audit.log").code == 0
                }
                try machines.succeed("echo 0123456789abcdef0123 > secret; ddbnode console node/ -e .reload")
                try waitUntil("a new secret shuts the key out") {
                    machines.log("gateway").contains("no key that this cluster's secret yields")
                }
            }
        }

        @Test func `the master checks each login, and a session outlives its restart`() throws {
            try run { setup in
                let admin = try setup.connect()
                for sql in [
                    "CREATE USER anna IDENTIFIED BY 'p' REQUIRE SSL", "CREATE USER open",
                    "CREATE USER ben IDENTIFIED BY 'q'",
                ] {
                    try admin.run(sql)
                }
                for (user, password) in [("anna", "wrong"), ("anna", ""), ("nobody", "p"), ("root", "")] {
                    #expect(
                        #expect(throws: DriverError.self) { try setup.connect(user, password) }.map {
                            [1045, 1698].contains($0.number)
                        } == true
                    )
                }
                let (anna, open, changer) = (
                    try setup.connect("anna", "p"), try setup.connect("open", ""), try setup.connect("open", "")
                )
                try anna.refused(1142, "SELECT * FROM mysql.global_priv")
                try changer.changeUser("ben", "q", nil)
                #expect(throws: DriverError.self) { try changer.changeUser("admin", "wrong", nil) }
                let client =
                    """
                    mariadb --no-defaults -N -h127.0.0.1 -P\(setup.port) -uben -pq --default-auth=caching_sha2_password
                    """
                setup.machines.expect("\(client) -e 'SELECT CURRENT_USER()'", exitsWith: 0, saying: "ben@%")
                let node = try #require(setup.machines.pids["node"])
                try admin.run("DO GET_LOCK('kept', 0)")
                try Processes.hold(node)
                try waitUntil("the master is silent") { setup.machines.log("gateway").contains("does not answer") }
                Glibc.kill(node, SIGCONT)
                _ = try waitFor("it is back") { try? setup.connect() }
                #expect(try admin.run("SELECT RELEASE_LOCK('kept')") == ["1"])
                try admin.run("CREATE USER carl IDENTIFIED BY 'old'")
                let outdated = try setup.connect("carl", "old")
                try outdated.run("SET PASSWORD = PASSWORD('new')")
                Glibc.kill(node, SIGTERM)
                try setup.machines.waitForEnd("node")
                try setup.startNode()
                _ = try waitFor("it serves again", within: 60) { try? setup.connect() }
                #expect(
                    try [anna, open, changer].flatMap { try $0.run("SELECT CURRENT_USER()") } == [
                        "anna@%", "open@%", "ben@%",
                    ]
                )
                #expect(try outdated.refused(1927, "DO 1").contains("refuses this session's login"))
                #expect(throws: DriverError.self) { try outdated.ping() }
            }
        }

        @Test func `it serves TLS clients, ed25519 accounts, probes and metrics`() throws {
            try run { setup in
                let machines = setup.machines
                let http = Ports.next()
                machines.kill("gateway")
                try setup.startGateway(["DDBNODE_HTTP_LISTEN=127.0.0.1:\(http)", "DDBNODE_TLS_CLIENTS=require"])
                let curl = "curl -sk --noproxy '*' -w '%{http_code}'"
                try waitUntil("it is ready") {
                    machines.shell("\(curl) https://127.0.0.1:\(http)/readiness").output.hasSuffix("200")
                }
                machines.expect("\(curl) http://127.0.0.1:\(http)/metrics", exitsWith: 0, saying: "403")
                let client = "mariadb --no-defaults -N -h127.0.0.1 -P\(setup.port)"
                machines.expect(
                    "\(client) --skip-ssl -uadmin '-pthe password' -e 'DO 1'",
                    exitsWith: 1,
                    saying: "ERROR"
                )
                let account =
                    "INSTALL SONAME 'auth_ed25519'; CREATE USER eddy IDENTIFIED VIA ed25519 USING PASSWORD('e')"
                try machines.succeed("mariadb --no-defaults -S node/mariadb.sock -e \"\(account)\"")
                machines.expect("\(client) --ssl -ueddy -pe -e 'SELECT CURRENT_USER()'", exitsWith: 0, saying: "eddy@%")
                machines.expect("\(client) --ssl -ueddy -pwrong -e 'DO 1'", exitsWith: 1, saying: "1045")
                let metrics = try machines.succeed("\(curl) https://127.0.0.1:\(http)/metrics")
                #expect(
                    metrics.contains("\nddbnode_gateway_ready 1\n")
                        && metrics.contains("\nddbnode_gateway_nodes_reachable 1\n")
                )
                #expect(metrics.contains(/ddbnode_statements_forwarded_total\{.*\} [1-9]/))
                machines.kill("node")
                try waitUntil("it is not ready") {
                    machines.shell("\(curl) https://127.0.0.1:\(http)/readiness").output.hasSuffix("503")
                }
                machines.expect("\(curl) https://127.0.0.1:\(http)/liveness", exitsWith: 0, saying: "200")
            }
        }

        @Test func `a key outlives a change of the secret, but not its revocation`() throws {
            try run { setup in
                let machines = setup.machines
                let first = try machines.succeed("cat gateway/gateway.key")
                let id = first.split(separator: ":")[1]
                machines.expect("ddbnode status node/", exitsWith: 1, saying: "\(id)")
                try machines.succeed(
                    #"cp node.json old.json; mv secret former; umask 077; echo 0123456789abcdef0123 > secret; "#
                        + #"sed -i "s,\"secretFile\",\"formerSecretFile\": \"$PWD/former\"\, &," node.json; ddbnode console node/ -e .reload"#
                )
                try waitUntil("the key is renewed") { try machines.succeed("cat gateway/gateway.key") != first }
                try machines.succeed("cp old.json node.json; ddbnode console node/ -e .reload")
                machines.kill("gateway")
                try setup.startGateway()
                let admin = try waitFor("it serves") { try? setup.connect() }
                machines.expect("ddbnode status gateway/", exitsWith: 0, saying: "forwards to the master")
                machines.expect(
                    "ddbnode console gateway/ -e 'SELECT 1'",
                    exitsWith: 1,
                    saying: "only for the clients of its MySQL port"
                )
                machines.expect(
                    "ddbnode gateway revoke node/ \(id.prefix(12))00000000",
                    exitsWith: 1,
                    saying: "nothing was revoked"
                )
                try machines.succeed("ddbnode gateway revoke node/ \(id.prefix(12))00000000 --force")
                try machines.succeed("ddbnode gateway revoke node/ \(id.uppercased())")
                try waitUntil("the gateway knows") { machines.log("gateway").contains("was revoked") }
                machines.expect("ddbnode status gateway/", exitsWith: 3, saying: "was revoked")
                #expect(try admin.refused(1205, "DO 1").contains("was revoked"))
                for name in ["gateway", "node"] { machines.kill(name) }
                try setup.startNode()
                try setup.startGateway()
                try waitUntil("the next master refuses it too", within: 60) {
                    #expect(throws: DriverError.self) { try setup.connect() }?.text.contains("was revoked") == true
                }
                machines.kill("gateway")
                try machines.succeed("printf %s '\(first)' > gateway/gateway.key")
                try setup.startGateway()
                #expect(
                    #expect(throws: DriverError.self) { try setup.connect() }?.text.contains(
                        "no key that this cluster's secret yields"
                    ) == true
                )
            }
        }
    }
}
