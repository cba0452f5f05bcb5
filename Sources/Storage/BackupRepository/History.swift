package import BlockingClient
import ByteCoding
package import ClusterModel
import Digests
import NodeLogging

/// One sequence of transactions without a gap, and its base backups. A restore, a gap or a forced promotion begins a
/// new one.
package struct History: Sendable {
    package struct Base: Sendable {
        package let name: String
        package let position: Position
        /// The time at which the backup was complete.
        package let time: Moment
        package let partCount: Int, bytes: Int, storedBytes: Int
        package let digest: String
        /// The master's environment. The files can come from a slave with a later series of MariaDB.
        package let environment: ServerEnvironment
        package let filesSeries: String?

        /// The nodes' clocks may differ by a minute.
        package var isFromFuture: Bool { time.seconds > Moment.now.seconds + 60 }
    }

    package private(set) var repository: Repository
    package let id: String
    /// The position after which the archive begins.
    package let start: Position
    /// The store has everything up to this position, and knows that it was still the cluster's last at this time.
    package private(set) var end: Position, endTime: Moment
    /// The format in which the history is continued.
    package private(set) var format: Repository.Format
    /// The time of the newest mark, or of the state in format 1.
    private(set) var markTime: Moment
    /// The ID of the newest transactions' environment.
    private(set) var lastEnvironment: String?
    /// The objects that the next mark makes obsolete.
    private var markNames: [String] = []

    /// The ID begins with the time, so that histories and base backups sort by age.
    package static func makeID() -> String { idPrefix(at: .now) + "-" + makeUploadID() }

    static func idPrefix(at time: Moment) -> String { time.text.filter { $0 != "-" && $0 != ":" } }

    static func isID(_ name: String) -> Bool { name.wholeMatch(of: /\d{8}T\d{6}Z-[0-9a-f]{8}/) != nil }

    /// Returns a repository's histories, oldest first.
    ///
    /// - Parameter only: the ID of the one history to open.
    package static func all(in repository: Repository, only: String? = nil) throws(OperationFailure) -> [History] {
        let ids: [String] = if let only { [only] } else { try repository.listRepeatedly("") }
        return try ids.filter(isID).concurrentMap { id throws(OperationFailure) in try History(repository, id: id) }
            .compactMap(\.self)
    }

    /// Returns nil if the repository has no such history.
    package init?(_ repository: Repository, id: String) throws(OperationFailure) {
        let listed: Pending<[String]> = Pending { () throws(OperationFailure) in
            try repository.listRepeatedly("\(id)/marks", isOnePage: true)
        }
        let recorded: Position? = try Self.start(of: id, in: repository)
        let marks: [Mark] = try listed.value().compactMap(Mark.init)
        // A restore does not need the start, so a history that has lost it still opens.
        if recorded == nil, marks.isEmpty, try !repository.listRepeatedly("\(id)/base").contains(where: Self.isID) {
            return nil
        }
        self.repository = repository
        self.id = id
        start = recorded ?? .start
        let state: [String: String] = marks.isEmpty ? try repository.fields("\(id)/state.zst") ?? [:] : [:]
        format = marks.isEmpty ? repository.format : .second
        markNames = marks.prefix(8).map { "marks/" + $0.name } + (state.isEmpty ? [] : ["state.zst"])
        end = marks.first?.position ?? max(start, Position(GTID(state["end"] ?? "")))
        markTime = marks.first?.time ?? Moment(seconds: Int(state["time"] ?? "") ?? 0)
        endTime = markTime
        try findNewestSegments(includingOld: marks.isEmpty)
    }

    package init(creating id: String, in repository: Repository, after start: Position) throws(OperationFailure) {
        self.repository = repository
        self.id = id
        self.start = start
        end = start
        endTime = .now
        markTime = endTime
        format = repository.format
        try repository.write(path("start.zst"), fields: ["start": "\(start)"])
        try mark(endTime)
    }

    func path(_ name: String) -> String { id + "/" + name }

    /// Whether the store still has this history with its beginning. It has not if it was emptied.
    package func isStored() throws(OperationFailure) -> Bool { try Self.start(of: id, in: repository) == start }

    /// Whether one history still grew after the other had begun. They then belong to two clusters, and neither replaces
    /// the other.
    func overlaps(_ other: History) -> Bool {
        let (earlier, later): (History, History) = id < other.id ? (self, other) : (other, self)
        return id != other.id && Self.idPrefix(at: Moment(seconds: earlier.endTime.seconds - 5)) > later.id
    }

    private static func start(of id: String, in repository: Repository) throws(OperationFailure) -> Position? {
        do throws(OperationFailure) {
            return try repository.fields("\(id)/start.zst").map { Position(GTID($0["start"] ?? "")) }
        } catch {
            guard error.isLostObject else { throw error }
            return nil
        }
    }

    // MARK: The end of the archive

    /// The levels are listed in the direction in which compaction moves transactions, so that it hides none.
    private mutating func findNewestSegments(includingOld: Bool) throws(OperationFailure) {
        var found: [Segment] = []
        for directory in includingOld ? try oldDirectories().reversed() : [] where found.isEmpty {
            found = try oldSegments(in: directory)
        }
        let start: String = Segment.listingStart(after: max(1, end.sequence) - 1)
        for level in Segment.levels {
            let names: [String] = try repository.listRepeatedly(path(Segment.directory(ofLevel: level)), after: start)
            found += names.reversed().lazy.compactMap { Segment(name: $0, level: level) }.prefix(8)
        }
        guard let newest = found.max(by: { ($0.last.sequence, $0.completeAt) < ($1.last.sequence, $1.completeAt) })
        else { return }
        lastEnvironment = newest.environment
        if newest.last.sequence > end.sequence { end = Position(newest.last) }
        endTime = max(endTime, newest.completeAt)
    }

    mutating func advance(by segment: Segment) {
        end = Position(segment.last)
        if segment.level != nil { endTime = segment.completeAt }
    }

    /// Records that `end` was the cluster's last position at a time.
    mutating func mark(_ time: Moment) throws(OperationFailure) {
        if format == .first {
            try repository.write(
                path("state.zst"),
                fields: ["start": "\(start)", "end": "\(end)", "time": "\(time.seconds)"]
            )
            markNames = ["state.zst"]
        } else {
            let name: String = "marks/" + Mark(position: end, time: time).name
            try repository.write(path(name), [])
            // The archive does not wait for these deletions. Retention deletes what the store keeps.
            _ = Pending { [repository, obsolete = markNames.map(path)] () throws(OperationFailure) in
                try repository.remove(obsolete)
            }
            markNames = [name]
        }
        markTime = time
        endTime = time
    }

    mutating func upgrade() throws(OperationFailure) {
        try repository.upgrade()
        format = .second
        try mark(endTime)
    }

    // MARK: Segments and their environments

    func segments(ofLevel level: Int, after sequence: UInt64) throws(OperationFailure) -> [Segment] {
        try repository.list(path(Segment.directory(ofLevel: level)), after: Segment.listingStart(after: sequence))
            .compactMap {
                Segment(name: $0, level: level)
            }
    }

    /// Returns the numbers of the directories of format 1.
    func oldDirectories() throws(OperationFailure) -> [UInt64] {
        try repository.listRepeatedly(path("log")).filter { $0.utf8.count == 12 }.compactMap { UInt64($0) }
    }

    func oldSegments(in directory: UInt64) throws(OperationFailure) -> [Segment] {
        try repository.list(path("log/" + padded(directory, 12))).compactMap { Segment(name: $0, level: nil) }
    }

    package func environment(_ id: String) throws(OperationFailure) -> ServerEnvironment {
        ServerEnvironment(fields: Fields.decode(try repository.read(path("environments/\(id).zst"))))
    }

    mutating func record(_ environment: ServerEnvironment) throws(OperationFailure) {
        let id: String = makeUploadID()
        try repository.write(path("environments/\(id).zst"), fields: environment.fields)
        lastEnvironment = id
    }

    // MARK: Base backups and drills

    /// Returns the complete base backups in the order of the log, which a wrong clock cannot change.
    /// One with a damaged manifest is skipped, unless the listing is strict.
    package func bases(strictly: Bool = false) throws(OperationFailure) -> [Base] {
        let found: [Base?] = try repository.listRepeatedly(path("base")).filter(Self.isID).concurrentMap {
            name throws(OperationFailure) in
            do throws(OperationFailure) { return try base(named: name) } catch {
                guard !strictly, error.objectFault == .damaged else { throw error }
                return nil
            }
        }
        return found.compactMap(\.self).sorted { $0.position.sequence < $1.position.sequence }
    }

    private func base(named name: String) throws(OperationFailure) -> Base? {
        guard let fields = try repository.fields(path("base/\(name)/manifest")) else { return nil }
        func number(_ key: String) -> Int { max(0, Int(fields[key] ?? "") ?? 0) }
        return Base(
            name: name,
            position: Position(GTID(fields["position"] ?? "")),
            time: Moment(seconds: number("time")),
            partCount: number("parts"),
            bytes: number("bytes"),
            storedBytes: number("stored"),
            digest: fields["digest"] ?? "",
            environment: ServerEnvironment(fields: fields),
            filesSeries: fields["files_series"]
        )
    }

    func partName(_ index: Int, ofBase name: String) -> String { path("base/\(name)/\(padded(index, 8)).zst") }

    /// Passes the stream of a base backup to `body`, and then verifies its digest.
    package func read(_ base: Base, _ body: ([UInt8]) throws(OperationFailure) -> Void = { _ in })
        throws(OperationFailure)
    {
        let hash: StreamHash = StreamHash()
        try (0..<base.partCount).overlapping(4) { index throws(OperationFailure) in
            try repository.read(partName(index, ofBase: base.name))
        } use: { part throws(OperationFailure) in
            part.withUnsafeBytes { hash.update($0) }
            try body(part)
        }
        guard Hex.encode(hash.digest()) == base.digest else {
            throw OperationFailure(.damaged, "the parts of the base backup \(base.name) have been altered")
        }
    }

    /// Keeps what this value and its copies read from now on.
    package mutating func keepDownloads(in cache: DownloadCache) { repository.cache = cache }

    /// The successful drills of format 2, oldest first.
    func drills() throws(OperationFailure) -> [(name: String, time: Moment)] {
        try repository.list(path("drills")).compactMap { name in
            name.wholeMatch(of: /(\d{10})\.[0-9a-f]{8}\.zst/).flatMap { Int($0.1) }.map {
                (path("drills/" + name), Moment(seconds: $0))
            }
        }
    }

    /// A record that cannot be read counts as none, so the next drill replaces it.
    package func lastDrill() -> Moment? {
        (try? drills())?.last?.time
            ?? (try? repository.fields(path("drill.zst"))).flatMap { Int($0["time"] ?? "") }.map(Moment.init(seconds:))
    }

    package func recordDrill() throws(OperationFailure) {
        let name: String =
            format == .first ? "drill.zst" : "drills/\(padded(Moment.now.seconds, 10)).\(makeUploadID()).zst"
        try repository.write(path(name), fields: ["time": "\(Moment.now.seconds)"])
    }
}
