import BinlogFormat
package import ClusterModel
import Consensus
import Replication

/// A summary of the transactions truncated from a journal.
package struct JournalCut: Equatable, Sendable {
    package var transactionCount = 0
    /// Nil if nothing followed the truncation point.
    package var firstGTID: GTID?
    package var lastGTID: GTID?
    package var eventBytes = 0
    /// The file that now holds the transactions, or nil if none were truncated or saving was not requested.
    package var savedPath: String?
}

extension JournalFiles {
    /// The segment and offset at which a transaction ends.
    private struct TruncationPoint {
        let segment: JournalSegment
        let format: FormatDescription?
        let offset: Int
    }

    /// Durably truncates the journal after `position`, which must be one of its transactions or its start. The removed
    /// transactions are first saved as a binlog file at `path`. An open transaction is dropped unsaved. After an error
    /// nothing has changed, except that files holding only data to be truncated may be gone.
    package func truncate(to position: Position, savingTo path: String?) throws(JournalProblem) -> JournalCut {
        try finishWriting()
        guard position != state.writtenPosition else { return JournalCut() }
        let place = try findTruncationPoint(of: position)
        let cut = try saveTail(place, after: position, path)
        // Lower the acknowledged position first: a value that is too low is harmless, but one beyond the new end would
        // look like data loss. If data was already lost, keep the value, because it is unknown whether the truncation
        // covers the lost part.
        if case .upTo(let promised) = state.acknowledgedLimit, LogEnd(promised) <= LogEnd(state.writtenPosition) {
            try limitAcknowledged(only: position)
        }
        do throws(JournalProblem) {
            try truncateFiles(place.segment.number, to: position, bytes: place.offset, place.format)
        } catch {
            try acknowledgeDurableEnd()
            throw error
        }
        return cut
    }

    private func findTruncationPoint(of position: Position) throws(JournalProblem) -> TruncationPoint {
        let notHeld = JournalProblem.positionNotInJournal(
            position,
            after: index.startsAfter ?? state.writtenPosition,
            last: state.writtenPosition
        )
        guard let segment = index.segments.last(where: { $0.startsAfter <= position }) else { throw notHeld }
        // Compare whole positions: the same sequence number with a different writer is a different transaction.
        let isAtHead = segment.startsAfter == position
        var reader = try BinlogFileReader(Self.path(directory, segment), upTo: segment.sizeBytes)
        var groups = GroupTracker()
        var format: FormatDescription?
        while let event = try reader.next() {
            switch try event.classify(&groups) {
            case .formatDescription: format = try event.parseFormatDescription()
            case .groupBegan where isAtHead:
                return TruncationPoint(segment: segment, format: format, offset: event.offset)
            case .groupEnded(let gtid) where Position(gtid) == position:
                return TruncationPoint(segment: segment, format: format, offset: event.endOffset)
            case .groupBegan, .groupContinued, .groupEnded, .ignored: break
            }
        }
        guard isAtHead else { throw notHeld }
        return TruncationPoint(segment: segment, format: format, offset: segment.sizeBytes)
    }

    /// Saves and counts the transactions after `place`.
    private func saveTail(_ place: TruncationPoint, after position: Position, _ path: String?) throws(JournalProblem)
        -> JournalCut
    {
        var before = history
        before.truncate(to: position)
        var tail: TruncatedTailWriter?
        if let path, let format = place.format {
            tail = try TruncatedTailWriter(path, format, after: before.gtidState.suffix(Self.headerWritersMax))
        }
        var cut = JournalCut()
        for segment in index.segments where segment.number >= place.segment.number {
            let from = segment.number == place.segment.number ? place.offset : nil
            try copyTailEvents(segment, from: from, &cut, tail)
        }
        if cut.transactionCount > 0 { cut.savedPath = try tail?.finish() }
        return cut
    }

    private func copyTailEvents(
        _ segment: JournalSegment,
        from: Int?,
        _ cut: inout JournalCut,
        _ tail: TruncatedTailWriter?
    ) throws(JournalProblem) {
        let path = Self.path(directory, segment)
        var reader =
            if let from { try BinlogFileReader(path, from: from, upTo: segment.sizeBytes) } else {
                try BinlogFileReader(path, upTo: segment.sizeBytes)
            }
        var groups = GroupTracker()
        while let event = try reader.next() {
            switch try event.classify(&groups) {
            case .formatDescription:
                tail?.switchFormat(try event.parseFormatDescription())
                continue
            case .ignored: continue
            case .groupBegan, .groupContinued: break
            case .groupEnded(let gtid):
                cut.firstGTID = cut.firstGTID ?? gtid
                cut.lastGTID = gtid
                cut.transactionCount += 1
            }
            cut.eventBytes += event.bytes.count
            try tail?.add(event.bytes)
        }
    }
}
