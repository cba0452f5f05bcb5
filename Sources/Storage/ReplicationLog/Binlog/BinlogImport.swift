import BinlogFormat
package import ClusterModel
import Consensus

/// Builds a journal from a former master's binlog, starting at its crash recovery checkpoint.
///
/// The database must be down. Transactions before the checkpoint are in its tables, and recovery will commit or roll
/// back each later one. The journal holds the later ones, so it can be truncated and applied like any slave's. An
/// interrupted import is repeated from the start.
package struct BinlogImport {
    package struct Outcome: Equatable, Sendable {
        /// The position before the first transaction.
        package let start: Position
        package let end: Position
        package let transactionCount: Int
        package let eventBytes: Int
    }

    private static let chunkBytes = 1 << 20

    private let journalFiles: JournalFiles
    private var lastTransaction: Position
    private var transactionCount = 0
    private var importedBytes = 0
    private var groupTracker = GroupTracker()
    /// The bytes not yet written. All belong to one writer, except for the open transaction.
    private var writeBuffer: [UInt8] = []
    private var completeBytesInBuffer = 0
    private var lastBufferedGTID: GTID?
    private var openTransactionBytes = 0

    /// - Parameter mayHaveHoles: Whether the machine went down after the binlog was written, so that unsynced blocks
    ///   may be missing.
    package static func run(from directory: String, into files: JournalFiles, mayHaveHoles: Bool = false)
        throws(JournalProblem) -> Outcome
    {
        let binlog = try BinlogFiles(directory, mayHaveHoles: mayHaveHoles)
        let paths = try binlog.pathsSinceCheckpoint()
        guard let oldest = paths.first else { throw .noBinlog(directory: directory) }
        let history = try BinlogFiles.historyBefore(oldest)
        try files.startOver(after: history.end, history: history)
        var copy = BinlogImport(files, after: history.end)
        for path in paths { try copy.add(path, of: binlog, isNewest: path == paths.last) }
        if let problem = files.makeDurable() { throw problem }
        return Outcome(
            start: history.end,
            end: copy.lastTransaction,
            transactionCount: copy.transactionCount,
            eventBytes: copy.importedBytes
        )
    }

    private init(_ files: JournalFiles, after position: Position) {
        self.journalFiles = files
        lastTransaction = position
    }

    private mutating func add(_ path: String, of binlog: BinlogFiles, isNewest: Bool) throws(JournalProblem) {
        var copy = self
        defer { self = copy }
        try binlog.forEachEvent(of: path, isNewest: isNewest) { event throws(JournalProblem) in
            try copy.add(event, of: path)
        }
        // The server may have crashed in the middle of a transaction.
        try copy.dropOpenGroup()
        try copy.flush()
    }

    private mutating func add(_ event: BinlogFileReader.Event, of path: String) throws(JournalProblem) {
        switch try classifyEvent(event) {
        case .formatDescription:
            try flush()
            try perform(.format(try event.parseFormatDescription()))
        case .groupBegan(let gtid):
            guard gtid.domain == 0 else { throw .otherDomain(file: path, gtid) }
            guard gtid.sequence > lastTransaction.sequence else {
                throw .goesBackwards(file: path, gtid, after: lastTransaction)
            }
            guard lastTransaction.isFollowed(by: gtid) else {
                throw event.damageError(.gap(gtid, after: lastTransaction))
            }
            if let lastBufferedGTID, lastBufferedGTID.serverID != gtid.serverID { try flush() }
            try bufferEvent(event.bytes)
        case .groupContinued:
            try bufferEvent(event.bytes)
        case .groupEnded(let gtid):
            try bufferEvent(event.bytes)
            lastBufferedGTID = gtid
            completeBytesInBuffer = writeBuffer.count
            lastTransaction = Position(gtid)
            transactionCount += 1
            importedBytes += openTransactionBytes
            openTransactionBytes = 0
        case .ignored: break
        }
    }

    /// If the event interrupts a transaction, drops that transaction and classifies the event again.
    private mutating func classifyEvent(_ event: BinlogFileReader.Event) throws(JournalProblem) -> EventStep {
        do throws(JournalProblem) {
            return try event.classify(&groupTracker)
        } catch {
            guard case .damaged(_, let fault) = error, case .groupInterrupted = fault.error else { throw error }
            try dropOpenGroup()
            return try event.classify(&groupTracker)
        }
    }

    /// Buffers the event in pieces, because it may be too large to hold in memory twice.
    private mutating func bufferEvent(_ event: ArraySlice<UInt8>) throws(JournalProblem) {
        openTransactionBytes += event.count
        var rest = event
        while !rest.isEmpty {
            if writeBuffer.count >= Self.chunkBytes { try flush() }
            let piece = rest.prefix(Self.chunkBytes - writeBuffer.count)
            writeBuffer += piece
            rest = rest.dropFirst(piece.count)
        }
    }

    private mutating func flush() throws(JournalProblem) {
        guard !writeBuffer.isEmpty else { return }
        try perform(.append(writeBuffer, through: lastBufferedGTID, wholeBytes: completeBytesInBuffer))
        writeBuffer.removeAll(keepingCapacity: true)
        completeBytesInBuffer = 0
        lastBufferedGTID = nil
    }

    private mutating func dropOpenGroup() throws(JournalProblem) {
        groupTracker.reset()
        guard openTransactionBytes > 0 else { return }
        openTransactionBytes = 0
        writeBuffer.removeLast(writeBuffer.count - completeBytesInBuffer)
        try flush()
        try perform(.dropOpenGroup)
    }

    private func perform(_ command: JournalCommand) throws(JournalProblem) {
        if let problem = journalFiles.write([command], failures: journalFiles.failureCount) { throw problem }
    }
}
