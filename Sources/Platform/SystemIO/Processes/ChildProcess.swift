import CSystem
import Glibc

/// The only place where ddbnode starts a process.
///
/// The child cannot outlive its owner. It is killed when this object is released, and the kernel kills it when the
/// thread that started it ends.
package final class ChildProcess {
    package let pid: Int32
    /// A pidfd, which becomes readable when the process exits.
    private(set) var descriptor: Int32
    private var exit: ProcessExit?

    /// The descriptors become the child's standard streams, and the caller closes its own copies.
    ///
    /// - Parameters:
    ///   - input: -1 stands for /dev/null.
    ///   - output: -1 stands for `errors`.
    package init(_ command: ProcessCommand, input: Int32 = -1, output: Int32 = -1, errors: Int32 = STDERR_FILENO)
        throws(SystemError)
    {
        pid = try Self.spawn(command, streams: [input, output < 0 ? errors : output, errors], isBound: true)
        descriptor = ddb_process_descriptor(pid)
        // The initializer is complete, so `deinit` kills the child.
        if descriptor < 0 { throw SystemError("watch \(command.program)") }
    }

    deinit {
        terminate(graceMs: 0)
        close(descriptor)
    }

    /// Starts a process that continues after this one has ended.
    package static func startDetached(_ command: ProcessCommand, input: Int32) throws(SystemError) {
        let null: PipeEnd = try PipeEnd.nullDevice()
        defer { null.close() }
        _ = try spawn(command, streams: [input, null.descriptor, null.descriptor], isBound: false)
    }

    private static func spawn(_ command: ProcessCommand, streams: [Int32], isBound: Bool) throws(SystemError) -> Int32 {
        let path: String? = command.program.contains("/") ? command.program : ProgramPath.find(command.program)
        guard let path else { throw SystemError("run \(command.program)", ENOENT) }
        var arguments: [UnsafeMutablePointer<CChar>?] = ([command.title ?? path] + command.arguments).map { strdup($0) }
        var environment: [UnsafeMutablePointer<CChar>?] = command.environmentEntries.map { strdup($0) }
        arguments.append(nil)
        environment.append(nil)
        defer { for text in arguments + environment { free(text) } }
        let pid: Int32 = ddb_spawn(path, &arguments, &environment, command.directory, streams, isBound ? 1 : 0)
        guard pid > 0 else { throw SystemError("run \(command.program)") }
        return pid
    }

    package var hasEnded: Bool { exit != nil || ddb_has_ended(pid) != 0 }

    /// Blocks until this process exits, a stop is requested, `readable` has data or the deadline passes.
    package func wait(stop: StopRequest?, readable: Int32 = -1, untilMs: UInt64) -> WaitOutcome {
        while true {
            // Without a pidfd, poll once a second.
            let pollUntilMs: UInt64 = descriptor < 0 ? min(untilMs, MonotonicClock.nowMs() + 1000) : untilMs
            let wait: WaitOutcome = .waitForFirst(
                stop: stop,
                exitOf: descriptor,
                readable: readable,
                untilMs: pollUntilMs
            )
            if hasEnded { return .exit }
            guard wait == .exit || wait == .timeout && MonotonicClock.nowMs() < untilMs else { return wait }
            // A library closed the pidfd by mistake. Its number may belong to another file by now, so it stays open.
            descriptor = ddb_process_descriptor(pid)
        }
    }

    /// Waits for the exit. If a stop is requested or the deadline passes first, it kills the process and returns nil.
    package func finish(stop: StopRequest? = nil, untilMs: UInt64 = .max) -> ProcessExit? {
        if wait(stop: stop, untilMs: untilMs) == .exit { return reap() }
        terminate(graceMs: 0)
        return nil
    }

    /// Blocks until the process has exited.
    @discardableResult package func reap() -> ProcessExit {
        if let exit { return exit }
        var status: Int32 = 0
        var result: Int32
        repeat { result = waitpid(pid, &status, 0) } while result < 0 && errno == EINTR
        let ended: ProcessExit = result < 0 ? .unknown : ProcessExit(waitStatus: status)
        exit = ended
        return ended
    }

    package func signal(_ number: Int32) { if exit == nil { kill(pid, number) } }

    /// Sends SIGTERM, waits up to `graceMs`, then sends SIGKILL to the process group.
    @discardableResult package func terminate(graceMs: UInt64) -> ProcessExit {
        if let exit { return exit }
        if graceMs > 0 {
            signal(SIGTERM)
            _ = wait(stop: nil, untilMs: MonotonicClock.nowMs() + graceMs)
        }
        // The child leads its own group and is not reaped yet, so its PID cannot have been reused.
        kill(-pid, SIGKILL)
        return reap()
    }
}
