import ClusterHarness
import Testing

extension ClusterTier {
    /// The certificates that nodes present, as a verifying client judges them.
    @Suite struct CertificateTests {
        private func isVerified(_ node: NodeProcess, by authorities: String) -> Bool {
            let options = "-CAfile \(authorities) -verify_return_error -connect 127.0.0.1:\(node.port)"
            return Processes.shell("openssl s_client \(options) </dev/null").code == 0
        }

        /// Writes `NAME.pem`, which is valid between two days that are counted from today.
        private func issue(_ name: String, by issuer: String, days: ClosedRange<Int>, in folder: String) throws {
            let dates = [("start", days.lowerBound), ("end", days.upperBound)].map {
                "-\($0)date $(date -ud '\($1) days' +%Y%m%d%H%M%SZ)"
            }
            let commands = [
                "cd \(folder)", ": > index", "openssl req -new -key \(name).key -subj /CN=\(name) -out request",
                "openssl ca -batch -notext -config ca.cnf -cert \(issuer).pem -keyfile \(issuer).key -in "
                    + "request -out \(name).pem "
                    + dates.joined(separator: " "),
            ]
            let made = Processes.shell(commands.joined(separator: " && "))
            try #require(made.code == 0, "\(made.output)")
        }

        @Test func `one file verifies several nodes, and a certificate that is not valid now is never installed`()
            throws
        {
            try Cluster.run(slaves: 1) { cluster in
                let master = cluster.master
                let root = cluster.root
                Processes.shell(
                    "cat \(master.data)/certificate.pem \(cluster.slave(1).data)/certificate.pem > \(root)/all.pem"
                )
                #expect(cluster.nodes.map { isVerified($0, by: root + "/all.pem") } == [true, true])

                let authority =
                    "database=index\nnew_certs_dir=.\nrand_serial=yes\ndefault_md=sha256\npolicy=p\nx509_extensions=e"
                try Processes.write(
                    "[ca]\ndefault_ca=d\n[d]\n\(authority)\n[p]\ncommonName=supplied\n[e]\nbasicConstraints=CA:TRUE\n",
                    to: root + "/ca.cnf"
                )
                let keys =
                    "for name in ca deputy db; do openssl ecparam -genkey -name prime256v1 -noout -out $name.key; done"
                Processes.shell(
                    """
                    cd \(root) && umask 077 && \(keys) && openssl req -x509 -key ca.key -subj /CN=ca -days 900 -out \
                    ca.pem
                    """
                )
                func renew(deputy: ClosedRange<Int>, own: ClosedRange<Int>) throws {
                    try issue("deputy", by: "ca", days: deputy, in: root)
                    try issue("db", by: "deputy", days: own, in: root)
                    Processes.shell("cd \(root) && cat db.pem deputy.pem > chain.pem")
                }
                try renew(deputy: -1...90, own: -1...90)
                try master.reload(["tls": #"{"certificate": "\#(root)/chain.pem", "key": "\#(root)/db.key"}"#])
                try waitUntil("the certificate is installed") { isVerified(master, by: root + "/ca.pem") }
                let invalid = [
                    (-1...90, -375...(-10), "has expired"), (-1...90, 2...90, "is not valid yet"),
                    (-375...(-10), -1...90, "has expired"),
                ]
                for (deputy, own, reason) in invalid {
                    try renew(deputy: deputy, own: own)
                    for command in ["rotate certificates", "doctor"] {
                        let result = Processes.shell("\(NodeProcess.binary) \(command) \(master.data) </dev/null")
                        let words = result.output.split(whereSeparator: \.isWhitespace).joined(separator: " ")
                        #expect(
                            result.code != 0 && words.contains("chain.pem \(reason)"),
                            "\(command): \(result.output)"
                        )
                    }
                    #expect(isVerified(master, by: root + "/ca.pem"))
                }
            }
        }
    }
}
