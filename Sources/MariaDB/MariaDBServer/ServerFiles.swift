import Glibc

/// Initializes the database's files atomically.
struct ServerFiles {
    /// Enough for the initial files, the first start's redo log and some headroom.
    private static let spaceNeededMiB: UInt64 = 256
    private static let createTimeoutMs: UInt64 = 300_000

    let paths: ServerPaths

    var exist: Bool { System.exists(paths.data) }

    /// Removes the remains of an interrupted initialization.
    func removeIncomplete() throws(MariaDBServerError) {
        try System.removeTree(paths.creating)
    }

    /// Runs the installer in a temporary directory, then syncs the directory and renames it. Returns false if a stop was requested.
    func create(installer: String, _ settings: [ServerSetting], log: ServerLog, stop: StopRequest) throws(MariaDBServerError) -> Bool {
        try checkSpace()
        try System.makeDirectory(paths.creating)
        let child = try ChildProcess(installer, Arguments.installer(settings), in: paths.creating, log: log)
        switch child.wait(stop: stop, untilMs: System.monotonicMs() + Self.createTimeoutMs) {
        case .exit: break
        case .stop:
            child.end(graceMs: 0)
            try removeIncomplete()
            return false
        case .timeout, .readable:
            child.end(graceMs: 0)
            throw .creationFailed(how: "took longer than \(Self.createTimeoutMs / 1000) s", lastLogLines: log.lastLines())
        }
        let how = child.reap()
        guard how == ChildProcess.success else {
            // The installer prints a page of advice after the error, so the last lines do not show the cause.
            let errors = log.errorLines()
            throw .creationFailed(how: how, lastLogLines: errors.isEmpty ? log.lastLines() : errors)
        }
        try System.syncFileSystem(of: paths.creating)
        try System.call("rename", paths.creating) { rename(paths.creating, paths.data) }
        try System.syncFileSystem(of: paths.directory)
        return true
    }

    private func checkSpace() throws(MariaDBServerError) {
        var status = statvfs()
        try System.call("read the free space of", paths.directory) { statvfs(paths.directory, &status) }
        let freeMiB = (UInt64(status.f_bavail) * UInt64(status.f_frsize)) >> 20
        if freeMiB < Self.spaceNeededMiB { throw .noSpace(path: paths.directory, freeMiB: freeMiB, neededMiB: Self.spaceNeededMiB) }
    }
}
