import CSystem
import Glibc
import Synchronization

/// A cancellation flag that any thread can set, permanently, and that a thread can poll together with other descriptors.
final class StopRequest: Sendable {
    /// An eventfd that stays readable once a stop is requested, or -1 if no descriptor was available.
    let descriptor: Int32
    private let kills = Atomic(false)
    private let lasts = Atomic(false)

    init() { descriptor = Self.counter() }

    /// Creates an eventfd, which an 8-byte write makes readable. Returns -1 if no descriptor is available.
    static func counter() -> Int32 { ddb_event() }

    deinit { if descriptor >= 0 { close(descriptor) } }

    /// Makes the current or a future stop use SIGKILL.
    func kill() { kills.store(true, ordering: .sequentiallyConsistent) }
    var isKill: Bool { kills.load(ordering: .sequentiallyConsistent) }

    /// Prevents a restart after the server's next unexpected exit.
    func disableRestart() { lasts.store(true, ordering: .sequentiallyConsistent) }
    var isLast: Bool { lasts.load(ordering: .sequentiallyConsistent) }

    func make() {
        var one: UInt64 = 1
        _ = write(descriptor, &one, MemoryLayout<UInt64>.size)
    }

    var isRequested: Bool { wait(ms: 0) }

    /// Waits up to `ms` for a stop request and returns whether there is one.
    func wait(ms: UInt64) -> Bool {
        Wait.first(stop: self, untilMs: System.monotonicMs() + ms) == .stop
    }
}
