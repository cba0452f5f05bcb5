import StatementGate
import Testing

struct LoggedStatementTests {
    @Test(arguments: [
        (
            """
            CREATE OR REPLACE ALGORITHM=UNDEFINED DEFINER=`a`@`%` SQL SECURITY DEFINER VIEW `x`.`v` AS SELECT 'secret'
            """,
            "CREATE OR REPLACE VIEW x.v"
        ),
        ("ALTER TABLE t ADD c INT DEFAULT 42", "ALTER TABLE d.t"),
        ("SET STATEMENT max_statement_time=1 FOR DROP TABLE t", "DROP TABLE d.t"),
        ("CREATE DATABASE shop", "CREATE DATABASE shop"), ("CREATE USER a IDENTIFIED BY 'secret'", "CREATE USER"),
        ("INSERT INTO t VALUES ('secret')", "INSERT INTO"),
    ])
    func `a title names the object and no value`(sql: String, title: String) {
        #expect(LoggedStatement(Array(sql.utf8), database: "d", mode: .standard).title == title)
    }
}
