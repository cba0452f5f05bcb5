import ClusterModel
import Glibc
package import SystemIO

/// Turns a stream of `mariadb-backup` into files on which a server can start. Snapshots and restores both use it.
///
/// Call `write` for each piece, then `finishStream` and `prepare`, from one thread at a time. Each returns false if a
/// stop was requested. The programs end with this object, and with the thread that created it.
package final class BackupUnpacker: @unchecked Sendable {
    private static let pipeCapacityBytes: Int32 = 1 << 20
    private static let timeoutMs: UInt64 = 86_400_000
    /// These files describe the server that was copied: its logs, positions and identity, and the backup's metadata.
    private static let sourceServerFilePrefixes: [String] = [
        "binlog.", "relay", "master", "multi-master", "xtrabackup_", "mariadb_backup_", "backup-my.cnf", "auto.cnf",
        "ddbnode.", "tc.log", "mariadb.pid",
    ]

    private let directory: String
    private let logPath: String
    private let backupProgram: String
    private let programs: MariaDBPrograms
    private let stop: StopRequest
    private let log: ServerLog
    private let stream: PipeEnd
    private let extractor: ChildProcess
    /// Base backups of release 0.2.0 have not been filtered.
    private var filter: HiddenDirectoryFilter = HiddenDirectoryFilter()
    /// The options of the encryption plugin, which `prepare` has found in the backup.
    package private(set) var storedOptions: [String: String] = [:]

    /// Fails at once if either program is missing.
    ///
    /// - Parameter directory: the absolute path of an empty directory.
    package init(
        into directory: String,
        _ programs: MariaDBPrograms,
        logPath: String,
        stop: StopRequest = StopRequest()
    ) throws(MariaDBServerError) {
        let command: ProcessCommand = ProcessCommand(try programs.mbstream(), ["-x", "-C", directory], in: directory)
        self.directory = directory
        self.logPath = logPath
        self.programs = programs
        self.stop = stop
        backupProgram = try programs.backup()
        log = try ServerLog(replacing: logPath)
        let pipe: PipeEnd.Pair = try System.makePipe(bytes: Self.pipeCapacityBytes)
        extractor = try System.start(command, input: pipe.reading.descriptor, log: log)
        pipe.reading.close()
        stream = pipe.writing
        stream.makeNonBlocking()
    }

    @discardableResult package func write(_ piece: [UInt8]) throws(MariaDBServerError) -> Bool {
        try send(piece.withUnsafeBytes { filter.filter($0) })
    }

    private func send(_ piece: [UInt8]) throws(MariaDBServerError) -> Bool {
        var written: Int = 0
        while written < piece.count {
            let result: Result<PipeEnd.TransferResult, SystemError> = piece[written...].withUnsafeBytes { rest in
                Result { () throws(SystemError) in try stream.write(rest, stop: stop) }
            }
            switch result {
            case .success(.transferred(let count)): written += count
            case .success(.stopRequested): return false
            case .success(.otherEndClosed): throw extractionFailed(extractor.reap())
            case .failure(let error): throw .system(trying: "write to", path: "a pipe", code: error.code)
            }
        }
        return true
    }

    @discardableResult package func finishStream() throws(MariaDBServerError) -> Bool {
        guard try send(filter.remainder) else { return false }
        stream.close()
        guard let exit = try finish(extractor) else { return false }
        guard exit.isSuccess else { throw extractionFailed(exit) }
        return true
    }

    /// Quotes the encryption plugin's values in the backup's option file. mariadb-backup writes them bare, and then
    /// takes `#` in a password for a comment.
    private func quoteStoredOptions() throws(MariaDBServerError) {
        let path: String = directory + "/backup-my.cnf"
        guard let bytes = try? FileIO.readAll(path, bytesMax: 1 << 20) else { return }
        var text: String = ""
        for line in String(decoding: bytes, as: UTF8.self).split(separator: "\n") {
            guard let (_, name, value) = line.wholeMatch(of: /(\w+)=(.+)/)?.output,
                name.hasPrefix("file_key_management") || isSecretOption(String(name), value: String(value))
            else {
                text += line + "\n"
                continue
            }
            storedOptions[String(name)] = String(value)
            text += "\(name)=\(Quoting.stringLiteral(String(value), in: "\""))\n"
        }
        try System.writeOwnerOnlyFile(path, text)
    }

    /// Returns the series of the server that was copied.
    private static func series(inInfo info: [UInt8]) -> ServerSeries? {
        String(decoding: info, as: UTF8.self).matches(of: /\nserver_version = (\d+\.\d+)/).last.flatMap {
            ServerSeries(version: $0.1)
        }
    }

    /// Runs crash recovery on the files. It throws if they are of a newer series than the installed one.
    @discardableResult package func prepare() throws(MariaDBServerError) -> Bool {
        let log: ServerLog = try ServerLog(replacing: logPath)
        let info: [UInt8] =
            ["mariadb_backup_info", "xtrabackup_info"].compactMap {
                System.read(directory + "/" + $0, bytesMax: 1 << 20)
            }.first ?? []
        if let installed = programs.series() {
            try SeriesRecord.prepare(directory, for: installed, lastRun: Self.series(inInfo: info))
        }
        try quoteStoredOptions()
        // The backup's own option file specifies the page size and the layout of the system tablespace.
        let arguments: [String] = [
            "--defaults-file=\(directory)/backup-my.cnf", "--prepare", "--target-dir=\(directory)",
            "--tmpdir=\(directory)",
        ]
        let child: ChildProcess = try System.start(ProcessCommand(backupProgram, arguments, in: directory), log: log)
        guard let exit = try finish(child) else { return false }
        try SnapshotLog.verifyCompleted(log, program: "mariadb-backup --prepare", exit: exit)
        return true
    }

    package static func removeSourceServerFiles(in directory: String) throws(MariaDBServerError) {
        for name in System.entries(of: directory) where sourceServerFilePrefixes.contains(where: name.hasPrefix) {
            // A directory is a user's database, whatever its name.
            if !FileTree.isDirectory(directory + "/" + name) { try System.removeTree(directory + "/" + name) }
        }
    }

    private func finish(_ child: ChildProcess) throws(MariaDBServerError) -> ProcessExit? {
        if let exit = child.finish(stop: stop, untilMs: MonotonicClock.nowMs() + Self.timeoutMs) { return exit }
        guard stop.isRequested else { throw .system(trying: "unpack the backup in", path: directory, code: ETIMEDOUT) }
        return nil
    }

    private func extractionFailed(_ exit: ProcessExit) -> MariaDBServerError {
        .snapshotFailed(program: "mbstream", how: "\(exit)", lastLogLines: log.lastLines())
    }
}
