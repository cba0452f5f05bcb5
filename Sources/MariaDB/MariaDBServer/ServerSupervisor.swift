import Glibc
import SystemIO

/// The supervision loop of one private server. It runs on the thread that spawns the server, because the server dies
/// with that thread.
struct ServerSupervisor {
    private(set) var options: PrivateServerOptions
    let stopRequest: StopRequest
    let stopMode: StopMode
    let onEvent: (ServerEvent) -> Void
    private var restartPolicy = RestartPolicy()

    /// How one run of the server ended.
    private enum RunEnd {
        case stopped
        case exited(how: String, lastLogLines: [String], healthyMs: UInt64)
    }

    init(options: PrivateServerOptions, stop: StopRequest, mode: StopMode, report: @escaping (ServerEvent) -> Void) {
        self.options = options
        self.stopRequest = stop
        self.stopMode = mode
        self.onEvent = report
    }

    /// Returns after a stop was requested, the server has exited and the last event has been reported.
    mutating func run() {
        do throws(MariaDBServerError) {
            try supervise()
        } catch {
            onEvent(.failed(error))
            while !stopRequest.wait(ms: 3_600_000) {}
        }
        onEvent(.stopped)
    }

    private mutating func supervise() throws(MariaDBServerError) {
        if stopRequest.descriptor < 0 { throw .system(trying: "create", path: "an event descriptor", code: EMFILE) }
        let paths = try ServerPaths(directory: options.dataDirectory)
        try paths.createDirectories()
        let lock = try DirectoryLock(paths)
        defer { withExtendedLifetime(lock) {} }
        for pid in try OrphanedServer.stopAll(paths, graceMs: options.stopTimeoutMs) {
            onEvent(.orphanStopped(pid: pid))
        }
        try SnapshotFiles(paths).recoverAfterCrash()
        while case .exited(let how, let lines, let healthyMs) = try runOnceToleratingErrors(paths) {
            guard case .restart(let inMs) = restartPolicy.decideAfterExit(healthyMs: healthyMs) else {
                throw .startFailed(how: how, lastLogLines: lines)
            }
            let isLast = stopMode.isRestartDisabled
            onEvent(
                .exited(
                    ServerExit(
                        explanation: how,
                        lastLogLines: lines,
                        restartInMs: isLast ? nil : inMs,
                        failuresInARow: restartPolicy.failuresInARow
                    )
                )
            )
            if isLast || stopRequest.wait(ms: inMs) { return }
        }
    }

    /// Once the server has been ready, a startup error may be transient (a full disk, a package upgrade), so it is
    /// treated like an exit.
    private mutating func runOnceToleratingErrors(_ paths: ServerPaths) throws(MariaDBServerError) -> RunEnd {
        do throws(MariaDBServerError) {
            return try runOnce(paths)
        } catch {
            guard restartPolicy.wasEverReady else { throw error }
            return .exited(how: "could not be started again: \(error)", lastLogLines: [], healthyMs: 0)
        }
    }

    private mutating func runOnce(_ paths: ServerPaths) throws(MariaDBServerError) -> RunEnd {
        let log = try ServerLog(path: paths.logFile)
        try System.removeTree(paths.temporaryDirectory)
        try System.makeDirectory(paths.temporaryDirectory)
        guard try initializeFilesIfMissing(paths, log) else { return .stopped }
        let record: SeriesRecord? = try prepareSeries(paths)
        var options: PrivateServerOptions = options
        options.operatorSettings = (record?.keptDefaults ?? []) + options.operatorSettings
        let arguments = try Arguments.forServer(options, paths)
        try System.writeOwnerOnlyFile(paths.accountScriptFile, AccountScript.text(for: options.accounts))
        if let encryption = options.tlsCredentials {
            try System.writeOwnerOnlyFile(paths.certificateFile, encryption.identity)
            try System.writeOwnerOnlyFile(paths.trustedCAsFile, encryption.authorities)
        }
        // The server has read these files by the time it accepts connections.
        let secrets = [paths.accountScriptFile, paths.certificateFile, paths.trustedCAsFile]
        // Also remove the socket of a killed server, which would make the server appear to be running.
        defer { for path in secrets + [paths.socket, paths.secretOptionsFile] { unlink(path) } }
        unlink(paths.socket)
        // Without it, a gateway only refuses readers by file and offset.
        let placeholder: BinlogPlaceholder? = try? BinlogPlaceholder(in: paths.dataDirectory)
        defer { placeholder?.remove() }
        let server: ServerProcess = try ServerProcess(
            MariaDBPrograms(server: options.program),
            arguments,
            secretsOf: options.operatorSettings,
            secretsFile: paths.secretOptionsFile,
            in: paths.dataDirectory,
            log: log
        )
        let child: ChildProcess = server.child
        onEvent(.starting(pid: child.pid))
        switch server.waitUntilReady(socket: paths.socket, stop: stopRequest, silenceMs: options.startTimeoutMs) {
        // SIGTERM during startup makes mariadbd hang permanently. No client has connected yet, so SIGKILL loses
        // nothing.
        case .stop:
            child.terminate(graceMs: 0)
            return .stopped
        case .timeout:
            child.terminate(graceMs: 0)
            return .exited(
                how: "did not accept connections in time and was stopped",
                lastLogLines: log.lastLines(),
                healthyMs: 0
            )
        case .exit:
            return .exited(how: "\(child.reap())", lastLogLines: log.lastLines(), healthyMs: 0)
        case .ready(let version):
            for path in secrets { unlink(path) }
            placeholder?.remove()
            do throws(MariaDBServerError) {
                if let line = log.initFileError() { throw .accountsRefused(line) }
                if let record, record.pendingUpgrade != nil { try upgrade(record, paths, log) }
            } catch {
                child.terminate(graceMs: options.stopTimeoutMs)
                guard stopRequest.isRequested else { throw error }
                return .stopped
            }
            return monitor(
                child,
                RunningServer(socket: paths.socket, pid: child.pid, version: version, files: record),
                log
            )
        }
    }

    /// Initializes the server's files if they are missing. Returns false if a stop was requested.
    private func initializeFilesIfMissing(_ paths: ServerPaths, _ log: ServerLog) throws(MariaDBServerError) -> Bool {
        let files = ServerFiles(paths: paths)
        try files.removeIncomplete()
        if files.isInitialized { return !stopRequest.isRequested }
        // Check for mariadbd first, because the installer would otherwise fail with its own error message.
        _ = try MariaDBPrograms(server: options.program).server()
        let installer = try MariaDBPrograms.installer(named: options.installProgram)
        onEvent(.creating)
        return try files.create(installer: installer, options.operatorSettings, log: log, stop: stopRequest)
    }

    /// An option that the new series refuses must stop the start while the former series can still use the files.
    private func prepareSeries(_ paths: ServerPaths) throws(MariaDBServerError) -> SeriesRecord? {
        guard let installed = MariaDBPrograms(server: options.program).series() else { return nil }
        onEvent(.seriesFound(installed))
        if let lastRun = try SeriesRecord.series(of: paths.dataDirectory), lastRun < installed {
            let errors: [String] = try OptionCheck.evaluate(options.operatorSettings, program: options.program).errors
            guard errors.isEmpty else {
                throw .startFailed(how: "refuses an option, so its files were not upgraded", lastLogLines: errors)
            }
        }
        return try SeriesRecord.prepare(paths.dataDirectory, for: installed)
    }

    private func upgrade(_ record: SeriesRecord, _ paths: ServerPaths, _ log: ServerLog) throws(MariaDBServerError) {
        guard let account = options.accounts.first else { return }
        onEvent(.upgrading)
        try SeriesUpgrade(
            programs: MariaDBPrograms(server: options.program),
            login: ServerLogin(.socket(paths.socket), user: account.name, password: account.password),
            datadir: paths.dataDirectory,
            work: paths.temporaryDirectory,
            logPath: paths.upgradeLogFile,
            stop: stopRequest
        ).run(record, serverLog: log)
    }

    private mutating func monitor(_ child: ChildProcess, _ server: RunningServer, _ log: ServerLog) -> RunEnd {
        restartPolicy.becameReady()
        // The rollback is done, so turn it off for restarts.
        // After a later crash, that recovery mode could find other transactions and refuse to start.
        options.rollsBackWaitingCommits = false
        onEvent(.ready(server))
        let since = MonotonicClock.nowMs()
        while true {
            switch child.wait(stop: stopRequest, untilMs: .max) {
            case .exit:
                let how = "\(child.reap())"
                return .exited(how: how, lastLogLines: log.lastLines(), healthyMs: MonotonicClock.nowMs() - since)
            case .stop:
                child.terminate(graceMs: stopMode.usesSIGKILL ? 0 : options.stopTimeoutMs)
                return .stopped
            case .readable, .timeout: continue
            }
        }
    }
}
