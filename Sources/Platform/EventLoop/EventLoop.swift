import CSystem
import Dispatch
import Glibc
import Synchronization
package import SystemIO

/// A set of epoll events, either requested or reported.
package struct Readiness: OptionSet, Sendable {
    package let rawValue: UInt32
    package init(rawValue: UInt32) { self.rawValue = rawValue }

    package static let readable = Readiness(rawValue: EPOLLIN.rawValue)
    package static let writable = Readiness(rawValue: EPOLLOUT.rawValue)
    package static let priority = Readiness(rawValue: EPOLLPRI.rawValue)
    /// An error is pending. Reported even if not requested.
    package static let error = Readiness(rawValue: EPOLLERR.rawValue)
    /// Both directions are closed. Reported even if not requested.
    package static let hangUp = Readiness(rawValue: EPOLLHUP.rawValue)
}

/// Receives readiness events for a descriptor. Events are level-triggered: they repeat while the descriptor stays ready.
package protocol Watcher: AnyObject {
    func became(_ ready: Readiness)
}

/// Work that is deferred to the end of a loop iteration, such as sending many replies with one write.
package protocol TurnEndWork: AnyObject {
    func turnEnded()
}

/// Identifies a watched descriptor until it is unwatched.
package struct WatchID: Hashable, Sendable {
    package let index: Int
    let generation: UInt32
}

/// The event loop. All sockets are in one epoll set, which one Dispatch source watches on one serial queue.
///
/// One Dispatch source per socket was measured at half the speed and twice the CPU usage; see Docs/Decisions.
package final class EventLoop {
    private struct Slot {
        var watcher: (any Watcher)?
        var generation: UInt32 = 0
    }

    private static let batchEvents = 256
    /// The maximum time that `drainEvents` may occupy the queue. Signal handlers and other Dispatch work on the queue can be delayed this long.
    private static let drainNanoseconds: UInt64 = 20_000_000
    /// How long `epoll_wait` waits for another event before the loop yields the queue. Waiting avoids a wake-up through Dispatch, which
    /// costs as much CPU time as serving a request.
    private static let lingerMsMax: UInt64 = 4
    private static let wakeToken = UInt64.max

    private let epoll: Int32
    private let source: any DispatchSourceRead
    private let timer: any DispatchSourceTimer
    private var slots: [Slot] = []
    private var freeSlots: [Int] = []
    private var timers = TimerHeap<() -> Void>()
    private var armedDeadline: UInt64?
    private var turnEnd: [any TurnEndWork] = []
    private var turnEnding: [any TurnEndWork] = []
    /// The queue through which other threads submit work.
    package let inbox: LoopInbox
    /// The closures that other threads can invoke on this loop; see `LoopCallback`.
    private var callbacks: [UInt64: () -> Void] = [:]
    private var lastCallback: UInt64 = 0
    private var isDraining = false
    private let events = UnsafeMutablePointer<epoll_event>.allocate(capacity: EventLoop.batchEvents)

    /// A scratch buffer shared by all channels. The next read overwrites it.
    let readBuffer = UnsafeMutableRawBufferPointer.allocate(byteCount: 128 << 10, alignment: 16)
    /// A scratch buffer for the plaintext of `readBuffer`, plus that of a partial TLS record from an earlier read.
    let openedBuffer = UnsafeMutableRawBufferPointer.allocate(byteCount: 160 << 10, alignment: 16)

    /// Created lazily, for the first incoming TLS handshake.
    var handshakes: HandshakeThread?

    /// The loop must live as long as the process and must never be released.
    init(on queue: DispatchQueue) throws(SystemError) {
        epoll = epoll_create1(Int32(EPOLL_CLOEXEC))
        guard epoll >= 0 else { throw SystemError("epoll_create1") }
        inbox = try LoopInbox()
        guard ddb_epoll_set(epoll, EPOLL_CTL_ADD, inbox.wake, Readiness.readable.rawValue, Self.wakeToken) == 0 else {
            throw SystemError("epoll_ctl")
        }
        source = DispatchSource.makeReadSource(fileDescriptor: epoll, queue: queue)
        timer = DispatchSource.makeTimerSource(queue: queue)
        source.setEventHandler { [unowned self] in self.run() }
        timer.setEventHandler { [unowned self] in self.run() }
        timer.schedule(deadline: .distantFuture)
        source.activate()
        timer.activate()
    }

    // MARK: Descriptors

    /// Watches `descriptor` and retains `watcher` until `unwatch`, which must be called before the descriptor is closed.
    package func watch(_ descriptor: Int32, for interest: Readiness, _ watcher: any Watcher) throws(SystemError) -> WatchID {
        let index: Int
        if let free = freeSlots.popLast() {
            index = free
        } else {
            index = slots.count
            slots.append(Slot())
        }
        slots[index].watcher = watcher
        let id = WatchID(index: index, generation: slots[index].generation)
        guard ddb_epoll_set(epoll, EPOLL_CTL_ADD, descriptor, interest.rawValue, token(id)) == 0 else {
            let error = SystemError("epoll_ctl")
            free(id)
            throw error
        }
        return id
    }

    package func change(_ id: WatchID, of descriptor: Int32, to interest: Readiness) {
        let result = ddb_epoll_set(epoll, EPOLL_CTL_MOD, descriptor, interest.rawValue, token(id))
        precondition(result == 0, "a watched descriptor can be changed until it is unwatched")
    }

    package func unwatch(_ id: WatchID, _ descriptor: Int32) {
        _ = ddb_epoll_set(epoll, EPOLL_CTL_DEL, descriptor, 0, 0)
        free(id)
    }

    private func free(_ id: WatchID) {
        slots[id.index].watcher = nil
        slots[id.index].generation &+= 1
        freeSlots.append(id.index)
    }

    private func token(_ id: WatchID) -> UInt64 { UInt64(id.generation) << 32 | UInt64(id.index) }

    /// Called by Dispatch when a descriptor is ready or a timer is due.
    private func run() {
        isDraining = true
        // If the Dispatch timer has fired, clear its deadline so that `armTimer` schedules it again.
        if let armed = armedDeadline, armed <= Self.now() { armedDeadline = nil }
        drain()
        isDraining = false
        armTimer()
    }

    private func drain() {
        let until = Self.now() + Self.drainNanoseconds
        repeat {
            fireTimers()
            let count = epoll_wait(epoll, events, Int32(Self.batchEvents), lingerMs)
            for index in 0..<Int(max(count, 0)) { deliver(events[index]) }
            finishTurn()
            if count <= 0, !isTimerDue { return }
        } while Self.now() < until
    }

    private var isTimerDue: Bool { timers.soonest.map { $0 <= Self.now() } ?? false }

    /// The `epoll_wait` timeout, limited to the time until the next timer, rounded up to a millisecond.
    private var lingerMs: Int32 {
        guard let soonest = timers.soonest else { return Int32(Self.lingerMsMax) }
        let now = Self.now()
        return soonest <= now ? 0 : Int32(min(Self.lingerMsMax, (soonest - now + 999_999) / 1_000_000))
    }

    private func deliver(_ event: epoll_event) {
        if event.data.u64 == Self.wakeToken { return runPostedItems() }
        let index = Int(event.data.u64 & 0xffff_ffff)
        let generation = UInt32(event.data.u64 >> 32)
        // An earlier event in this batch may have unwatched the descriptor, which changes the slot's generation.
        guard slots[index].generation == generation, let watcher = slots[index].watcher else { return }
        watcher.became(Readiness(rawValue: event.events))
    }

    // MARK: Deferred work

    /// Calls `work` once after the current events are handled. Work that `work` itself schedules also runs before the iteration ends.
    package func atTurnEnd(_ work: any TurnEndWork) { turnEnd.append(work) }

    private func finishTurn() {
        while !turnEnd.isEmpty {
            swap(&turnEnd, &turnEnding)
            for work in turnEnding { work.turnEnded() }
            turnEnding.removeAll(keepingCapacity: true)
        }
    }

    // MARK: Other threads

    func remember(_ body: @escaping () -> Void) -> UInt64 {
        lastCallback += 1
        callbacks[lastCallback] = body
        return lastCallback
    }

    private func runPostedItems() {
        for item in inbox.take() {
            switch item {
            case .work(let body): body()
            case .call(let number): callbacks[number]?()
            case .forget(let number): callbacks[number] = nil
            }
            finishTurn()
        }
    }

    // MARK: Time

    /// The monotonic clock, in nanoseconds.
    package static func now() -> UInt64 { DispatchTime.now().uptimeNanoseconds }

    /// The monotonic clock, in milliseconds.
    package static func nowMs() -> Int { Int(now() / 1_000_000) }

    /// Runs `action` once after `milliseconds`, unless the timer is cancelled first.
    @discardableResult
    package func after(milliseconds: Int, _ action: @escaping () -> Void) -> TimerID {
        let id = timers.insert(deadline: Self.now() + UInt64(max(0, milliseconds)) * 1_000_000, action)
        armTimer()
        return id
    }

    package func cancel(_ id: TimerID?) {
        if let id { timers.cancel(id) }
    }

    private func armTimer() {
        guard !isDraining, let soonest = timers.soonest else { return }
        if let armedDeadline, armedDeadline <= soonest { return }
        armedDeadline = soonest
        timer.schedule(deadline: DispatchTime(uptimeNanoseconds: soonest), leeway: .microseconds(500))
    }

    private func fireTimers() {
        guard isTimerDue else { return }
        let now = Self.now()
        while let action = timers.popDue(now: now) { action() }
        finishTurn()
    }
}
