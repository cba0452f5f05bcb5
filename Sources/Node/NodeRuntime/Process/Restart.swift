import EventLoop
import Glibc
import NodeLogging
import Synchronization
import SystemIO

/// Restarts the program. A service manager does that if its unit says so, because only then does a changed sandbox
/// apply. Otherwise the program calls `exec`, so that the process ID stays the same and a supervisor sees no exit.
enum Restart {
    /// The exit code after which the unit starts the service again.
    static let serviceExitCode: Int32? = ProcessEnvironment.all["DDBNODE_RESTART_EXIT_CODE"].flatMap { Int32($0) }
    static var keepsOldSandbox: Bool { ServiceNotifier.isActive && serviceExitCode == nil }

    private static let state = Mutex<(program: String, arguments: [String]?)>(("", nil))

    /// Records the executable's path and installs the exit handler. Call this first at startup: the executable may be
    /// replaced later, and the handler must run after all other exit handlers.
    static func prepare() {
        guard let path = realpath("/proc/self/exe", nil) else { return }
        defer { free(path) }
        // Prefer the path from the command line: a symbolic link in that path may point to a newer release by the time
        // of the restart.
        let program = CommandLine.arguments.first.flatMap { $0.contains("/") ? $0 : nil } ?? String(cString: path)
        state.withLock { $0.program = program }
        atexit { Restart.execIfScheduled() }
    }

    static var reasonCannotRestart: String? {
        let program = state.withLock { $0.program }
        return access(program, X_OK) == 0 ? nil : "its program \(program) can't be run: \(SystemError("access").reason)"
    }

    /// Makes the process restart when it exits, with these arguments appended to its own.
    static func scheduleAtExit(adding arguments: [String]) {
        state.withLock { $0.arguments = CommandLine.arguments + arguments }
    }

    private static func execIfScheduled() {
        guard case (let program, let arguments?) = state.withLock({ $0 }) else { return }
        // Mark all descriptors close-on-exec, because libraries open some without FD_CLOEXEC.
        for descriptor in ((try? FileIO.entryNames(in: "/proc/thread-self/fd")) ?? []).compactMap({ Int32($0) })
        where descriptor > STDERR_FILENO {
            _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
        }
        // Reset the signal handling, because `exec` preserves ignored and blocked signals.
        for number in [SIGTERM, SIGINT] { signal(number, SIG_DFL) }
        var none = sigset_t()
        sigemptyset(&none)
        pthread_sigmask(SIG_SETMASK, &none, nil)
        ServiceNotifier.releaseSocket()
        execv(program, arguments.map { strdup($0) } + [nil])
        LogWriter.standardError.write("ddbnode: \(program) could not be started again: \(SystemError("exec").reason)\n")
        LogWriter.standardError.flush()
        _exit(1)
    }
}
