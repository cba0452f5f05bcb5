import CSystem
import Glibc

/// A child process that cannot outlive the node. The kernel kills it when the thread that spawned it exits.
final class ChildProcess {
    /// The result of `reap` for a successful exit.
    static let successDescription = "ended with exit code 0"

    let pid: Int32
    /// A pidfd, which becomes readable when the process exits.
    private(set) var descriptor: Int32
    private var isReaped = false

    /// `input` and `output` become the child's standard streams, and the caller must close them.
    /// If -1, input is /dev/null and output goes to the log.
    init(
        _ program: String, _ arguments: [String], in directory: String, input: Int32 = -1, output: Int32 = -1, log: ServerLog
    ) throws(MariaDBServerError) {
        var argv = ([program] + arguments).map { strdup($0) } + [nil]
        defer { for argument in argv { free(argument) } }
        let pid = try System.call("run", program) { ddb_spawn_piped(program, &argv, directory, input, output, log.descriptor) }
        let descriptor = ddb_process_descriptor(pid)
        if descriptor < 0 {
            let code = errno
            kill(pid, SIGKILL)
            waitpid(pid, nil, 0)
            throw .system(trying: "watch", path: program, code: code)
        }
        self.pid = pid
        self.descriptor = descriptor
    }

    deinit {
        if !isReaped { terminate(graceMs: 0) }
        close(descriptor)
    }

    /// Blocks until this process exits, a stop is requested, `readable` has data or the deadline passes.
    func wait(stop: StopRequest?, readable: Int32 = -1, untilMs: UInt64) -> WaitOutcome {
        while true {
            // Without a pidfd, poll once a second.
            let pollUntilMs = descriptor < 0 ? min(untilMs, System.monotonicMs() + 1000) : untilMs
            let wait = WaitOutcome.waitForFirst(stop: stop, exitOf: descriptor, readable: readable, untilMs: pollUntilMs)
            if hasEnded { return .exit }
            guard wait == .exit || wait == .timeout && System.monotonicMs() < untilMs else { return wait }
            // A library closed the pidfd by mistake. Open a new one, but do not close the old number, which may belong to another file by now.
            descriptor = ddb_process_descriptor(pid)
        }
    }

    private var hasEnded: Bool { ddb_has_ended(pid) != 0 }

    /// Waits for the process to exit, reaps it and returns a description of its exit status.
    func reap() -> String {
        var status: Int32 = 0
        var result: Int32
        repeat { result = waitpid(pid, &status, 0) } while result < 0 && errno == EINTR
        isReaped = true
        if result < 0 { return "ended in an unknown way" }
        let signal = status & 0x7F
        return signal == 0 ? "ended with exit code \(status >> 8 & 0xFF)" : "was killed by signal \(signal)"
    }

    /// Sends SIGTERM, waits up to `graceMs`, then sends SIGKILL to the process group.
    func terminate(graceMs: UInt64) {
        if graceMs > 0 {
            _ = ddb_signal_process(descriptor, SIGTERM)
            _ = wait(stop: nil, untilMs: System.monotonicMs() + graceMs)
        }
        kill(-pid, SIGKILL)  // The child leads its own group and is not reaped yet, so its PID cannot have been reused.
        _ = reap()
    }
}
