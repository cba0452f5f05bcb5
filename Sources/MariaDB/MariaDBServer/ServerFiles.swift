import Glibc
import SystemIO

/// Initializes the database's files atomically.
struct ServerFiles {
    /// Enough for the initial files, the first start's redo log and some headroom.
    private static let spaceNeededMiB: UInt64 = 256
    private static let createTimeoutMs: UInt64 = 300_000

    let paths: ServerPaths

    var isInitialized: Bool { System.exists(paths.dataDirectory) }

    /// Removes the remains of an interrupted initialization.
    func removeIncomplete() throws(MariaDBServerError) {
        try System.removeTree(paths.initializationDirectory)
    }

    /// Runs the installer in a temporary directory, then syncs the directory and renames it. Returns false if a stop
    /// was requested.
    func create(installer: String, _ settings: [ServerSetting], log: ServerLog, stop: StopRequest)
        throws(MariaDBServerError) -> Bool
    {
        try checkSpace()
        try System.makeDirectory(paths.initializationDirectory)
        let child = try System.start(
            ProcessCommand(installer, Arguments.forInstaller(settings), in: paths.initializationDirectory),
            log: log
        )
        switch child.wait(stop: stop, untilMs: MonotonicClock.nowMs() + Self.createTimeoutMs) {
        case .exit: break
        case .stop:
            child.terminate(graceMs: 0)
            try removeIncomplete()
            return false
        case .timeout, .readable:
            child.terminate(graceMs: 0)
            throw .creationFailed(
                how: "took longer than \(Self.createTimeoutMs / 1000) s",
                lastLogLines: log.lastLines()
            )
        }
        let exit: ProcessExit = child.reap()
        guard exit.isSuccess else {
            // The installer prints a page of advice after the error, so the last lines do not show the cause.
            let errors = log.errorLines()
            throw .creationFailed(how: "\(exit)", lastLogLines: errors.isEmpty ? log.lastLines() : errors)
        }
        try System.syncFileSystem(of: paths.initializationDirectory)
        try System.call("rename", paths.initializationDirectory) {
            rename(paths.initializationDirectory, paths.dataDirectory)
        }
        try System.syncFileSystem(of: paths.nodeDirectory)
        return true
    }

    private func checkSpace() throws(MariaDBServerError) {
        var status = statvfs()
        try System.call("read the free space of", paths.nodeDirectory) { statvfs(paths.nodeDirectory, &status) }
        let freeMiB = (UInt64(status.f_bavail) * UInt64(status.f_frsize)) >> 20
        if freeMiB < Self.spaceNeededMiB {
            throw .noSpace(path: paths.nodeDirectory, freeMiB: freeMiB, neededMiB: Self.spaceNeededMiB)
        }
    }
}
