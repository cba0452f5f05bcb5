package import BinlogFormat
import ClusterModel
package import Consensus
import DataDirectory
import Glibc
package import Replication
import SystemIO

/// A problem found when the journal's files were opened, and how it was handled.
package struct JournalFinding: Equatable, Sendable, CustomStringConvertible {
    package enum Kind: Equatable, Sendable {
        /// A crash left a torn tail in the newest file, which was truncated.
        case tornEnd
        /// The journal now ends before the damage. The damaged file and all later ones are preserved in the given
        /// directory.
        case damage(keptIn: String)
        /// An empty journal's start position is lost and must be taken from the database.
        case startLost
        /// The acknowledged position is lost.
        case markLost
    }

    package let kind: Kind
    package let file: String
    /// The byte offset in the file.
    package let offset: Int
    /// The bytes removed from the journal, across all files.
    package let removedBytes: Int
    package let reason: String

    package var description: String { "\(file) at byte \(offset): \(reason)" }
}

/// Scans and repairs a journal's files. A torn tail is truncated. Everything after damage is moved aside, so that the
/// node can fetch it again from another node. `JournalMark` shows whether acknowledged data is missing afterwards.
package struct JournalRecovery {
    /// Only the most recent directories of damaged files are kept.
    static let damagedDirectoriesMax = 3

    package let directory: String
    package let ackMark: JournalMark
    package private(set) var segments: [JournalSegment] = []
    package private(set) var format: FormatDescription?
    package private(set) var history = LogHistory(isComplete: true)
    package private(set) var findings: [JournalFinding] = []

    init(_ directory: String, _ mark: JournalMark) {
        self.directory = directory
        self.ackMark = mark
        switch mark.stateAtOpen {
        case .none, .valid: break
        case .missing: recordLostMark("it is gone")
        case .damaged: recordLostMark("it is damaged")
        }
    }

    private mutating func recordLostMark(_ why: String) {
        findings.append(JournalFinding(kind: .markLost, file: ackMark.path, offset: 0, removedBytes: 0, reason: why))
    }

    /// Whether the files indicate that acknowledged data was lost.
    var hasDamage: Bool {
        findings.contains {
            switch $0.kind {
            case .damage, .startLost: true
            case .tornEnd, .markLost: false
            }
        }
    }

    /// Returns the history that precedes a journal without segments, or nil if none is stored.
    mutating func readStartHistory() throws(JournalProblem) -> LogHistory? {
        do throws(JournalProblem) { return try JournalStart.read(directory) } catch {
            guard case .badStartFile(let file, let why) = error else { throw error }
            findings.append(JournalFinding(kind: .startLost, file: file, offset: 0, removedBytes: 0, reason: why))
            JournalStart.removeFile(directory)
            return nil
        }
    }

    package mutating func scanAndRepair() throws(JournalProblem) {
        let numbers = try DiskFile.names(in: directory).compactMap {
            $0.hasPrefix("journal.") ? UInt32($0.dropFirst(8)) : nil
        }.sorted()
        for (place, number) in numbers.enumerated() {
            guard try scanSegment(number, behind: numbers[(place + 1)...]) else { return }
        }
    }

    /// Scans one segment. Returns false if the journal ends here and later files must not be read.
    private mutating func scanSegment(_ number: UInt32, behind: ArraySlice<UInt32>) throws(JournalProblem) -> Bool {
        let scanned = try ScannedSegment(directory, number)
        if let previous = segments.last {
            guard previous.number + 1 == number else {
                return try quarantineDamage(
                    scanned,
                    keeping: false,
                    at: 0,
                    "the file before it is missing: journal files are numbered without gaps",
                    behind
                )
            }
            guard !scanned.hasValidHeader || scanned.segment.startsAfter == previous.lastPosition else {
                let why =
                    """
                    it starts after \(scanned.segment.startsAfter), and the file before it ends with \
                    \(previous.lastPosition)
                    """
                return try quarantineDamage(scanned, keeping: false, at: 0, why, behind)
            }
        }
        switch scanned.end {
        case .clean where scanned.hasValidHeader && (behind.isEmpty || scanned.segment.sizeBytes == scanned.fileBytes):
            break
        case .clean where !behind.isEmpty:
            return try quarantineDamage(
                scanned,
                keeping: scanned.hasValidHeader,
                at: scanned.segment.sizeBytes,
                "it ends in zeros",
                behind
            )
        case .clean: return try removeHeaderlessFile(scanned, at: scanned.segment.sizeBytes, "its header is incomplete")
        case .torn(let at, let why) where !behind.isEmpty:
            return try quarantineDamage(scanned, keeping: scanned.hasValidHeader, at: at, why, behind)
        case .torn(let at, let why) where !scanned.hasValidHeader: return try removeHeaderlessFile(scanned, at: at, why)
        case .torn(let at, let why): recordTornTail(scanned, at: at, why)
        case .damaged(let at, let why) where behind.isEmpty && scanned.hasValidHeader && isPowerFailureDamage(scanned):
            recordTornTail(scanned, at: at, why)
        case .damaged(let at, let why):
            return try quarantineDamage(scanned, keeping: scanned.hasValidHeader, at: at, why, behind)
        }
        addSegment(scanned)
        return true
    }

    private mutating func addSegment(_ scanned: ScannedSegment) {
        let found = scanned.summary
        // Files written by earlier releases may list too few writers in their header, so use the header only if it
        // lists more than are known.
        let head = LogHistory(state: found.initialGTIDState ?? [])
        if segments.isEmpty || head.runs.count > history.runs.count { history = head }
        for gtid in found.lastGTIDPerServerRun where gtid.domain == 0 && gtid.sequence > history.end.sequence {
            history.append(gtid)
        }
        segments.append(scanned.segment)
        format = found.formatDescription
    }

    /// Whether a power failure explains the damage: it can leave a block unwritten before later ones, but never loses
    /// acknowledged data.
    private func isPowerFailureDamage(_ scanned: ScannedSegment) -> Bool {
        ackMark.isFromEarlierBoot && LogEnd(scanned.segment.lastPosition) >= ackMark.acknowledgedLimit.logEnd
    }

    private mutating func recordTornTail(_ scanned: ScannedSegment, at offset: Int, _ why: String) {
        let bytes = scanned.fileBytes - scanned.segment.sizeBytes
        findings.append(
            JournalFinding(kind: .tornEnd, file: scanned.path, offset: offset, removedBytes: bytes, reason: why)
        )
    }

    /// Removes a newest file whose header never reached the disk before a crash. Nothing in it was acknowledged.
    private mutating func removeHeaderlessFile(_ scanned: ScannedSegment, at offset: Int, _ why: String)
        throws(JournalProblem) -> Bool
    {
        guard unlink(scanned.path) == 0 else { throw .system(scanned.path, SystemError("unlink")) }
        recordTornTail(scanned, at: offset, why)
        return false
    }

    // MARK: Damage

    /// Moves the damaged file and all later ones aside, newest first, so that recovery finds the damage again if it
    /// crashes midway. If `keeping` is true, the valid part before the damage stays in the journal.
    private mutating func quarantineDamage(
        _ scanned: ScannedSegment,
        keeping: Bool,
        at offset: Int,
        _ why: String,
        _ behind: ArraySlice<UInt32>
    ) throws(JournalProblem) -> Bool {
        // Mark the acknowledged position as unknown, so that the remainder is not mistaken for the whole log.
        if !ackMark.hasValidRecord { try ackMark.writeFirstRecord(.unknown) }
        let folder = try makeQuarantineDirectory()
        var bytes = scanned.fileBytes - (keeping ? scanned.segment.sizeBytes : 0)
        for number in behind.reversed() {
            let path = JournalFiles.path(
                directory,
                JournalSegment(number: number, after: .start, last: .start, bytes: 0)
            )
            var status = stat()
            if stat(path, &status) == 0 { bytes += Int(status.st_size) }
            try move(path, to: folder)
        }
        if keeping { try copy(scanned, to: folder) } else { try move(scanned.path, to: folder) }
        try DiskFile.syncDirectory(folder)
        try DiskFile.syncDirectory(directory)
        if keeping { addSegment(scanned) }
        findings.append(
            JournalFinding(
                kind: .damage(keptIn: folder),
                file: scanned.path,
                offset: offset,
                removedBytes: bytes,
                reason: why
            )
        )
        return false
    }

    private var quarantineDirectory: String { TextFile.parentDirectory(of: directory) + "/cut-off" }

    private func makeQuarantineDirectory() throws(JournalProblem) -> String {
        let kept = quarantineDirectory
        guard mkdir(kept, 0o700) == 0 || errno == EEXIST else { throw .system(kept, SystemError("mkdir")) }
        let earlier = try DiskFile.names(in: kept).compactMap { $0.hasPrefix("damaged-") ? Int($0.dropFirst(8)) : nil }
            .sorted()
        for number in earlier.dropLast(Self.damagedDirectoriesMax - 1) {
            try removeDirectory("\(kept)/damaged-\(number)")
        }
        let folder = "\(kept)/damaged-\((earlier.last ?? 0) + 1)"
        guard mkdir(folder, 0o700) == 0 else { throw .system(folder, SystemError("mkdir")) }
        try DiskFile.syncDirectory(kept)
        return folder
    }

    private func removeDirectory(_ folder: String) throws(JournalProblem) {
        for name in try DiskFile.names(in: folder) { unlink("\(folder)/\(name)") }
        guard rmdir(folder) == 0 else { throw .system(folder, SystemError("rmdir")) }
    }

    private func move(_ path: String, to folder: String) throws(JournalProblem) {
        let new = folder + path[(path.lastIndex(of: "/") ?? path.startIndex)...]
        guard rename(path, new) == 0 else { throw .system(new, SystemError("rename")) }
    }

    private func copy(_ scanned: ScannedSegment, to folder: String) throws(JournalProblem) {
        let new = folder + scanned.path[(scanned.path.lastIndex(of: "/") ?? scanned.path.startIndex)...]
        let from = open(scanned.path, O_RDONLY | O_CLOEXEC)
        let to = open(new, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        defer {
            if from >= 0 { close(from) }
            if to >= 0 { close(to) }
        }
        guard from >= 0, to >= 0 else { throw .system(new, SystemError("open")) }
        var done = 0
        var chunk = [UInt8](repeating: 0, count: 1 << 20)
        while done < scanned.fileBytes {
            let count = read(from, &chunk, chunk.count)
            guard count > 0 else { throw .system(scanned.path, SystemError("read", count == 0 ? EIO : errno)) }
            try DiskFile.write(Array(chunk[..<count]), to: to, at: done, new)
            done += count
        }
        guard fsync(to) == 0 else { throw .system(new, SystemError("fsync")) }
    }
}
