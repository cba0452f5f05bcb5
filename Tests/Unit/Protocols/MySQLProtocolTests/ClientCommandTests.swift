import Testing

@testable import MySQLProtocol

@Suite struct ClientCommandTests {
    private static let all: Capabilities = [
        .protocol41, .secureConnection, .pluginAuth, .lengthEncodedAuth, .connectAttributes, .connectWithDatabase,
        .longFlag,
    ]

    private func read(_ bytes: [UInt8]) -> ClientCommand {
        bytes.withUnsafeBytes { ClientCommand(payload: $0, capabilities: Self.all) }
    }

    @Test func `commands are read as they are written`() {
        #expect(read([0x03] + "SELECT 1".utf8) == .query(Array("SELECT 1".utf8)))
        #expect(read([0x17, 7, 0, 0, 0, 0, 1, 0, 0, 0]) == .execute(7, [0, 1, 0, 0, 0]))
        #expect(read([0x18, 7, 0, 0, 0, 2, 0, 9]) == .sendLongData(7, parameter: 2, [9]))
        #expect(read([0x04] + "t\0a%".utf8) == .listFields(table: Array("t".utf8), pattern: Array("a%".utf8)))
        #expect(read([0x1b, 0, 0]) == .setMultiStatements(true))
        #expect(read([0x1c, 1, 0, 0, 0, 5, 0, 0, 0]) == .fetch(1, rows: 5))
        #expect(read([]) == .unknown(0))
        #expect(read([0x17, 7]) == .unknown(0x17))
        var change = ClientCommand.ChangeUser()
        change.user = Array("u".utf8)
        change.authResponse = [1, 2]
        change.database = Array("d".utf8)
        change.collation = 45
        change.plugin = Array("p".utf8)
        #expect(read(Array("\u{11}u\0\u{2}\u{1}\u{2}d\0\u{2d}\0p\0".utf8)) == .changeUser(change))
    }

    @Test func `a handshake's answer is read as it was written`() throws {
        var response = HandshakeResponse(capabilities: Self.all.union([.extendedMetadata]), user: Array("who".utf8))
        response.authResponse = [1, 2, 3]
        response.database = Array("d".utf8)
        response.plugin = Array("native".utf8)
        response.attributes = [1, 65, 1, 66]
        #expect(try response.payload.withUnsafeBytes { try HandshakeResponse(payload: $0) } == response)
    }

    @Test func `definitions of columns lose and gain what extensions add`() {
        let plain = ColumnDefinition(text: "a")
        let extended = plain.payload(isExtended: true)
        #expect(extended.count == plain.payload.count + 1 && plain.payload(isExtended: false) == plain.payload)
        let read = extended.withUnsafeBytes { try? ColumnDefinition(payload: $0) }
        #expect(read?.payload(isExtended: false) == plain.payload && read?.payload(isExtended: true) == extended)
        for value in [[0xfb], [1, 65]] as [[UInt8]] {
            let listed = (extended + value).withUnsafeBytes { ColumnDefinition.fieldListPayload($0, isExtended: false) }
            #expect(listed == plain.payload + value)
        }
    }
}
