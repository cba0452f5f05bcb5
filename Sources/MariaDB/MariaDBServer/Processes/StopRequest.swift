import CSystem
import Glibc
import Synchronization

/// A cancellation flag that any thread can set, permanently, and that a thread can poll together with other descriptors.
final class StopRequest: Sendable {
    /// An eventfd that stays readable once a stop is requested, or -1 if no descriptor was available.
    let descriptor: Int32
    private let killFlag = Atomic(false)
    private let noRestartFlag = Atomic(false)

    init() { descriptor = Self.makeEventDescriptor() }

    /// Creates an eventfd, which an 8-byte write makes readable. Returns -1 if no descriptor is available.
    static func makeEventDescriptor() -> Int32 { ddb_event() }

    deinit { if descriptor >= 0 { close(descriptor) } }

    /// Makes the current or a future stop use SIGKILL.
    func useSIGKILL() { killFlag.store(true, ordering: .sequentiallyConsistent) }
    var usesSIGKILL: Bool { killFlag.load(ordering: .sequentiallyConsistent) }

    /// Prevents a restart after the server's next unexpected exit.
    func disableRestart() { noRestartFlag.store(true, ordering: .sequentiallyConsistent) }
    var isRestartDisabled: Bool { noRestartFlag.load(ordering: .sequentiallyConsistent) }

    func signal() {
        var one: UInt64 = 1
        _ = write(descriptor, &one, MemoryLayout<UInt64>.size)
    }

    var isRequested: Bool { wait(ms: 0) }

    /// Waits up to `ms` for a stop request and returns whether there is one.
    func wait(ms: UInt64) -> Bool {
        WaitOutcome.waitForFirst(stop: self, untilMs: System.monotonicMs() + ms) == .stop
    }
}
