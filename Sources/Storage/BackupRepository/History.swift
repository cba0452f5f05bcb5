package import BlockingClient
package import ClusterModel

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
        /// The node's `database.options`, as arguments of mariadbd.
        package let serverOptions: [String]
    }

    /// The transactions of one upload, in one or more objects.
    package struct Segment: Equatable, Sendable {
        let first: UInt64
        let upload: String
        let partCount: Int
        package let last: GTID
        /// The time of the upload, which no transaction's commit follows.
        package let time: Moment

        /// Parses the name of a segment's final object.
        init?(name: String) {
            let words = name.split(separator: ".")
            guard words.count == 6, let first = UInt64(words[0]), first > 0, let part = Int(words[2]),
                (0..<1_000_000).contains(part),
                let last = GTID(words[3]), let seconds = Int32(words[4]).map(Int.init) ?? UInt32(words[4]).map(Int.init)
            else { return nil }
            self.first = first
            upload = String(words[1])
            partCount = part + 1
            self.last = last
            time = Moment(seconds: seconds)
        }

        static func objectName(first: UInt64, upload: String, part: Int, end: (last: GTID, time: Moment)?) -> String {
            "log/\(padded(first / History.sequencesPerDirectory, 12))/\(padded(first, 20)).\(upload).\(padded(part, 6))."
                + (end.map { "\($0.last).\($0.time.seconds)." } ?? "") + "zst"
        }

        var objectNames: [String] {
            (0..<partCount).map {
                Self.objectName(first: first, upload: upload, part: $0, end: $0 == partCount - 1 ? (last, time) : nil)
            }
        }
    }

    /// This bounds the length of a listing.
    private static let sequencesPerDirectory: UInt64 = 10_000

    package let repository: Repository
    package let id: String
    /// The position after which the archive begins.
    package let start: Position
    /// The archive has everything up to this position, which was the cluster's last at this time.
    package private(set) var end: Position, endTime: Moment

    /// The ID begins with the time, so that histories sort by age.
    package static func makeID() -> String {
        Moment.now.text.filter { $0 != "-" && $0 != ":" } + "-" + String(UInt32.random(in: 1 << 28 ... .max), radix: 16)
    }

    /// Returns nil if the repository has no such history.
    package init?(_ repository: Repository, id: String) throws(OperationFailure) {
        guard let fields = try repository.fields("\(id)/state.zst") else {
            guard try repository.list("\(id)/base").isEmpty else {
                throw OperationFailure("the object \(id)/state.zst is missing from \(repository.location)")
            }
            return nil
        }
        self.repository = repository
        self.id = id
        start = Position(GTID(fields["start"] ?? ""))
        end = Position(GTID(fields["end"] ?? ""))
        endTime = Moment(seconds: Int(fields["time"] ?? "") ?? 0)
        // The state is written less often than segments. It reveals the loss of the newest ones.
        for directory in try repository.list("\(id)/log").reversed() {
            guard let newest = try segments(in: directory).max(by: { $0.last.sequence < $1.last.sequence }) else {
                continue
            }
            end = max(end, Position(newest.last))
            break
        }
    }

    package init(creating id: String, in repository: Repository, after start: Position) throws(OperationFailure) {
        self.repository = repository
        self.id = id
        self.start = start
        end = start
        endTime = .now
        try repository.write("\(id)/start.zst", fields: ["start": "\(start)"])
        try writeState()
    }

    package mutating func advance(to position: Position, at time: Moment) {
        end = position
        endTime = time
    }

    package func writeState() throws(OperationFailure) {
        try repository.write(
            "\(id)/state.zst", fields: ["start": "\(start)", "end": "\(end)", "time": "\(endTime.seconds)"])
    }

    /// Whether the store still has this history with its beginning. It has not if it was emptied, or if a share was
    /// mounted over it.
    package func isStored() throws(OperationFailure) -> Bool {
        try repository.fields("\(id)/start.zst")?["start"] == "\(start)"
    }

    // MARK: Base backups and drills

    /// Returns the complete base backups in the order of the log, which a wrong clock cannot change.
    /// One with a damaged manifest is skipped, unless the listing is strict.
    package func bases(strictly: Bool = false) throws(OperationFailure) -> [Base] {
        try repository.list("\(id)/base").map { name throws(OperationFailure) -> Base? in
            let found: [String: String]?
            do throws(OperationFailure) { found = try repository.fields("\(id)/base/\(name)/manifest") } catch {
                guard !strictly, error.number == Repository.damageNumber else { throw error }
                found = nil
            }
            guard let fields = found else { return nil }
            func number(_ key: String) -> Int { max(0, Int(fields[key] ?? "") ?? 0) }
            return Base(
                name: name, position: Position(GTID(fields["position"] ?? "")), time: Moment(seconds: number("time")),
                partCount: number("parts"),
                bytes: number("bytes"), storedBytes: number("stored"), digest: fields["digest"] ?? "",
                serverOptions: fields.filter { $0.key.hasPrefix("--") }.sorted(by: <).map { "\($0)=\($1)" })
        }.compactMap(\.self).sorted { $0.position.sequence < $1.position.sequence }
    }

    /// Returns the times of the base backups in ascending order, without those from a clock that was ahead.
    package func baseTimes() throws(OperationFailure) -> [Moment] {
        try bases().filter { !$0.isFromFuture }.map(\.time).sorted()
    }

    func partName(_ index: Int, ofBase name: String) -> String { "\(id)/base/\(name)/\(padded(index, 8)).zst" }
    package func readPart(_ index: Int, of base: Base) throws(OperationFailure) -> [UInt8] {
        try repository.read(partName(index, ofBase: base.name))
    }

    /// A record that cannot be read counts as none, so the next drill replaces it.
    package func lastDrill() -> Moment? {
        (try? repository.fields("\(id)/drill.zst")).flatMap { Int($0["time"] ?? "") }.map(Moment.init(seconds:))
    }

    package func recordDrill() throws(OperationFailure) {
        try repository.write("\(id)/drill.zst", fields: ["time": "\(Moment.now.seconds)"])
    }

    // MARK: The archive

    private func segments(in directory: String) throws(OperationFailure) -> [Segment] {
        try repository.list("\(id)/log/\(directory)").compactMap(Segment.init)
    }

    /// Visits the segments that reach beyond a sequence number, in the order of their first transactions, until `body`
    /// returns false.
    package func forEachSegment(after sequence: UInt64, _ body: (Segment) throws(OperationFailure) -> Bool)
        throws(OperationFailure)
    {
        let directories = try repository.list("\(id)/log")
        // A segment can reach from one directory into later ones, and a former master's can overlap it.
        let first = max(
            0, (directories.lastIndex { UInt64($0) ?? .max <= sequence / Self.sequencesPerDirectory } ?? 0) - 2)
        for directory in directories.dropFirst(first) {
            for segment in try segments(in: directory) where segment.last.sequence > sequence {
                guard try body(segment) else { return }
            }
        }
    }

    // MARK: Retention

    /// Deletes what no moment from `cutoff` on needs. The newest base backup before that moment stays.
    package func expire(before cutoff: Moment) throws(OperationFailure) {
        let all = try bases()
        guard let newest = all.last else { return }
        // Times are out of order after a wrong clock. A backup from the future must not keep the log forever.
        let start = all.indices.reversed().filter { all[$0].time <= cutoff }.max { all[$0].time < all[$1].time } ?? 0
        let kept = all.dropFirst(min(start, all.firstIndex { $0.time > cutoff && !$0.isFromFuture } ?? start))
        // A directory without a manifest is an interrupted backup, unless it is newer than every complete one.
        let unwanted = try repository.list("\(id)/base").filter { name in
            name < newest.name || all.contains { $0.name == name }
        }
        for name in unwanted where !kept.contains(where: { $0.name == name }) { try removeBase(name) }
        let needed = kept.map(\.position.sequence).min() ?? 0
        for directory in try repository.list("\(id)/log")
        where UInt64(directory) ?? .max <= needed / Self.sequencesPerDirectory {
            for segment in try segments(in: directory) where segment.last.sequence <= needed {
                for name in segment.objectNames { try repository.remove("\(id)/\(name)") }
            }
            if UInt64(directory) ?? .max < needed / Self.sequencesPerDirectory {
                try repository.remove("\(id)/log/\(directory)")
            }
        }
    }

    /// The manifest goes first, so that a partly deleted backup does not look complete.
    private func removeBase(_ name: String) throws(OperationFailure) {
        try repository.remove("\(id)/base/\(name)/manifest")
        try repository.removeAll(in: "\(id)/base/\(name)")
    }

    package func remove() throws(OperationFailure) {
        for name in try repository.list("\(id)/base") { try removeBase(name) }
        for name in try repository.list("\(id)/log") { try repository.removeAll(in: "\(id)/log/\(name)") }
        for name in ["/base", "/log", "/drill.zst", "/start.zst", "/state.zst", ""] { try repository.remove(id + name) }
    }
}

extension History.Base {
    /// The nodes' clocks may differ by a minute.
    var isFromFuture: Bool { time.seconds > Moment.now.seconds + 60 }
}
