import ComponentHarness
import EventLoop
import MariaDBConnector
import StatementGate
import Testing

/// What the gate's tables say of variables and functions covers what the server has: a new release of MariaDB's that
/// brings others is noticed here.
@Suite(.serialized, .server)
@LoopActor struct ServerVocabularyTests {
    private let server: TestServer

    init() throws { server = try #require(TestServer.shared) }

    @Test func `every session variable of the server is known for what it means to definitions`() async throws {
        let connection = try await open(server.target())
        let rows = try await connection.run(
            "SELECT LOWER(VARIABLE_NAME) FROM information_schema.SYSTEM_VARIABLES WHERE VARIABLE_SCOPE LIKE 'SESSION%'"
        ).text
        #expect(rows.count > 150)
        let unknown = rows.compactMap { $0[0] }.filter { SessionVariables.effect(of: $0) == nil }
        #expect(unknown == [], "say in SessionVariables what they mean for a definition that another node runs again")
        try await connection.end()
    }

    @Test func `every global variable that can be set is classified`() async throws {
        let connection = try await open(server.target())
        let rows = try await connection.run(
            "SELECT LOWER(VARIABLE_NAME) FROM information_schema.SYSTEM_VARIABLES WHERE READ_ONLY = 'NO'"
        ).text
        #expect(rows.count > 400)
        #expect(
            rows.compactMap { $0[0] }.filter { !GlobalVariables.isClassified($0) } == [],
            "add them to GlobalVariables or SystemVariable"
        )
        try await connection.end()
    }

    @Test func `the node's own queries return all rows, or fail`() async throws {
        #expect(try await server.sql("SELECT seq FROM test.seq_1_to_1500").rows.count == 1500)
        await #expect(throws: DatabaseError.self) {
            try await server.sql("SELECT REPEAT('x', 1 << 20) FROM test.seq_1_to_129")
        }
    }

    @Test func `every function of the server is known for whether it gives the same on every node`() async throws {
        let connection = try await open(server.target())
        let rows = try await connection.run("SELECT LOWER(FUNCTION) FROM information_schema.SQL_FUNCTIONS").text
        #expect(rows.count > 150)
        let unknown = rows.compactMap { $0[0] }.filter {
            !DeterministicFunction.contains($0) && !DeterministicFunction.isKnownNondeterministic($0)
        }
        #expect(unknown == [], "say in RepeatableFunction whether they do")
        let both = rows.compactMap { $0[0] }.filter {
            DeterministicFunction.contains($0) && DeterministicFunction.isKnownNondeterministic($0)
        }
        #expect(both == [])
        try await connection.end()
    }

    @Test func `every character set that a client may choose is read as the server reads it`() async throws {
        let connection = try await open(server.target())
        let names = try await connection.run("SELECT CHARACTER_SET_NAME FROM information_schema.CHARACTER_SETS").text
            .compactMap { $0[0] }
        #expect(names.count > 35)
        for name in names {
            // UTF-16 and its like are for replies alone.
            guard try await connection.run("SET NAMES \(name)").error == nil else { continue }
            let charset = try #require(ClientCharset(name: name), "say in ClientCharset how \(name) is read")
            guard charset != .unreadable else { continue }
            for byte in UInt8(0x80)...0xFF {
                let spaced = try await connection.run(Array("SELECT 1 ".utf8) + [byte] + Array("+1".utf8))
                #expect((spaced.error == nil) == (charset.extraWhitespaceByte == byte), "\(name) \(byte)")
                let quoted = try await connection.run(Array("SELECT '".utf8) + [byte] + Array("\\'".utf8))
                #expect((quoted.error == nil) == charset.isDoubleByteCharacter(byte, 0x5C), "\(name) \(byte)")
            }
        }
        try await connection.end()
    }
}
