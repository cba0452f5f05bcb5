import Glibc
import Synchronization
import Testing

@testable import SystemIO

struct ChildProcessTests {
    private let sleep = ProcessCommand("sleep", ["1000"])

    private final class Started: Sendable {
        let pid = Mutex<Int32>(0)
        let isReady = StopRequest()
    }

    @Test func `a child dies with the thread that started it`() throws {
        let started = Started()
        let code = SystemThread.spawn { [sleep] in
            defer { started.isReady.signal() }
            guard let child = try? ChildProcess(sleep) else { return }
            started.pid.withLock { $0 = child.pid }
            // Releasing the object would kill the child too.
            _ = Unmanaged.passRetained(child)
        }
        try #require(code == nil && started.isReady.wait(ms: 10_000))
        let pid = started.pid.withLock { $0 }
        try #require(pid > 0)
        var status: Int32 = 0
        #expect(waitpid(pid, &status, 0) == pid)
        #expect(ProcessExit(waitStatus: status) == .killed(signal: SIGKILL))
    }

    @Test func `a child dies with its object`() throws {
        let pid = try ChildProcess(sleep).pid
        #expect(kill(pid, 0) == -1 && errno == ESRCH)
    }

    @Test func `a running child has not ended, whatever became of its descriptor`() throws {
        let child = try ChildProcess(sleep)
        func isSeenRunning() -> Bool { child.wait(stop: nil, untilMs: MonotonicClock.nowMs() + 20) == .timeout }
        #expect(isSeenRunning())
        close(child.descriptor)
        #expect(isSeenRunning())
        // Another file takes the number, and is always readable.
        let stolen = child.descriptor
        let other = open("/dev/zero", O_RDONLY)
        #expect(dup2(other, stolen) == stolen)
        #expect(isSeenRunning())
        #expect(fcntl(stolen, F_GETFD) >= 0 && child.descriptor != stolen)
        for file in [stolen, other] { close(file) }
        child.signal(SIGKILL)
        #expect(child.wait(stop: nil, untilMs: MonotonicClock.nowMs() + 10_000) == .exit)
        #expect("\(child.reap())" == "was killed by signal 9")
    }

    @Test func `a command reports its exit code and both kinds of output`() {
        let output = ProcessCommand("sh", ["-c", "echo one; echo two >&2; printf 'th\\nree'; exit 3"]).run()
        #expect(output.code == 3)
        #expect(output.text == "one\ntwo\nth\nree")
    }

    @Test func `arguments stay text`() {
        #expect(ProcessCommand("printf", ["%s|", "a b", "$HOME", "x=1", "; ls"]).run().text == "a b|$HOME|x=1|; ls|")
    }

    @Test func `the environment is inherited with the given changes`() {
        let script = #"echo "$ADDED ${HOME-unset} $PATH""#
        let output = ProcessCommand("sh", ["-c", script], environment: ["ADDED": "a=b", "HOME": nil]).run()
        #expect(output.text == "a=b unset \(ProcessEnvironment.all["PATH"] ?? "")")
    }

    @Test(arguments: ["sleep 1000", "exec >&- 2>&-; sleep 1000", "while :; do echo y; done"])
    func `a timeout ends a command`(script: String) {
        #expect(ProcessCommand("sh", ["-c", script]).run(timeoutSeconds: 1).code == 124)
    }

    @Test func `a missing program is named`() {
        let output = ProcessCommand("no-such-program", []).run()
        #expect(output.code == 127)
        #expect(output.text == "run no-such-program: No such file or directory")
    }

    @Test func `a line has a limit, and the next one is intact`() throws {
        var lengths: [Int] = []
        let command = ProcessCommand("sh", ["-c", "head -c 20000000 /dev/zero; printf '\\nnext\\n'"])
        #expect(try command.run(timeoutSeconds: 120) { lengths.append($0.count) } == .exited(code: 0))
        #expect(lengths == [PipeEnd.lineBytesMax, 4])
    }
}
