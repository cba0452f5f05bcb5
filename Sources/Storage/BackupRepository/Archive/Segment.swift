import ClusterModel

/// Consecutive transactions, which are stored as a binlog file in one or more objects. Its name states all this.
struct Segment: Hashable, Sendable {
    /// Segments of level 0 come from the master's log, and each higher level merges the one below.
    static let levels: ClosedRange<Int> = 0...2
    /// Format 1 has a directory for this many sequence numbers.
    static let sequencesPerDirectory: UInt64 = 10_000

    /// Nil in format 1.
    let level: Int?
    let first: UInt64
    var last: GTID
    /// The time of the upload, which no transaction's commit follows.
    var time: Moment
    /// The cluster had committed nothing beyond `last` by this time.
    var completeAt: Moment = Moment(seconds: 0)
    /// The size before compression. Format 1 does not state it.
    var bytes: Int = 4 << 20
    /// The ID of the `ServerEnvironment` in which the transactions ran.
    var environment: String?
    var upload: String = makeUploadID()
    var partCount: Int = 1

    static func directory(ofLevel level: Int) -> String { "log/level-\(level)" }

    /// The listing of a level that begins after this name has the segments that reach beyond the sequence number.
    static func listingStart(after sequence: UInt64) -> String { padded(sequence, 20) + "~" }

    /// The name of a part that is not the final one. It depends on nothing that a later part decides.
    func nameOfEarlierPart(_ index: Int) -> String {
        let directory: String = level == nil ? padded(first / Self.sequencesPerDirectory, 12) : "parts"
        return "log/\(directory)/\(padded(first, 20)).\(upload).\(padded(index, 6)).zst"
    }

    /// The name of the final part, which makes the segment exist.
    var name: String {
        guard let level else { return nameOfEarlierPart(partCount - 1).dropLast(3) + "\(last).\(time.seconds).zst" }
        let words: [String] = [
            padded(last.sequence, 20), "\(last)", padded(first, 20), upload, "\(partCount)", "\(bytes)",
            "\(time.seconds)", "\(completeAt.seconds)", environment ?? "-", "zst",
        ]
        return Self.directory(ofLevel: level) + "/" + words.joined(separator: ".")
    }

    func name(ofPart index: Int) -> String { index == partCount - 1 ? name : nameOfEarlierPart(index) }
}

extension Segment {
    /// Returns nil for any name but that of a final part.
    init?(name: String, level: Int?) {
        let words: [String] = name.utf8.split(separator: UInt8(ascii: ".")).map { String(decoding: $0, as: UTF8.self) }
        func moment(_ index: Int) -> Moment? {
            Int(words[index]).flatMap { abs($0 >> 34) < 2 ? Moment(seconds: $0) : nil }
        }
        if level == nil {
            guard words.count == 6, let first = UInt64(words[0]), let part = UInt32(words[2]),
                let last = GTID(words[3]), let time = moment(4)
            else {
                return nil
            }
            self.init(level: nil, first: first, last: last, time: time, upload: words[1], partCount: Int(part) + 1)
        } else {
            guard words.count == 10, let last = GTID(words[1]), let first = UInt64(words[2]),
                let partCount = Int(words[4]), let bytes = Int(words[5]), let time = moment(6),
                let completeAt = moment(7)
            else { return nil }
            self.init(
                level: level,
                first: first,
                last: last,
                time: time,
                completeAt: completeAt,
                bytes: bytes,
                environment: words[8] == "-" ? nil : words[8],
                upload: words[3],
                partCount: partCount
            )
        }
        // A copy that a file manager has made has nearly the same name.
        guard first > 0, first <= last.sequence, (1...1_000_000).contains(partCount), (0..<1 << 50).contains(bytes),
            self.name.hasSuffix("/" + name)
        else { return nil }
    }
}

/// The statement that a history had nothing beyond a position by a time. It lets a restore reach a moment without
/// writes, and reveals the loss of the newest segments.
struct Mark: Sendable {
    private static let secondsMax: Int = 9_999_999_999

    let position: Position
    let time: Moment
    /// The newest mark sorts first, so one page of a listing finds it.
    let name: String

    init(position: Position, time: Moment) {
        self.position = position
        self.time = time
        let order: String = padded(.max - position.sequence, 20) + "." + padded(Self.secondsMax - time.seconds, 10)
        name = "\(order).\(position.gtid?.description ?? "-").\(time.seconds).\(makeUploadID()).zst"
    }

    init?(name: String) {
        let words: [Substring] = name.split(separator: ".")
        guard words.count == 6, words[5] == "zst", words[2] == "-" || GTID(words[2]) != nil,
            let seconds = Int(words[3]), (0...Self.secondsMax).contains(seconds)
        else { return nil }
        position = Position(GTID(words[2]))
        time = Moment(seconds: seconds)
        self.name = name
    }
}
