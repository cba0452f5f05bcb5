import BinlogFormat
import Testing

struct RowStatementSplitterTests {
    private func rows(_ type: EventType, isLast: Bool = false) -> [UInt8] {
        makeEvent(type, [1, 0, 0, 0, 0, 0, isLast ? 1 : 0, 0, 7, 7, 7])
    }

    private func split(_ types: [EventType], tables: [UInt8] = [2, 1], flags: UInt8 = GTIDEvent.transactionalFlag)
        -> String
    {
        let events =
            [makeGTIDEvent(1, flags: flags)] + tables.map { makeEvent(.tableMap, [$0, 0, 0, 0, 0, 0]) }
            + types.indices.map { rows(types[$0], isLast: $0 == types.count - 1) }
        var splitter = RowStatementSplitter()
        var text = ""
        for (index, event) in events.enumerated() {
            event.withUnsafeBytes { bytes in
                splitter.forward(bytes, nextType: { EventType(rawValue: events[index + 1][4]) }, crc32) { sent in
                    #expect(verifyChecksum(event: sent, crc32))
                    let type = EventType(rawValue: sent[4])
                    text +=
                        [.tableMap: "\(sent[19])", .writeRowsV1: "W", .updateRowsV1: "U", .deleteRowsV1: "D"][type]
                        ?? ""
                    if type.carriesRows, sent[25] & 1 != 0 { text += "." }
                }
            }
        }
        return text
    }

    @Test func `every update and delete is in a statement that begins with its own kind`() {
        #expect(split([.writeRowsV1, .deleteRowsV1, .writeRowsV1, .deleteRowsV1, .updateRowsV1]) == "21W.1D.1W.1D.1U.")
        #expect(split([.updateRowsV1, .writeRowsV1, .updateRowsV1], tables: [1]) == "1UWU.")
        #expect(split([.writeRowsV1, .deleteRowsV1], flags: 0) == "21W.1D.")
    }

    @Test func `an update or delete comes with no other table's map`() {
        #expect(split([.updateRowsV1, .writeRowsV1, .updateRowsV1]) == "1U.1W.1U.")
        #expect(split([.deleteRowsV1]) == "1D.")
        #expect(split([.writeRowsV1, .writeRowsV1]) == "21WW.")
    }

    @Test func `an event is patched alike wherever it is cut into pieces`() {
        let event = rows(.writeRowsV1)
        for cut in 1..<event.count {
            var patch = RowStatementSplitter.EndPatch(eventBytes: event.count)
            var head = Array(event[..<cut])
            var tail = Array(event[cut...])
            patch.apply(to: &head, crc32)
            patch.apply(to: &tail, crc32)
            #expect(head + tail == rows(.writeRowsV1, isLast: true))
        }
    }
}
