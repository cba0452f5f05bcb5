import BinlogFormat
package import ClusterModel
import Consensus
import Replication

/// A summary of the transactions truncated from a journal.
package struct JournalCut: Equatable, Sendable {
    package var transactions = 0
    /// Nil if nothing followed the truncation point.
    package var first: GTID?
    package var last: GTID?
    package var bytes = 0
    /// The file that now holds the transactions, or nil if none were truncated or saving was not requested.
    package var savedTo: String?
}

extension JournalFiles {
    /// The segment and offset at which a transaction ends.
    private struct Place {
        let segment: JournalSegment
        let format: FormatDescription?
        let bytes: Int
    }

    /// Durably truncates the journal after `position`, which must be one of its transactions or its start. The removed transactions are
    /// first saved as a binlog file at `path`. An open transaction is dropped unsaved. After an error nothing has changed, except that
    /// files holding only data to be truncated may be gone.
    package func cut(to position: Position, savingTo path: String?) throws(JournalProblem) -> JournalCut {
        try finishWriting()
        guard position != state.written else { return JournalCut() }
        let place = try place(of: position)
        let cut = try save(place, after: position, path)
        // Lower the acknowledged position first: a value that is too low is harmless, but one beyond the new end would look like data loss.
        // If data was already lost, keep the value, because it is unknown whether the truncation covers the lost part.
        if case .upTo(let promised) = state.promise, LogEnd(promised) <= LogEnd(state.written) { try promise(only: position) }
        do throws(JournalProblem) { try cutFiles(place.segment.number, to: position, bytes: place.bytes, place.format) } catch {
            try noteDurable()
            throw error
        }
        return cut
    }

    private func place(of position: Position) throws(JournalProblem) -> Place {
        let notHeld = JournalProblem.notHeld(position, after: index.first ?? state.written, last: state.written)
        guard let segment = index.segments.last(where: { $0.after <= position }) else { throw notHeld }
        // Compare whole positions: the same sequence number with a different writer is a different transaction.
        let isAtHead = segment.after == position
        var reader = try BinlogFileReader(Self.path(directory, segment), upTo: segment.bytes)
        var groups = GroupTracker()
        var format: FormatDescription?
        while let event = try reader.next() {
            switch try event.step(&groups) {
            case .formatDescription: format = try event.format()
            case .groupBegan where isAtHead: return Place(segment: segment, format: format, bytes: event.offset)
            case .groupEnded(let gtid) where Position(gtid) == position: return Place(segment: segment, format: format, bytes: event.end)
            case .groupBegan, .groupContinued, .groupEnded, .ignored: break
            }
        }
        guard isAtHead else { throw notHeld }
        return Place(segment: segment, format: format, bytes: segment.bytes)
    }

    /// Saves and counts the transactions after `place`.
    private func save(_ place: Place, after position: Position, _ path: String?) throws(JournalProblem) -> JournalCut {
        var before = history
        before.cut(to: position)
        var tail: TruncatedTailWriter?
        if let path, let format = place.format { tail = try TruncatedTailWriter(path, format, after: before.state.suffix(Self.headWritersMax)) }
        var cut = JournalCut()
        for segment in index.segments where segment.number >= place.segment.number {
            let from = segment.number == place.segment.number ? place.bytes : nil
            try take(segment, from: from, &cut, tail)
        }
        if cut.transactions > 0 { cut.savedTo = try tail?.finish() }
        return cut
    }

    private func take(_ segment: JournalSegment, from: Int?, _ cut: inout JournalCut, _ tail: TruncatedTailWriter?) throws(JournalProblem) {
        let path = Self.path(directory, segment)
        var reader =
            if let from { try BinlogFileReader(path, from: from, upTo: segment.bytes) } else { try BinlogFileReader(path, upTo: segment.bytes) }
        var groups = GroupTracker()
        while let event = try reader.next() {
            switch try event.step(&groups) {
            case .formatDescription:
                tail?.begin(try event.format())
                continue
            case .ignored: continue
            case .groupBegan, .groupContinued: break
            case .groupEnded(let gtid):
                cut.first = cut.first ?? gtid
                cut.last = gtid
                cut.transactions += 1
            }
            cut.bytes += event.bytes.count
            try tail?.add(event.bytes)
        }
    }
}
