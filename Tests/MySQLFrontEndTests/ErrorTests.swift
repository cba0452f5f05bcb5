import Foundation
import MySQLProtocol
import Testing
import TextProtocol

@testable import MySQLFrontEnd

@Suite struct ErrorTests {
    @Test func `no error of the node has a number by which pools keep a useless connection`() {
        for code in ProtocolErrorCode.allCases {
            let error = MySQLError(ReplyError(code, "why"))
            #expect(![1290, 1836].contains(error.packet.code) && error.packet.state.count == 5 && error.packet.message == "\(code.rawValue): why")
            #expect(error.endsConnection == (error.packet.code == 1927))
        }
    }

    @Test func `the server's words stay as they are in any character set`() {
        let words: [UInt8] = [0x54, 0xdc]
        #expect(MySQLError(ReplyError(number: 1054, state: "42S22", message: words)).packet.payload.suffix(2) == words[...])
    }

    @Test func `the documentation's table has every word with its number`() throws {
        let file = URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
        let table = try String(contentsOf: file.appending(path: "Docs/Drivers.md"), encoding: .utf8).split(separator: "\n")
        for code in ProtocolErrorCode.allCases {
            let error = MySQLError(ReplyError(code, "")).packet
            #expect(table.contains { $0.hasPrefix("| \(error.code) | \(error.state) |") && $0.contains("`\(code.rawValue)`") }, "\(code.rawValue)")
        }
    }
}
