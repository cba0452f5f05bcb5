import ClusterHarness
import Testing

extension LongTier {
    /// Installers send a whole schema file as one request. The files come from Debian's packages, so this needs
    /// `apt-get download`.
    @Suite struct ApplicationSchemaTests {
        private static let applications: [(package: String, file: String)] = [
            ("mediawiki", "mediawiki/maintenance/tables-generated.sql"),
            ("roundcube-core", "roundcube/SQL/mysql.initial.sql"),
            ("zabbix-server-mysql", "zabbix-server-mysql/schema.sql.gz"), ("cacti", "cacti/conf_templates/cacti.sql"),
            ("phpmyadmin", "phpmyadmin/sql/create_tables.sql"),
            ("icinga2-ido-mysql", "icinga2-ido-mysql/schema/mysql.sql"),
        ]

        /// `DELIMITER` is a command of the `mariadb` client, which the server does not know.
        private func text(of file: String, in package: String, _ directory: String) throws -> String {
            let ended = Processes.shell(
                """
                cd \(Processes.quoted(directory)) && apt-get -qq download \(package) && dpkg-deb --fsys-tarfile \
                \(package)_*.deb | tar -xO ./usr/share/\(file) | gzip -dcf >schema.sql && rm ./*.deb && sed -i -E \
                '/^DELIMITER [^;]/,/^DELIMITER ;/ { /^DELIMITER/d; s,;?(//|[$][$])$,;, }' schema.sql && sed -i -z \
                's/;\\n;/;/g' schema.sql
                """
            )
            try #require(ended.code == 0, "\(package): \(ended.output)")
            return try #require(Files.text(directory + "/schema.sql"))
        }

        @Test func `the schema files of real applications load through a gateway as one request each`() throws {
            try Cluster.runWithGateway([]) { cluster, gateway in
                for (number, application) in Self.applications.enumerated() {
                    let sql = try text(of: application.file, in: application.package, cluster.root)
                    let driver = try Driver(socket: nil, port: gateway.port, flags: Driver.multiStatements)
                    try driver.run("CREATE DATABASE application\(number); USE application\(number)")
                    #expect(throws: Never.self, "\(application.package)") { try driver.run(sql) }
                    #expect(try driver.run("SHOW TABLES").count >= 15, "\(application.package)")
                }
                try cluster.requireSameEverywhere(within: 180)
            }
        }

        @Test func `a dump loads through a gateway as one request`() throws {
            let schema = [
                "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v TEXT)",
                #"INSERT INTO t (v) SELECT CONCAT('é\\'';"', seq) FROM seq_1_to_3000"#,
                "CREATE VIEW w AS SELECT v FROM t",
            ]
            try Cluster.runWithGateway(schema) { cluster, gateway in
                let dump = Processes.shell(
                    "mariadb-dump --no-defaults -h127.0.0.1 -P\(gateway.port) --skip-ssl --skip-extended-insert d"
                )
                try #require(dump.code == 0, "\(dump.output)")
                let driver = try Driver(socket: nil, port: gateway.port, flags: Driver.multiStatements)
                try driver.run("CREATE DATABASE copy; USE copy;\n" + dump.output)
                #expect(try driver.run("SELECT v FROM copy.w") == driver.run("SELECT v FROM d.w"))
                try cluster.requireSameEverywhere()
            }
        }
    }
}
