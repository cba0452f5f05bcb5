package import ClusterModel
package import Consensus
import DataDirectory
import Digests
import Glibc
import SystemIO

/// The highest position that the node has acknowledged, stored in a file next to the journal. It reveals a shortened
/// journal, even if a whole file is gone.
///
/// The file holds one fixed-length record in its first sector, overwritten in place after each journal sync and before
/// the acknowledgement is sent. The record is synced within a second. Until then only a power failure can bring back
/// the previous record.
///
/// Not thread-safe, except for `sync()`.
package final class JournalMark: @unchecked Sendable {
    package enum AcknowledgedLimit: Hashable, Sendable {
        case upTo(Position)
        /// The record is lost or damaged.
        case unknown

        /// The log end to use when voting.
        package var logEnd: LogEnd {
            switch self {
            case .upTo(let position): LogEnd(position)
            case .unknown: .unknown
            }
        }
    }

    /// The state of the record when the file was opened.
    package enum StateAtOpen: Equatable {
        /// No record existed and none was expected: the journal is new or from an earlier version.
        case none
        case valid
        case missing
        case damaged
    }

    static let recordBytes = 128

    package let path: String
    package let stateAtOpen: StateAtOpen
    package private(set) var acknowledgedLimit: AcknowledgedLimit
    private(set) var hasValidRecord: Bool
    /// Whether the machine rebooted after the record was written. The record may then be older than the last
    /// acknowledgement, never newer.
    let isFromEarlierBoot: Bool
    private let bootID: String
    private let descriptor: Int32

    /// - Parameter isExpected: whether the file must already exist.
    init(_ path: String, isExpected: Bool) throws(JournalProblem) {
        self.path = path
        let now = MachineBoot.id ?? "-"
        bootID = now
        descriptor = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw .system(path, SystemError("open")) }
        var bytes = [UInt8](repeating: 0, count: Self.recordBytes + 1)
        let count = pread(descriptor, &bytes, bytes.count, 0)
        guard count >= 0 else {
            let failure = SystemError("read")
            close(descriptor)
            throw .system(path, failure)
        }
        let record = Self.parse(bytes[..<count])
        isFromEarlierBoot = record.map { $0.start != "-" && now != "-" && $0.start != now } ?? false
        acknowledgedLimit = record?.promise ?? .unknown
        hasValidRecord = record != nil
        stateAtOpen = record != nil ? .valid : count > 0 ? .damaged : isExpected ? .missing : .none
    }

    deinit { close(descriptor) }

    // MARK: The record

    private static func parse(_ bytes: ArraySlice<UInt8>) -> (start: String, promise: AcknowledgedLimit)? {
        guard bytes.count == recordBytes, bytes.last == UInt8(ascii: "\n") else { return nil }
        let words = String(decoding: bytes.dropLast(), as: UTF8.self).split(
            separator: " ",
            omittingEmptySubsequences: true
        )
        guard words.count == 4, words[0] == "acknowledged", Array(formatRecord(words[1...2]).utf8) == Array(bytes)
        else { return nil }
        switch words[1] {
        case "?": return (String(words[2]), .unknown)
        case "-": return (String(words[2]), .upTo(.start))
        default: return GTID(words[1]).map { (String(words[2]), .upTo(Position($0))) }
        }
    }

    /// Formats the record: `acknowledged <position> <boot ID> <checksum>`, padded with spaces and ended by a newline.
    private static func formatRecord(_ words: ArraySlice<Substring>) -> String {
        let content = "acknowledged \(words[words.startIndex]) \(words[words.startIndex + 1])"
        let line = content + " " + ChecksummedText.checksum(content)
        return line + String(repeating: " ", count: max(0, recordBytes - 1 - line.utf8.count)) + "\n"
    }

    private func write(_ new: AcknowledgedLimit) throws(JournalProblem) {
        let word =
            switch new {
            case .upTo(let position): position.description
            case .unknown: "?"
            }
        try DiskFile.write(Array(Self.formatRecord([word[...], bootID[...]]).utf8), to: descriptor, at: 0, path)
        acknowledgedLimit = new
        hasValidRecord = true
    }

    // MARK: Updating

    /// Records that the journal is durable up to `position`. Call this before acknowledging the position. Never lowers
    /// the mark.
    package func raise(_ position: Position) throws(JournalProblem) {
        guard case .upTo(let old) = acknowledgedLimit, old != position, LogEnd(old) <= LogEnd(position) else { return }
        try write(.upTo(position))
    }

    /// Replaces the record unconditionally and durably.
    package func overwrite(_ new: AcknowledgedLimit) throws(JournalProblem) {
        try write(new)
        try sync()
    }

    /// Writes the first record, and makes it and the file's directory entry durable.
    package func writeFirstRecord(_ new: AcknowledgedLimit) throws(JournalProblem) {
        try overwrite(new)
        try DiskFile.syncDirectory(TextFile.parentDirectory(of: path))
    }

    /// May be called from another thread.
    package func sync() throws(JournalProblem) {
        guard fdatasync(descriptor) == 0 else { throw .system(path, SystemError("fdatasync")) }
    }
}
