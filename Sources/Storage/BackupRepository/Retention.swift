import BlockingClient
import ClusterModel

/// Deletes what no moment from a cutoff on needs.
///
/// Every deletion rests on an object that was read: a complete base backup from before the cutoff, all of whose parts
/// have just been verified. An object that seems absent can therefore only delay a deletion.
struct Retention {
    /// The base backup whose parts have been read.
    private var verified: String?
    /// Nothing is left to delete until the oldest needed base backup changes, or the cutoff passes this time.
    private var finished: (base: String, until: Moment)?

    /// Returns the oldest base backup that must stay, if it makes everything before it unnecessary.
    ///
    /// - Parameter bases: in the order of the log.
    static func oldestNeeded(of bases: [History.Base], cutoff: Moment) -> Int? {
        // Times are out of order after a wrong clock. A backup from the future must not keep the log forever.
        guard
            let start = bases.indices.reversed().filter({ bases[$0].time <= cutoff }).max(by: {
                bases[$0].time < bases[$1].time
            })
        else {
            return nil
        }
        return min(start, bases.firstIndex { $0.time > cutoff && !$0.isFromFuture } ?? start)
    }

    mutating func expire(_ history: History, bases: [History.Base], before cutoff: Moment) throws(OperationFailure) {
        guard let index = Self.oldestNeeded(of: bases, cutoff: cutoff) else { return }
        let base: History.Base = bases[index]
        if let finished, finished.base == base.name, cutoff <= finished.until { return }
        try expireBases(history, bases, keepingFrom: index, cutoff: cutoff)
        try expireSegments(history, covering: base)
        try expireRecords(history, before: cutoff)
        finished = (base.name, try expireHistories(before: history, covering: base, cutoff: cutoff))
    }

    private mutating func verify(_ base: History.Base, _ history: History) throws(OperationFailure) {
        guard verified != base.name else { return }
        try history.read(base)
        verified = base.name
    }

    private mutating func expireBases(
        _ history: History,
        _ bases: [History.Base],
        keepingFrom index: Int,
        cutoff: Moment
    ) throws(OperationFailure) {
        // A directory without a readable manifest may be complete, so it expires only with its age.
        let oldestKept: String = bases[index...].map(\.name).min() ?? ""
        let others: [String] = try history.repository.list(history.path("base")).filter { name in
            History.isID(name) && name < oldestKept && !bases.contains { $0.name == name }
        }
        for name in bases[..<index].map(\.name) + others {
            try verify(bases[index], history)
            try Self.removeBase(name, history)
        }
    }

    /// The manifest goes first, so that a partly deleted backup does not look complete.
    static func removeBase(_ name: String, _ history: History) throws(OperationFailure) {
        try history.repository.remove(history.path("base/\(name)/manifest"))
        try history.repository.removeAll(in: history.path("base/\(name)"))
    }

    private mutating func expireSegments(_ history: History, covering base: History.Base) throws(OperationFailure) {
        // The newest segment stays, because it names the environment.
        let limit: UInt64 = min(base.position.sequence, max(1, history.end.sequence) - 1)
        for directory in try history.oldDirectories() where directory <= limit / Segment.sequencesPerDirectory {
            try remove(
                try history.oldSegments(in: directory).filter { $0.last.sequence <= limit },
                history,
                covering: base
            )
            guard directory < limit / Segment.sequencesPerDirectory else { continue }
            try history.repository.remove(history.path("log/" + padded(directory, 12)))
        }
        for level in Segment.levels {
            var page: (names: [String], isLast: Bool) = ([""], false)
            while !page.isLast, let reached = page.names.last, reached < Segment.listingStart(after: limit) {
                page = try history.repository.page(of: history.path(Segment.directory(ofLevel: level)), after: reached)
                let segments: [Segment] = page.names.compactMap { Segment(name: $0, level: level) }
                try remove(segments.filter { $0.last.sequence <= limit }, history, covering: base)
            }
        }
    }

    private mutating func remove(_ segments: [Segment], _ history: History, covering base: History.Base)
        throws(OperationFailure)
    {
        guard !segments.isEmpty else { return }
        try verify(base, history)
        // The final parts go last, because only they name the others.
        try history.repository.remove(
            segments.flatMap { (0..<$0.partCount - 1).map($0.nameOfEarlierPart) }.map(history.path)
        )
        try history.repository.remove(segments.map { history.path($0.name) })
    }

    private func expireRecords(_ history: History, before cutoff: Moment) throws(OperationFailure) {
        let marks: [Mark] = try history.repository.list(history.path("marks")).compactMap(Mark.init)
        try history.repository.remove(
            marks.dropFirst().reversed().filter { $0.time < cutoff }.map { history.path("marks/" + $0.name) }
        )
        try history.repository.remove(try history.drills().dropLast().filter { $0.time < cutoff }.map(\.name))
    }

    /// An earlier history goes when it says itself that it has ended before the cutoff. Returns the earliest end of
    /// those that stay.
    private mutating func expireHistories(before history: History, covering base: History.Base, cutoff: Moment)
        throws(OperationFailure) -> Moment
    {
        var earliest: Moment = Moment(seconds: .max)
        for id in try history.repository.list("") where History.isID(id) && id < history.id {
            let other: History?
            do throws(OperationFailure) { other = try History(history.repository, id: id) } catch {
                guard error.isLostObject else { throw error }
                continue
            }
            guard let other, other.markTime.seconds > 0, !other.overlaps(history) else { continue }
            let end: Moment =
                (try other.bases().filter { !$0.isFromFuture }.map(\.time) + [other.endTime]).max() ?? other.endTime
            guard end < cutoff else {
                earliest = min(earliest, end)
                continue
            }
            try verify(base, history)
            try Self.remove(other)
        }
        return earliest
    }

    /// The objects that date the history go last, so that an interrupted removal continues.
    private static func remove(_ history: History) throws(OperationFailure) {
        let repository: Repository = history.repository
        for name in try repository.listRepeatedly(history.path("base")) where History.isID(name) {
            try removeBase(name, history)
        }
        let logs: [String] =
            try history.oldDirectories().map { "log/" + padded($0, 12) } + Segment.levels.map(Segment.directory)
        for directory in logs + ["log/parts", "environments", "drills"] {
            try repository.removeAll(in: history.path(directory))
        }
        // A listing has omitted a base backup.
        guard try !repository.listRepeatedly(history.path("base")).contains(where: History.isID) else { return }
        try repository.removeAll(in: history.path("marks"))
        for name in ["base", "log", "drill.zst", "start.zst", "state.zst"] { try repository.remove(history.path(name)) }
        try repository.remove(history.id)
    }
}
