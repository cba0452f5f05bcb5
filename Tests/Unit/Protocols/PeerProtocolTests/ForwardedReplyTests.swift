import ClusterModel
import MySQLProtocol
import SessionMachine
import StatementGate
import Testing
import TextProtocol

@testable import PeerProtocol

/// What nodes tell each other of a statement that was forwarded.
@Suite struct ForwardedReplyTests {
    private func read(_ kind: ForwardedReply.Kind, _ payload: [UInt8]) -> ForwardedReply? {
        ([kind.rawValue] + payload).withUnsafeBytes { ForwardedReply($0) }
    }

    private func roundTrip(_ part: ForwardedReply) -> ForwardedReply? {
        var packet = [UInt8]()
        var sequence = UInt8(0)
        part.encode(sequence: &sequence, into: &packet)
        return Array(packet.dropFirst(Packet.headerBytes)).withUnsafeBytes { ForwardedReply($0) }
    }

    @Test func `the end of a result comes out as it went in`() throws {
        for position in [nil, .start, GTID("0-258-7").map { Position($0) }] {
            for more in [false, true] {
                var end = ResultEnd()
                end.affectedRows = 70_000
                end.insertID = .max
                end.warningCount = 3
                end.status = [.autocommit, .inTransaction]
                end.infoMessage = Array("Rows matched: 1".utf8)
                end.position = position
                end.hasMoreResults = more
                guard case .ended(let found)? = roundTrip(.ended(end)) else { return #expect(Bool(false), "no end") }
                #expect(found == end)
            }
        }
    }

    @Test(arguments: [nil, 0, UInt64.max], [false, true]) func `a report keeps its grant`(hash: UInt64?, flag: Bool) {
        var details = MasterSessionReport.Details(hasUncopiedVariables: false, lastInsertID: 3, settings: [])
        details.hasRefusedBegin = !flag
        details.grant = ShortcutGrant(allowsDeferral: flag, privileges: hash, version: .init(run: 5, changeCount: 9))
        let report = MasterSessionReport(pins: .variables, lexicalMode: .standard, details: details)
        guard case .sessionState(let found)? = roundTrip(.sessionState(report)) else {
            return #expect(Bool(false), "no report")
        }
        #expect(found == report)
    }

    @Test func `errors keep their code, state and words`() {
        let long = String(repeating: "é", count: 3000)
        for error in [
            ReplyError(number: 1062, state: "23000", message: Array("Duplicate entry '\u{0}'".utf8)),
            ReplyError(.noQuorum, long), ReplyError(number: 0, state: "HY000", message: []),
        ] {
            guard case .failed(let found)? = read(.failed, error.forwardingBytes) else {
                return #expect(Bool(false), "no error")
            }
            #expect(found == error)
        }
    }

    @Test func `fields keep their kinds`() {
        let fields: [ReplyField] = [.bareKey("pong"), .text("gtid", ""), .number("affected", 1 << 40)]
        guard case .done(let found)? = read(.done, fields.flatMap(\.forwardingBytes)) else {
            return #expect(Bool(false), "no fields")
        }
        #expect(found == fields)
    }

    @Test func `a column keeps all that the server told`() {
        let column = ColumnDefinition(text: "naïve")
        guard case .column(let found, let isLast)? = read(.lastColumn, column.payload) else {
            return #expect(Bool(false), "no column")
        }
        #expect(found == column && isLast && found.name.elementsEqual("naïve".utf8))
    }

    @Test func `whatever is cut short or of no kind is none`() {
        #expect([UInt8]().withUnsafeBytes { ForwardedReply($0) } == nil)
        #expect([UInt8]([99, 1]).withUnsafeBytes { ForwardedReply($0) } == nil)
        let whole = ReplyError(.noQuorum, "x").forwardingBytes
        for count in 0..<whole.count { #expect(read(.failed, Array(whole.prefix(count))) == nil) }
        #expect(read(.sessionState, [1]) == nil && read(.column, [3, 0x64]) == nil)
    }
}
