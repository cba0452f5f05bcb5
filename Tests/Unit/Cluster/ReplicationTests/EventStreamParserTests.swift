import BinlogFormat
import ClusterModel
import Testing

@testable import Replication

/// Not CRC32, but as that it can be taken piece by piece, and every byte matters.
private let sum: Checksum = { sum, bytes in bytes.reduce(sum) { ($0 ^ UInt32($1)) &* 0x0100_0193 } }

private func gtid(_ sequence: UInt64) -> GTID { GTID(domain: 0, server: 1, sequence: sequence) }

/// An event as it stands in a binlog: rows, of which nobody here looks at more than the head.
private func rows(bytes count: Int) -> [UInt8] {
    var event: [UInt8] = [0, 0, 0, 0, 23, 1, 0, 0, 0]
    withUnsafeBytes(of: UInt32(count).littleEndian) { event += $0 }
    event += [0, 0, 0, 0, 0, 0]
    event += (event.count..<(count - 4)).map { UInt8(truncatingIfNeeded: $0 &* 31) }
    withUnsafeBytes(of: event.withUnsafeBytes { sum(0, $0) }.littleEndian) { event += $0 }
    return event
}

/// A transaction with a large event behind its GTID event.
private func transaction(_ sequence: UInt64, rows count: Int) throws -> [UInt8] {
    var events = try #require(EpochMarker.encodeTransaction(gtid(sequence), timestamp: 0, checksum: sum))
    let head = try #require(events.withUnsafeBytes { EventHeader($0) })
    events.insert(contentsOf: rows(bytes: count), at: head.eventBytes)
    return events
}

/// What the journal was given.
private struct Written {
    var bytes: [UInt8] = []
    var through: [GTID] = []
    var wholeEnds: [Int] = []

    mutating func take(_ actions: [ReceiverMachine.Action]) {
        for action in actions {
            switch action {
            case .append(let piece, let through, let wholeBytes):
                if let through {
                    self.through.append(through)
                    wholeEnds.append(bytes.count + wholeBytes)
                }
                bytes += piece
            case .dropOpenGroup: bytes.removeSubrange((wholeEnds.last ?? 0)...)
            default: Issue.record("\(action)")
            }
        }
    }
}

@Suite struct EventIntakeTests {
    @Test(arguments: 1...20)
    func `events come through in any pieces, and a transaction counts once its last byte is here`(step: Int) throws {
        let first = try transaction(1, rows: 20_000)
        let all = first + (try transaction(2, rows: 300)) + (try transaction(3, rows: 70_000))
        var intake = EventStreamParser(sum)
        var written = Written()
        var at = 0
        while at < all.count {
            let end = min(all.count, at + step * step * step * 7)
            var actions: [ReceiverMachine.Action] = []
            try intake.consume(Array(all[at..<end]), isMore: at > 0, &actions)
            written.take(actions)
            at = end
            #expect(written.through.isEmpty == (at < first.count), "\(at) of \(first.count)")
        }
        #expect(written.bytes == all)
        #expect(written.through.last == gtid(3) && written.wholeEnds.last == all.count)
    }

    @Test func `an event that broke off is forgotten with its transaction, and comes again`() throws {
        let first = try transaction(1, rows: 300)
        let second = try transaction(2, rows: 50_000)
        for cut in [10, 60, 5000, 40_000] {
            var intake = EventStreamParser(sum)
            var written = Written()
            for bytes in [first + second[..<cut], second] {
                var actions: [ReceiverMachine.Action] = []
                try intake.consume(bytes, isMore: false, &actions)
                written.take(actions)
            }
            #expect(written.bytes == first + second && written.through.last == gtid(2), "cut at \(cut)")
        }
    }

    @Test func `a large event whose checksum is wrong ends the link, and its transaction never counts`() throws {
        var damaged = try transaction(1, rows: 50_000)
        damaged[30_000] ^= 1
        var intake = EventStreamParser(sum)
        var actions = [ReceiverMachine.Action]()
        try intake.consume(Array(damaged[..<20_000]), isMore: false, &actions)
        #expect(throws: LinkRefusal.self) { try intake.consume(Array(damaged[20_000...]), isMore: true, &actions) }
        #expect(!actions.contains { if case .append(_, .some, _) = $0 { true } else { false } })
    }
}

@Suite struct WaitingFrameTests {
    @Test(arguments: [11, 100, 4096, 1 << 20]) func `a frame that is cut says the same as the whole one`(
        pieceBytes: Int
    ) throws {
        for isMore in [false, true] {
            var events = EventsFrameBuilder()
            let bytes = (0..<9000).map { UInt8(truncatingIfNeeded: $0) }
            bytes.withUnsafeBytes { events.append($0, isMore: isMore) }
            var waiting = PendingEventsFrame(events.finishFrame())
            var wire = [UInt8]()
            var reader = FrameReader()
            while !waiting.isFullySent {
                waiting.appendNextFrame(waiting.nextFrameBytes(upTo: pieceBytes), into: &wire)
            }
            wire.withUnsafeBytes { reader.append($0) }
            var found: [UInt8] = []
            while let frame = try reader.next() {
                switch frame {
                case .events(let piece) where !isMore && found.isEmpty: found += piece
                case .moreEvents(let piece) where isMore || !found.isEmpty: found += piece
                default: Issue.record("\(frame)")
                }
            }
            #expect(found == bytes && reader.logBytesRead == UInt64(wire.count))
        }
    }

    @Test func `of what is told again and again only the newest waits`() {
        var news = CoalescedControlFrames()
        for sequence in 1...1000 as ClosedRange<UInt64> {
            news.commitLimit = .upTo(Position(gtid(sequence)))
            news.memberListText = "list \(sequence)"
        }
        let told = news.takeFrames()
        let rest = news.takeFrames()
        #expect(told == [.members("list 1000"), .committed(.upTo(Position(gtid(1000))))] && rest.isEmpty)
    }
}
