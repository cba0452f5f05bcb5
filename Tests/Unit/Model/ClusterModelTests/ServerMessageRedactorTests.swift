import ClusterModel
import Testing

@Suite struct ServerMessageTests {
    @Test func `a log is repeated without the statements and values in it`() {
        let log = """
            2026-01-05  9:00:01 7 [ERROR] Slave SQL: Error 'Operation ALTER USER failed' on query. Query: 'ALTER USER a
            IDENTIFIED BY 'private'', Internal MariaDB error code: 1396
            2026-01-05  9:00:02 7 [ERROR] Duplicate entry '\u{301}private' for key 'private' for key 'PRIMARY'
            2026-01-05  9:00:03 0 [ERROR] Can't write 'x' (Errcode: 28 "No space left on device")
            --------------
            INSERT INTO t VALUES ('private')
            --------------
            ERROR 1366 (22007) at line 3: Incorrect integer value: 'private'
            """
        let told = ServerMessageRedactor.withoutValues(log.split(separator: "\n").map(String.init)).joined(
            separator: "\n"
        )
        #expect(!told.contains("private"))
        #expect(ServerMessageRedactor.withoutValues(["('private'),", "ERROR 1114"], isWhole: false) == ["ERROR 1114"])
        for kept in ["ALTER USER failed", "Duplicate entry", "No space left", "ERROR 1366"] {
            #expect(told.contains(kept))
        }
    }
}
