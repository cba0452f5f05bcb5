import BinlogFormat
package import ClusterModel
import Consensus

/// Builds a journal from a former master's binlog, starting at its crash recovery checkpoint.
///
/// The database must be down. Transactions before the checkpoint are in its tables, and recovery will commit or roll back each later one.
/// The journal holds the later ones, so it can be truncated and applied like any slave's. An interrupted import is repeated from the start.
package struct BinlogImport {
    package struct Outcome: Equatable, Sendable {
        /// The position before the first transaction.
        package let start: Position
        package let end: Position
        package let transactions: Int
        package let bytes: Int
    }

    private static let chunkBytes = 1 << 20

    private let files: JournalFiles
    private var last: Position
    private var transactions = 0
    private var bytes = 0
    private var groups = GroupTracker()
    /// The bytes not yet written. All belong to one writer, except for the open transaction.
    private var gathered: [UInt8] = []
    private var wholeBytes = 0
    private var through: GTID?
    private var openBytes = 0

    /// - Parameter mayHaveHoles: Whether the machine went down after the binlog was written, so that unsynced blocks may be missing.
    package static func run(from directory: String, into files: JournalFiles, mayHaveHoles: Bool = false) throws(JournalProblem) -> Outcome {
        let binlog = try BinlogFiles(directory, mayHaveHoles: mayHaveHoles)
        let paths = try binlog.sinceCheckpoint()
        guard let oldest = paths.first else { throw .noBinlog(directory: directory) }
        let history = try BinlogFiles.historyBefore(oldest)
        try files.startOver(after: history.end, history: history)
        var copy = BinlogImport(files, after: history.end)
        for path in paths { try copy.add(path, of: binlog, isNewest: path == paths.last) }
        if let problem = files.makeDurable() { throw problem }
        return Outcome(start: history.end, end: copy.last, transactions: copy.transactions, bytes: copy.bytes)
    }

    private init(_ files: JournalFiles, after position: Position) {
        self.files = files
        last = position
    }

    private mutating func add(_ path: String, of binlog: BinlogFiles, isNewest: Bool) throws(JournalProblem) {
        var copy = self
        defer { self = copy }
        try binlog.forEachEvent(of: path, isNewest: isNewest) { event throws(JournalProblem) in try copy.add(event, of: path) }
        // The server may have crashed in the middle of a transaction.
        try copy.dropOpenGroup()
        try copy.flush()
    }

    private mutating func add(_ event: BinlogFileReader.Event, of path: String) throws(JournalProblem) {
        switch try step(event) {
        case .formatDescription:
            try flush()
            try perform(.format(try event.format()))
        case .groupBegan(let gtid):
            guard gtid.domain == 0 else { throw .otherDomain(file: path, gtid) }
            guard gtid.sequence > last.sequence else { throw .goesBackwards(file: path, gtid, after: last) }
            guard last.isFollowed(by: gtid) else { throw event.damaged(.gap(gtid, after: last)) }
            if let through, through.server != gtid.server { try flush() }
            try gather(event.bytes)
        case .groupContinued:
            try gather(event.bytes)
        case .groupEnded(let gtid):
            try gather(event.bytes)
            through = gtid
            wholeBytes = gathered.count
            last = Position(gtid)
            transactions += 1
            bytes += openBytes
            openBytes = 0
        case .ignored: break
        }
    }

    /// If the event interrupts a transaction, drops that transaction and classifies the event again.
    private mutating func step(_ event: BinlogFileReader.Event) throws(JournalProblem) -> EventStep {
        do throws(JournalProblem) {
            return try event.step(&groups)
        } catch {
            guard case .damaged(_, let fault) = error, case .groupInterrupted = fault.error else { throw error }
            try dropOpenGroup()
            return try event.step(&groups)
        }
    }

    /// Buffers the event in pieces, because it may be too large to hold in memory twice.
    private mutating func gather(_ event: ArraySlice<UInt8>) throws(JournalProblem) {
        openBytes += event.count
        var rest = event
        while !rest.isEmpty {
            if gathered.count >= Self.chunkBytes { try flush() }
            let piece = rest.prefix(Self.chunkBytes - gathered.count)
            gathered += piece
            rest = rest.dropFirst(piece.count)
        }
    }

    private mutating func flush() throws(JournalProblem) {
        guard !gathered.isEmpty else { return }
        try perform(.append(gathered, through: through, wholeBytes: wholeBytes))
        gathered.removeAll(keepingCapacity: true)
        wholeBytes = 0
        through = nil
    }

    private mutating func dropOpenGroup() throws(JournalProblem) {
        groups.reset()
        guard openBytes > 0 else { return }
        openBytes = 0
        gathered.removeLast(gathered.count - wholeBytes)
        try flush()
        try perform(.dropOpenGroup)
    }

    private func perform(_ command: JournalCommand) throws(JournalProblem) {
        if let problem = files.write([command], failures: files.failures) { throw problem }
    }
}
