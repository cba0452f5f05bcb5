import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// TLS between clients and nodes.
    @Suite struct EncryptionTests {
        /// An authority, and those for whom it vouches.
        private static func makeCertificates(in folder: String, for names: [String]) throws {
            let make = names.map {
                "openssl req -newkey rsa:2048 -nodes -keyout \($0).key -out \($0).csr -subj /CN=\($0) && "
                    + "openssl x509 -req -in \($0).csr -CA ca.pem -CAkey ca.key -CAcreateserial -out \($0).pem -days 9"
            }
            let first =
                """
                cd \(folder) && openssl req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.pem -subj \
                /CN=authority -days 9
                """
            let made = Processes.shell(([first] + make).joined(separator: " && "))
            try #require(made.code == 0, "\(made.output)")
        }

        private static func certificate(of name: String, in folder: String) -> Driver.Encryption {
            .encrypted(Driver.Certificate(certificate: "\(folder)/\(name).pem", key: "\(folder)/\(name).key"))
        }

        @Test func `accounts that want TLS, or a certificate, get in by that alone, on every node`() throws {
            try Cluster.run(slaves: 1) { cluster in
                try Self.makeCertificates(in: cluster.root, for: ["anna", "bob"])
                let rules = [
                    ("n", "NONE"), ("s", "SSL"), ("x", "X509"), ("a", "SUBJECT '/CN=anna' AND ISSUER '/CN=authority'"),
                ]
                let accounts = rules.map {
                    "CREATE USER \($0) IDENTIFIED BY '\($0)' REQUIRE \($1); GRANT ALL ON d.* TO \($0)"
                }
                try cluster.master.root(
                    "CREATE DATABASE d; CREATE TABLE d.t (v INT PRIMARY KEY); \(accounts.joined(separator: "; "))"
                )
                try cluster.waitForSlaves()
                for node in cluster.nodes {
                    try node.stop()
                    node.settings["authentication"] = #""accounts""#
                    node.settings["tls"] = #"{"authorities": "\#(cluster.root)/ca.pem"}"#
                }
                for node in cluster.nodes { try node.launch() }
                let anna = Self.certificate(of: "anna", in: cluster.root)
                let bob = Self.certificate(of: "bob", in: cluster.root)
                for (number, node) in cluster.nodes.enumerated() {
                    try waitUntil("\(node.name) lets somebody in") {
                        (try? Driver(node, user: "s", password: "s", .encrypted(nil))) != nil
                    }
                    func isLetIn(_ user: String, _ encryption: Driver.Encryption) -> Bool {
                        guard let driver = try? Driver(node, user: user, password: user, encryption) else {
                            return false
                        }
                        return (try? driver.run("SELECT CURRENT_USER()")) == ["\(user)@%"] && driver.cipher != nil
                    }
                    // Twice: who was let in a moment ago is known.
                    for _ in 0..<2 {
                        #expect(isLetIn("s", .encrypted(nil)) && !isLetIn("s", .none))
                        #expect(isLetIn("x", anna) && isLetIn("x", bob) && !isLetIn("x", .encrypted(nil)))
                        #expect(isLetIn("a", anna) && !isLetIn("a", bob) && !isLetIn("a", .encrypted(nil)))
                    }
                    let writer = try Driver(node, user: "a", password: "a", anna)
                    try writer.run("INSERT INTO d.t VALUES (\(number))")
                    #expect(try writer.run("SELECT COUNT(*) FROM d.t") == ["\(number + 1)"])
                    let usual = try Driver(node, user: "n", password: "n", .encrypted(nil))
                    #expect(try usual.run("SHOW STATUS LIKE 'Ssl_cipher'") == ["Ssl_cipher|\(usual.cipher ?? "")"])
                    #expect(throws: DriverError.self) {
                        try Driver(node, user: "s", password: "wrong", .encrypted(nil))
                    }
                }
                let text = try cluster.slave(1).connect()
                try text.refused("AUTH", ".auth s s")
                let password = "\(cluster.root)/password"
                #expect(Processes.shell("umask 077; echo s > \(password)").code == 0)
                let console =
                    """
                    \(NodeProcess.binary) console 127.0.0.1:\(cluster.slave(1).port) --user s --password-file \
                    \(password)
                    """
                #expect(Processes.shell("\(console) --tls -e 'SELECT COUNT(*) FROM d.t'").output.hasSuffix("2\n"))
            }
        }

        @Test func `a node can be made to take clients by TLS alone, and to show another certificate, while it runs`()
            throws
        {
            try Cluster.run(slaves: 1) { cluster in
                let master = cluster.master
                func console(_ options: String) -> Processes.Ended {
                    Processes.shell("\(NodeProcess.binary) console \(options) -e 'SELECT 1'")
                }
                let address = "localhost:\(master.port)"
                #expect(console("\(address) --tls --tls-authorities \(master.data)/certificate.pem").code == 0)
                let wrong = console("\(address) --tls-authorities \(cluster.slave(1).data)/certificate.pem")
                #expect(wrong.code == 1 && wrong.output.contains("certificate verify failed"), "\(wrong.output)")

                let before = try master.connect()
                try before.refused("NODE-OWNED", "SET GLOBAL require_secure_transport = ON")
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t AS SELECT 1 AS v"] { try before.ok(sql) }
                try cluster.waitForSlaves()
                try Self.makeCertificates(in: cluster.root, for: ["localhost"])
                let files = #""certificate": "\#(cluster.root)/localhost.pem", "key": "\#(cluster.root)/localhost.key""#
                try master.reload(["tls": #"{"clients": "require", \#(files)}"#])
                try waitUntil("the new certificate is there") {
                    console("\(address) --tls-authorities \(cluster.root)/ca.pem").code == 0
                }
                try master.connect().refused("AUTH-REQUIRED", "SELECT 1")
                let unended = Processes.shell("printf 'CREATE DATABASE unended' | nc -N 127.0.0.1 \(master.port)")
                #expect(unended.output.contains("AUTH-REQUIRED"), "\(unended.output)")
                #expect(try before.value("SELECT 1") == "1", "who is there already goes on")
                #expect(console(master.data).code == 0, "by its own folder")
                #expect(try Driver(master).run("SELECT 1") == ["1"], "a Unix socket crosses no network")
                try cluster.slave(1).connect().refused("DATABASE-REFUSED", "CREATE DATABASE d")
                #expect(
                    try cluster.slave(1).connect().value("SELECT * FROM d.t FOR UPDATE") == "1",
                    "nodes go by a rule of their own"
                )

                let broken =
                    #"{"clients": "require", "certificate": "\#(cluster.root)/localhost.pem", "key": "\#(cluster.root)/ca.key"}"#
                try master.reload(["tls": broken])
                try waitUntil("it says what is wrong") {
                    master.logText.contains("the key does not match the certificate")
                }
                #expect(console("\(address) --tls-authorities \(cluster.root)/ca.pem").code == 0, "all stays as it was")
            }
        }

        @Test func `both ports refuse old versions, weak ciphers and renegotiation, and resume sessions`() throws {
            let port = Ports.next()
            try Cluster.run(
                slaves: 0,
                ["mysql": #"{"listen": "127.0.0.1:\#(port)"}"#, "tls": #"{"groups": "X25519:P-256"}"#]
            ) { cluster in
                for place in ["\(cluster.master.port)", "\(port) -starttls mysql"] {
                    func dial(_ options: String, saying explanation: String = "") -> String {
                        Processes.shell(
                            """
                            printf '\(explanation)' | timeout 20 openssl s_client -connect 127.0.0.1:\(place) \
                            \(options)
                            """
                        ).output
                    }
                    #expect(dial("").contains("New, TLSv1.3"))
                    #expect(dial("-groups P-384").contains("alert handshake failure"))
                    for old in ["-tls1", "-tls1_1"] {
                        #expect(dial("\(old) -cipher ALL:@SECLEVEL=0").contains("alert protocol version"))
                    }
                    let weak = "ALL:COMPLEMENTOFALL:!ECDHE+AESGCM:!ECDHE+CHACHA20:@SECLEVEL=0"
                    #expect(dial("-tls1_2 -cipher '\(weak)'").contains("alert handshake failure"))
                    #expect(dial("-tls1_2", saying: "R\\n").contains("no renegotiation"))
                    for version in ["-tls1_2", "-tls1_3"] {
                        // Either port hangs up after these, and has sent its ticket before.
                        let last = place.contains("mysql") ? "\\001\\000\\000\\002x" : ".quit\\n"
                        #expect(
                            dial("\(version) -ign_eof -sess_out \(cluster.root)/ticket", saying: last).contains(
                                "New, TLS"
                            )
                        )
                        #expect(dial("\(version) -sess_in \(cluster.root)/ticket").contains("Reused, TLS"))
                    }
                }
            }
        }

        @Test func `a revoked certificate is refused after a reload, and one that ends soon is told of`() throws {
            try Cluster.run(slaves: 0) { cluster in
                let master = cluster.master
                let root = cluster.root
                try Self.makeCertificates(in: root, for: ["anna", "bob", "carl", "deputy", "localhost"])
                func isLetIn(_ name: String) -> Bool {
                    (try? Driver(master, Self.certificate(of: name, in: root))) != nil
                }
                let files =
                    #""authorities": "\#(root)/ca.pem", "certificate": "\#(root)/localhost.pem", "key": "\#(root)/localhost.key""#
                try master.reload(["tls": "{\(files)}"])
                try waitUntil("the log tells of its end") { master.logText.contains("days: renew it") }
                #expect(try master.status("health").contains("days: renew it"))
                #expect(try master.connect().rows(".events").contains { $0.contains("the certificate was changed") })
                let deputy = [
                    "cd \(root)", "echo basicConstraints=CA:TRUE > deputy.cnf",
                    """
                    openssl x509 -req -in deputy.csr -CA ca.pem -CAkey ca.key -CAcreateserial -extfile deputy.cnf -out \
                    deputy.pem -days 9
                    """,
                    """
                    openssl x509 -req -in carl.csr -CA deputy.pem -CAkey deputy.key -CAcreateserial -days 9 | cat - \
                    deputy.pem > carl.pem
                    """,
                ]
                try #require(Processes.shell(deputy.joined(separator: " && ")).code == 0)
                let connected = try ["anna", "bob", "carl"].map {
                    try Driver(master, Self.certificate(of: $0, in: root))
                }

                try Processes.write(
                    "[ca]\ndefault_ca=own\n[own]\ndatabase=index\ndefault_md=sha256\n",
                    to: root + "/ca.cnf"
                )
                let authority = "openssl ca -config ca.cnf -cert ca.pem -keyfile ca.key"
                let revoking = [
                    "cd \(root)", "touch index",
                    "openssl ca -config ca.cnf -cert deputy.pem -keyfile deputy.key -gencrl -crldays 9 > crl",
                    "\(authority) -revoke bob.pem", "\(authority) -revoke deputy.pem",
                    "\(authority) -gencrl -crldays 9 >> crl",
                ]
                let made = Processes.shell(revoking.joined(separator: " && "))
                try #require(made.code == 0, "\(made.output)")
                try master.reload(["tls": #"{\#(files), "revocations": "\#(root)/crl"}"#])
                try waitUntil("bob is refused") { !isLetIn("bob") }
                #expect(isLetIn("anna"))
                #expect(!isLetIn("carl"), "who vouches for him is revoked")
                for driver in connected.dropFirst() {
                    try waitUntil("who was in is out") { (try? driver.run("SELECT 1")) == nil }
                }
                #expect(try connected[0].run("SELECT 1") == ["1"])
            }
        }

        @Test
        func `who knows the secret, or has an operator's certificate, needs no account, and all that is on record`()
            throws
        {
            let secret = "0123456789abcdef"
            try Cluster.withAccounts(
                NodeProcess.web.merging(["cluster": #"{"name": "shop", "secret": "\#(secret)"}"#]) { $1 },
                making: ["CREATE USER app@localhost IDENTIFIED BY 'p'"]
            ) {
                cluster in
                try Self.makeCertificates(in: cluster.root, for: ["anna", "bob"])
                try #require(
                    Processes.shell(
                        """
                        umask 077; cd \(cluster.root); echo \(secret) > secret; echo 'not the secret of it' > wrong; \
                        echo p > p
                        """
                    ).code
                        == 0
                )
                let master = cluster.master
                try master.reload(["tls": #"{"authorities": "\#(cluster.root)/ca.pem", "operators": ["anna"]}"#])
                func say(_ command: String, _ options: String) -> String {
                    Processes.shell(
                        """
                        cd \(cluster.root) && \(NodeProcess.binary) console 127.0.0.1:\(master.port) \(options) -e \
                        '\(command)'
                        """
                    ).output
                }
                func certificate(_ name: String) -> String { "--tls-certificate \(name).pem --tls-key \(name).key" }
                try waitUntil("the operators are known") {
                    say(".whoami", certificate("anna")).contains("by=certificate")
                }
                #expect(say(".whoami", certificate("anna")).contains("operator=yes"))
                #expect(say(".whoami", certificate("bob")).contains("AUTH-REQUIRED"))
                #expect(say(".whoami", "--secret-file secret").contains("by=secret"))
                let files = ["anna", "bob"].map { "--cert \(cluster.root)/\($0).pem --key \(cluster.root)/\($0).key" }
                #expect(files.map { master.http("/history", $0, scheme: "https").status } == [200, 401])
                #expect(say(".whoami", "--secret-file wrong").contains("cannot connect"))
                #expect(
                    say(".whoami", "--user app --password-file p").contains(
                        "user=app from=local by=password tls=off operator=no"
                    )
                )
                try master.killDatabase()
                #expect(
                    say(".switchover 99", "--secret-file secret").contains("UNKNOWN-NODE"),
                    "also while the database is down"
                )
                try waitUntil("it serves again") { (try? master.login("boss").run("SELECT 1").error == nil) ?? false }

                #expect(say(".events", "--user app --password-file p").contains("ADMIN-REFUSED"))
                #expect(say("SELECT 1", "--user app --password-file wrong").contains("AUTH"))
                #expect(say(".shutdown", "--user app --password-file p").contains("ADMIN-REFUSED"))
                #expect(say(".shutdown", certificate("anna")).contains("shutdown=begun"))
                #expect(try master.waitForEnd() == 0)
                try master.launch()
                try waitUntil("it is back") { say(".ping", "").contains("pong") }
                let events = say(".events", "--secret-file secret")
                for text in [
                    #""command":"switchover 99","by":"who knows the cluster's secret"#,
                    #"{"user":"app","from":"this machine"}"#, "database died",
                    #""command":"shutdown","by":"app from 127.0.0.1","answer":"app may not"#,
                    #""by":"who has the certificate of anna"#, "stopping", "configuration reloaded",
                ] { #expect(events.contains(text), "\(text) in \(events)") }
                let onRecord = Processes.shell("cat \(master.data)/audit.log").output
                for text in [secret, "not the secret", "SELECT"] { #expect(!onRecord.contains(text)) }
            }
        }

        @Test func `the first request to a node that knows only the former secret succeeds`() throws {
            try Cluster.run(slaves: 2, ["cluster": #"{"secret": "0123456789abcdef"}"#]) { cluster in
                try #require(
                    Processes.shell(
                        "umask 077; cd \(cluster.root); echo 0123456789abcdef > old; echo fedcba9876543210 > new"
                    ).code == 0
                )
                let node = cluster.slave(1)
                try node.reload([
                    "cluster": #"{"secretFile": "\#(cluster.root)/new", "formerSecretFile": "\#(cluster.root)/old"}"#
                ])
                try waitUntil("it has both") { node.logText.contains("the cluster's secret was changed") }
                #expect(try node.connect().run(".on 3 .status").error == nil)
            }
        }

        @Test func `the secret is changed node by node, while all go on, also through a restart`() throws {
            let old = "0123456789abcdef"
            let new = "fedcba9876543210"
            try Cluster.run(slaves: 2, ["cluster": #"{"secret": "\#(old)"}"#]) { cluster in
                try #require(
                    Processes.shell("umask 077; cd \(cluster.root); echo \(old) > old; echo \(new) > new").code == 0
                )
                let client = try cluster.master.connect()
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (v INT PRIMARY KEY)"] { try client.ok(sql) }
                var written = 0
                func write(_ node: NodeProcess) throws {
                    written += 1
                    try waitUntil("\(node.name) writes") {
                        try node.connect().run("INSERT IGNORE INTO d.t VALUES (\(written))").error == nil
                    }
                }
                let files = #""secretFile": "\#(cluster.root)/new""#
                // The master last: its slaves reach it by what it knows.
                for node in cluster.nodes.reversed() {
                    try node.reload(["cluster": #"{\#(files), "formerSecretFile": "\#(cluster.root)/old"}"#])
                    try waitUntil("\(node.name) knows it") { node.logText.contains("the cluster's secret was changed") }
                    for writer in cluster.nodes { try write(writer) }
                    if node !== cluster.master {
                        try node.stop()
                        try node.launch()
                        try node.waitUntilServing()
                        try write(node)
                    }
                }
                for node in cluster.nodes {
                    try node.reload(["cluster": "{\(files)}"])
                    try waitUntil("\(node.name) forgets the old one") { node.logText.contains("former=refused") }
                }
                for node in cluster.slaves {
                    try node.stop()
                    try node.launch()
                    try node.waitUntilServing()
                    try write(node)
                }
                try cluster.waitForSlaves()
                try cluster.requireSameEverywhere()
                #expect(try client.value("SELECT COUNT(*) FROM d.t") == "\(written)")
                try cluster.master.reload(["cluster": "{}"])
                try waitUntil("none is left without one") {
                    cluster.master.logText.contains("the cluster secret is missing")
                }
                let late = try cluster.add("late", ["cluster": #"{"secret": "\#(old)"}"#])
                try late.launch()
                try waitUntil("who has the old one is refused") {
                    late.logText.contains("no TLS with the master's node")
                }
            }
        }
    }
}
