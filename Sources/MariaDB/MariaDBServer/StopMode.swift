import Synchronization

/// How the private server ends. Any thread can set each flag, permanently.
final class StopMode: Sendable {
    private let killFlag: Atomic<Bool> = Atomic(false)
    private let noRestartFlag: Atomic<Bool> = Atomic(false)

    /// Makes the current or a future stop use SIGKILL.
    func useSIGKILL() { killFlag.store(true, ordering: .sequentiallyConsistent) }
    var usesSIGKILL: Bool { killFlag.load(ordering: .sequentiallyConsistent) }

    /// Prevents a restart after the server's next unexpected exit.
    func disableRestart() { noRestartFlag.store(true, ordering: .sequentiallyConsistent) }
    var isRestartDisabled: Bool { noRestartFlag.load(ordering: .sequentiallyConsistent) }
}
