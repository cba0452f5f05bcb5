import ClusterModel
import Foundation
import MySQLProtocol
import Testing
import TextProtocol

@testable import MySQLFrontEnd

@Suite struct ErrorTests {
    @Test func `no node error has a number that makes pools keep a useless connection`() {
        for code in ProtocolErrorCode.allCases {
            let error = MySQLError(ReplyError(code, "why"))
            #expect(
                ![1290, 1836].contains(error.packet.code) && error.packet.sqlState.count == 5
                    && error.packet.message == "\(code.rawValue): why"
            )
            #expect(error.endsConnection == (error.packet.code == 1927))
        }
    }

    @Test func `a server message is unchanged in any character set`() {
        let message: [UInt8] = [0x54, 0xdc]
        #expect(
            MySQLError(ReplyError(number: 1054, state: "42S22", message: message)).packet.payload.suffix(2)
                == message[...]
        )
    }

    @Test func `the manual lists every error code with its MariaDB error number`() throws {
        let file = URL(filePath: #filePath).appending(path: "../../../../..").standardized
        let table = try String(contentsOf: file.appending(path: "Docs/Applications.md"), encoding: .utf8).split(
            separator: "\n"
        )
        for code in ProtocolErrorCode.allCases {
            let error = MySQLError(ReplyError(code, "")).packet
            #expect(
                table.contains {
                    $0.hasPrefix("| \(error.code) | \(error.sqlState) |") && $0.contains("`\(code.rawValue)`")
                },
                "\(code.rawValue)"
            )
        }
    }
}
