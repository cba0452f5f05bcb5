import Glibc
import NodeLogging
import Synchronization
import SystemIO

/// Starts the program again in its own process, so that whoever watches over that notices nothing.
enum Restart {
    private static let state = Mutex<(program: String, arguments: [String]?)>(("", nil))

    /// Before all else: the program's file may be replaced later, and what others do at the process's end has to come first.
    static func prepare() {
        guard let path = realpath("/proc/self/exe", nil) else { return }
        defer { free(path) }
        // As it was called, where that is a path: a link in it may lead to a later release by then.
        let program = CommandLine.arguments.first.flatMap { $0.contains("/") ? $0 : nil } ?? String(cString: path)
        state.withLock { $0.program = program }
        atexit { Restart.run() }
    }

    /// Why it can't be; nil: it can.
    static var obstacle: String? {
        let program = state.withLock { $0.program }
        return access(program, X_OK) == 0 ? nil : "its program \(program) can't be run: \(SystemError("access").reason)"
    }

    /// The process begins again when it exits, with these arguments behind its own.
    static func atExit(adding arguments: [String]) { state.withLock { $0.arguments = CommandLine.arguments + arguments } }

    private static func run() {
        guard case (let program, let arguments?) = state.withLock({ $0 }) else { return }
        // Libraries open theirs without it.
        for descriptor in ((try? FileIO.names(in: "/proc/thread-self/fd")) ?? []).compactMap({ Int32($0) }) where descriptor > STDERR_FILENO {
            _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
        }
        // What is ignored or blocked here would stay so.
        for number in [SIGTERM, SIGINT] { signal(number, SIG_DFL) }
        var none = sigset_t()
        sigemptyset(&none)
        pthread_sigmask(SIG_SETMASK, &none, nil)
        execv(program, arguments.map { strdup($0) } + [nil])
        LogWriter.standardError.write("ddbnode: \(program) could not be started again: \(SystemError("exec").reason)\n")
        LogWriter.standardError.flush()
        _exit(1)
    }
}
