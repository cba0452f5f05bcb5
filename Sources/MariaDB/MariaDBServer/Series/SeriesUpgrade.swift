import EventLoop
import SystemIO

/// Does the work that a `SeriesRecord` has pending, on a server that has just started and has no clients yet. Nothing
/// is written to the binlog.
struct SeriesUpgrade {
    private static let timeoutMs: UInt64 = 7 * 86_400_000
    /// MariaDB 11.8.10 loses index entries when it merges a change buffer that is not empty, and reports no error.
    private static let emptyChangeBufferMessage: String = "Upgraded the change buffer: 0 tablespaces, 0 pages"
    /// An operator's defaults for applications would stop the programs.
    private static let neutralValues: KeyValuePairs<String, Int> = [
        "max_statement_time": 0, "autocommit": 1, "sql_safe_updates": 0, "sql_big_selects": 1,
    ]

    let programs: MariaDBPrograms
    let login: ServerLogin
    let datadir: String
    /// A private directory.
    let work: String
    /// It receives the programs' output.
    let logPath: String
    var stop: StopRequest?

    private var loginPath: String { work + "/upgrade.cnf" }

    /// It throws if a stop is requested. The next start then repeats the work.
    ///
    /// - Parameter serverLog: the log of the server's present run.
    func run(_ pending: SeriesRecord, serverLog: ServerLog) throws(MariaDBServerError) {
        var record: SeriesRecord = pending
        try System.writeOwnerOnlyFile(loginPath, try login.optionFileText())
        defer { FileIO.removeIfPresent(loginPath) }
        if record.pendingUpgrade == .allTables, serverLog.contains(Self.emptyChangeBufferMessage) {
            record.pendingUpgrade = .systemTables
            try record.store(in: datadir)
        }
        let query: String = Self.neutralValues.map { "'\($0.key)=', @@GLOBAL.\($0.key) + 0" }.joined(
            separator: ", ', ', "
        )
        let neutral: String = Self.neutralValues.map { "\($0)=\($1)" }.joined(separator: ", ")
        let former: [String] = try run(
            programs.client(),
            ["-Ne", "SELECT CONCAT('SET GLOBAL ', \(query)); SET GLOBAL \(neutral)"]
        )
        .firstLinesUnredacted().filter { $0.hasPrefix("SET GLOBAL ") }
        if record.pendingUpgrade == .allTables { try rebuildTables() }
        // mariadb-upgrade ends with FLUSH PRIVILEGES, after which a server without grant tables refuses this login.
        try run(programs.upgrade(), ["--force", "--skip-write-binlog", "--tmpdir=\(work)"])
        if !login.password.isEmpty { try run(programs.client(), ["-e", former.joined()]) }
        record.pendingUpgrade = nil
        try System.syncFileSystem(of: datadir)
        try record.store(in: datadir)
    }

    /// The rows of a table are intact, so a rebuild restores its indexes.
    private func rebuildTables() throws(MariaDBServerError) {
        let program: String = try programs.check()
        let log: ServerLog = try run(program, ["--all-databases", "--optimize", "--skip-write-binlog"])
        guard log.contains("Operation failed") else { return }
        throw .upgradeFailed(
            program: program,
            how: "could not rebuild a table",
            log: logPath,
            lastLogLines: log.lastLines()
        )
    }

    @discardableResult private func run(_ program: String, _ arguments: [String]) throws(MariaDBServerError)
        -> ServerLog
    {
        let log: ServerLog = try ServerLog(path: logPath)
        let child: ChildProcess = try System.start(
            ProcessCommand(program, ["--defaults-file=\(loginPath)"] + arguments, in: work),
            log: log
        )
        let exit: ProcessExit? = child.finish(stop: stop, untilMs: MonotonicClock.nowMs() + Self.timeoutMs)
        guard exit?.isSuccess != true else { return log }
        throw .upgradeFailed(
            program: program,
            how: exit.map { "\($0)" } ?? "was stopped",
            log: logPath,
            lastLogLines: log.lastLines()
        )
    }
}
