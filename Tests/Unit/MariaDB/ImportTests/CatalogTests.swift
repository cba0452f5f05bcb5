import AdminAPI
import ClusterModel
import Testing

@testable import BlockingClient
@testable import Import

struct CatalogTests {
    private static let options = "ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin"

    private func table(_ items: String, _ options: String = Self.options) -> Definition {
        var definition = Definition(kind: .table, database: "d", name: "t")
        definition.table = TableDefinition(DDLText(Array("CREATE TABLE `t(` (\n  \(items)\n) \(options)".utf8)))
        return definition
    }

    private func names(_ source: Definition, _ cluster: Definition, isFromMySQL: Bool = false) -> [String] {
        var expected = source
        _ = Conversion(isFromMySQL: isFromMySQL, defaultCollations: ["latin1": "latin1_swedish_ci"]).apply(
            to: &expected
        )
        return Catalog([expected], isFromMySQL: isFromMySQL).differences(
            from: Catalog([cluster], isFromMySQL: isFromMySQL)
        ).map(\.name)
    }

    private static let pairs: [(String, String, [String])] = [
        ("`a` int, `b` int", "`b` int, `a` int", ["d.t:column-order"]),
        ("`a` int, `b` int", "`a` int", ["d.t:column:b"]),
        ("`a` char(1) DEFAULT 'x'", "`a` char(1) DEFAULT 'X'", ["d.t:column:a"]),
        (
            "`a` int, KEY `k` (`a`), PRIMARY KEY (`a`)", "`a` int, PRIMARY KEY (`a`), UNIQUE KEY `k` (`a`)",
            ["d.t:key:k"]
        ),
        ("`a` text COLLATE utf8mb4_bin", "`a` text", []),
        ("`a` text CHARACTER SET latin1", "`a` text CHARACTER SET latin1 COLLATE latin1_swedish_ci", []),
        ("`a` text CHARACTER SET latin1", "`a` text CHARACTER SET latin1 COLLATE latin1_bin", ["d.t:column:a"]),
        ("`a` int INVISIBLE DEFAULT 7", "`a` int DEFAULT 7 INVISIBLE", []),
        ("`a` int INVISIBLE", "`a` int", ["d.t:column:a"]),
        ("`a` time /* mariadb-5.3 */ NOT NULL", "`a` time NOT NULL", []),
    ]

    @Test func `a difference names its part of the table`() {
        for (source, cluster, expected) in Self.pairs {
            #expect(names(table(source), table(cluster)) == expected, "\(source)")
        }
    }

    @Test func `only a table's own engine and storage options are converted`() {
        let items = "`i` int COMMENT ') ENGINE=MyISAM USING HASH', UNIQUE KEY `i` (`i`)"
        #expect(
            names(
                table(items + " USING HASH", "ENGINE=MEMORY AUTO_INCREMENT=3 ROW_FORMAT=FIXED"),
                table(items, "ENGINE=InnoDB")
            ) == []
        )
        #expect(names(table(items + " USING HASH", "ENGINE=MyISAM"), table(items, "ENGINE=InnoDB")) == ["d.t:key:i"])
        #expect(names(table(items, "ENGINE=InnoDB KEY_BLOCK_SIZE=8"), table(items, "ENGINE=InnoDB")) == ["d.t:options"])
    }

    private static let spellings: [(String, String, Bool)] = [
        ("`a` int DEFAULT '-5' /*!80023 INVISIBLE */", "`a` int(11) INVISIBLE DEFAULT -5", true),
        ("`a` int DEFAULT '-5'", "`a` int(11) DEFAULT 5", false),
        ("`a` int /*!80023 INVISIBLE */", "`a` int(11)", false),
        ("`a` int NOT NULL", "`a` int(11) DEFAULT NULL", false),
        ("`a` json DEFAULT NULL", "`a` longtext DEFAULT NULL CHECK (json_valid(`a`))", true),
        ("`a` int, CONSTRAINT `c` CHECK ((`a` > 0)) /*!80016 NOT ENFORCED */", "`a` int(11)", true),
        ("`a` int, CONSTRAINT `c` CHECK ((`a` > 0))", "`a` int(11), CONSTRAINT `c` CHECK (`a` > 1)", false),
        ("`a` int, KEY `k` (`a` DESC) /*!80000 INVISIBLE */", "`a` int(11), KEY `k` (`a` DESC) IGNORED", true),
        ("`a` int /*!80099 UNHEARD */", "`a` int(11)", false),
    ]

    @Test func `the spelling of MySQL is no difference, but its meaning is`() {
        for (source, cluster, isSame) in Self.spellings {
            #expect(names(table(source), table(cluster), isFromMySQL: true).isEmpty == isSame, "\(source)")
        }
    }

    @Test func `a grant is read without its credentials`() throws {
        let line =
            "GRANT UPDATE, SELECT (`v`, `a,b`) ON `d`.`t` TO `u`@`%` IDENTIFIED BY PASSWORD '*AB' WITH GRANT OPTION"
        let grant = try #require(Grant(line, grantee: "u"))
        #expect(grant.grantSQL(to: "x") == "GRANT SELECT (`a,b`, `v`), UPDATE ON `d`.`t` TO x WITH GRANT OPTION")
        #expect(grant.aspect == "grant:d.t")
        #expect(Grant("GRANT EXECUTE ON PROCEDURE `d`.`t` TO `u`", grantee: "u")?.aspect == "grant:procedure:d.t")
        #expect(Grant(line, grantee: "other") == nil && Grant("GRANT USAGE ON *.* TO `u`@`%`", grantee: "u") == nil)
    }

    @Test(arguments: ["`d`.*", "`d`.`t`", "PROCEDURE `d`.`p`", "PACKAGE BODY `d`.`e.f`", "FUNCTION d.f"])
    func `a grant names the database of any kind of object`(subject: String) {
        #expect(Grant("GRANT EXECUTE ON \(subject) TO PUBLIC", grantee: "PUBLIC")?.database == "d")
    }

    @Test func `an account of MySQL gains no privilege`() {
        var account = Account(user: "u", host: "%", isRole: false, plugin: "mysql_native_password")
        account.login = [
            """
            CREATE USER `u`@`%` IDENTIFIED WITH 'mysql_native_password' AS '*AB' REQUIRE X509 PASSWORD EXPIRE DEFAULT \
            ACCOUNT LOCK
            """
        ]
        account.grants = [
            "GRANT SELECT, INSERT ON *.* TO `u`@`%`", "GRANT BACKUP_ADMIN ON *.* TO `u`@`%`",
            "REVOKE SELECT ON `pay`.* FROM `u`@`%`", "GRANT SELECT ON `my_app`.* TO `u`@`%`",
        ].compactMap { Grant($0, grantee: "u") }
        account.convertFromMySQL(hasLiteralNames: true)
        #expect(account.grants.map(\.description) == ["INSERT ON *.*", #"SELECT ON `my\_app`.*"#])
        #expect(account.login == ["CREATE USER `u`@`%` IDENTIFIED BY PASSWORD '*AB' REQUIRE X509 ACCOUNT LOCK"])
        #expect(account.losses.count == 2 && !account.loginWithoutSecrets.contains("*AB"))
    }

    @Test func `a name accepts whole parts only`() {
        let difference = ImportDifference("d.t:column:a", source: "", cluster: "")
        #expect(["d.t", "d.t:column", "d.t:column:a"].allSatisfy { difference.isAmong([$0]) })
        #expect(!difference.isAmong(["", "d", "d.t:col", "d.t:column:ab"]))
    }

    @Test func `a local client counts as a loopback address only without another account`() {
        #expect(
            LocalLogins.address(forHosts: ["127.0.0.1", "10.%"]) == "127.0.0.1"
                && LocalLogins.address(forHosts: ["::1"]) == "::1"
        )
        #expect(LocalLogins.address(forHosts: ["127.0.0.1", "localhost"]) == nil)
        #expect(LocalLogins.warnings(for: [("a", "127.0.0.1"), ("a", "%"), ("b", "127.0.0.1")]).count == 1)
    }
}
