import StatementGate
import Testing

@testable import SessionMachine

/// What a client is told of a transaction whose connection broke under a statement: "rolled back" only where that
/// statement can't have committed it.
@Suite struct MayCommitTests {
    @Test(arguments: [
        ("COMMIT", true), ("BEGIN", true), ("START TRANSACTION READ ONLY", true), ("SET autocommit=1", true),
        ("CALL p()", true), ("EXECUTE s", true), ("CREATE TABLE t (a INT)", true),
        ("BEGIN NOT ATOMIC COMMIT; DO 1; END", true), ("INSERT INTO t VALUES (1)", false), ("SELECT 1", false),
        ("ROLLBACK", false), ("SAVEPOINT a", false), ("SET autocommit=0", false), ("UPDATE t SET a = f(a)", false),
    ]) func `a statement may commit what is open, or can't`(sql: String, may: Bool) throws {
        let what = try Array(sql.utf8).withUnsafeBytes {
            try classify($0, mode: .standard, prepared: PreparedStatements()).get()
        }
        #expect(what.mayCommitTransaction == may)
    }
}
