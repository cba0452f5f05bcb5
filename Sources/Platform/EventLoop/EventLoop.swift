import CSystem
import Dispatch
import Glibc
import Synchronization
package import SystemIO

/// A set of epoll events, either requested or reported.
@usableFromInline package struct Readiness: OptionSet, Sendable {
    @usableFromInline package let rawValue: UInt32
    @inlinable package init(rawValue: UInt32) { self.rawValue = rawValue }

    package static let readable = Readiness(rawValue: EPOLLIN.rawValue)
    package static let writable = Readiness(rawValue: EPOLLOUT.rawValue)
    package static let priority = Readiness(rawValue: EPOLLPRI.rawValue)
    /// An error is pending. Reported even if not requested.
    package static let error = Readiness(rawValue: EPOLLERR.rawValue)
    /// Both directions are closed. Reported even if not requested.
    package static let hangUp = Readiness(rawValue: EPOLLHUP.rawValue)
}

/// Receives readiness events for a descriptor. Events are level-triggered: they repeat while the descriptor stays
/// ready.
package protocol DescriptorWatcher: AnyObject {
    func handleReadiness(_ ready: Readiness)
}

/// Work that is deferred to the end of a loop iteration, such as sending many replies with one write.
package protocol IterationEndWork: AnyObject {
    func loopIterationEnded()
}

/// Identifies a watched descriptor until it is unwatched.
package struct WatchID: Hashable, Sendable {
    package let slotIndex: Int
    let generation: UInt32
}

/// The event loop. All sockets are in one epoll set, which one Dispatch source watches on one serial queue.
///
/// One Dispatch source per socket was measured at half the speed and twice the CPU usage; see Docs/Decisions.
package final class EventLoop {
    private struct WatcherSlot {
        var watcher: (any DescriptorWatcher)?
        var generation: UInt32 = 0
    }

    private static let eventsPerPollMax = 256
    /// The maximum time that `drainEvents` may occupy the queue. Other threads submit work through `inbox`, which does
    /// not wait for that.
    private static let drainNanosecondsMax: UInt64 = 1_000_000_000
    /// How long `epoll_wait` waits for another event before the loop yields the queue. Waiting avoids a wake-up through
    /// Dispatch, which costs as much CPU time as serving a request.
    private static let pollTimeoutMsMax: UInt64 = 100
    private static let inboxEpollToken = UInt64.max

    private let epollDescriptor: Int32
    private let epollSource: any DispatchSourceRead
    private let dispatchTimer: any DispatchSourceTimer
    private var watcherSlots: [WatcherSlot] = []
    private var freeSlotIndices: [Int] = []
    private var timers = TimerHeap<() -> Void>()
    private var armedDeadline: UInt64?
    private var deferredWork: [any IterationEndWork] = []
    private var runningDeferredWork: [any IterationEndWork] = []
    /// The queue through which other threads submit work.
    package let inbox: LoopInbox
    /// The closures that other threads can invoke on this loop; see `LoopCallback`.
    private var callbacks: [UInt64: () -> Void] = [:]
    private var lastCallbackID: UInt64 = 0
    private var isDraining = false
    private let epollEvents = UnsafeMutablePointer<epoll_event>.allocate(capacity: EventLoop.eventsPerPollMax)

    /// A scratch buffer shared by all channels. The next read overwrites it.
    let readBuffer = UnsafeMutableRawBufferPointer.allocate(byteCount: 128 << 10, alignment: 16)
    /// A scratch buffer for the plaintext of `readBuffer`, plus that of a partial TLS record from an earlier read.
    let plaintextBuffer = UnsafeMutableRawBufferPointer.allocate(byteCount: 160 << 10, alignment: 16)

    /// Created lazily, for the first incoming TLS handshake.
    var handshakeThread: HandshakeThread?

    /// The loop must live as long as the process and must never be released.
    init(on queue: DispatchQueue) throws(SystemError) {
        epollDescriptor = epoll_create1(Int32(EPOLL_CLOEXEC))
        guard epollDescriptor >= 0 else { throw SystemError("epoll_create1") }
        inbox = try LoopInbox()
        guard
            ddb_epoll_set(
                epollDescriptor,
                EPOLL_CTL_ADD,
                inbox.wakeDescriptor,
                Readiness.readable.rawValue,
                Self.inboxEpollToken
            ) == 0
        else {
            throw SystemError("epoll_ctl")
        }
        epollSource = DispatchSource.makeReadSource(fileDescriptor: epollDescriptor, queue: queue)
        dispatchTimer = DispatchSource.makeTimerSource(queue: queue)
        epollSource.setEventHandler { [unowned self] in self.run() }
        dispatchTimer.setEventHandler { [unowned self] in self.run() }
        dispatchTimer.schedule(deadline: .distantFuture)
        epollSource.activate()
        dispatchTimer.activate()
    }

    // MARK: Descriptors

    /// Watches `descriptor` and retains `watcher` until `unwatch`, which must be called before the descriptor is
    /// closed.
    package func watch(_ descriptor: Int32, for interest: Readiness, _ watcher: any DescriptorWatcher)
        throws(SystemError) -> WatchID
    {
        let index: Int
        if let free = freeSlotIndices.popLast() {
            index = free
        } else {
            index = watcherSlots.count
            watcherSlots.append(WatcherSlot())
        }
        watcherSlots[index].watcher = watcher
        let id = WatchID(slotIndex: index, generation: watcherSlots[index].generation)
        guard ddb_epoll_set(epollDescriptor, EPOLL_CTL_ADD, descriptor, interest.rawValue, epollToken(id)) == 0 else {
            let error = SystemError("epoll_ctl")
            releaseSlot(id)
            throw error
        }
        return id
    }

    package func changeInterest(_ id: WatchID, of descriptor: Int32, to interest: Readiness) {
        let result = ddb_epoll_set(epollDescriptor, EPOLL_CTL_MOD, descriptor, interest.rawValue, epollToken(id))
        precondition(result == 0, "a watched descriptor can be changed until it is unwatched")
    }

    package func unwatch(_ id: WatchID, _ descriptor: Int32) {
        _ = ddb_epoll_set(epollDescriptor, EPOLL_CTL_DEL, descriptor, 0, 0)
        releaseSlot(id)
    }

    private func releaseSlot(_ id: WatchID) {
        watcherSlots[id.slotIndex].watcher = nil
        watcherSlots[id.slotIndex].generation &+= 1
        freeSlotIndices.append(id.slotIndex)
    }

    private func epollToken(_ id: WatchID) -> UInt64 { UInt64(id.generation) << 32 | UInt64(id.slotIndex) }

    /// Called by Dispatch when a descriptor is ready or a timer is due.
    private func run() {
        isDraining = true
        // If the Dispatch timer has fired, clear its deadline so that `armTimer` schedules it again.
        if let armed = armedDeadline, armed <= Self.nowNanoseconds() { armedDeadline = nil }
        drainEvents()
        isDraining = false
        armTimer()
    }

    private func drainEvents() {
        let until = Self.nowNanoseconds() + Self.drainNanosecondsMax
        repeat {
            fireTimers()
            let count = epoll_wait(epollDescriptor, epollEvents, Int32(Self.eventsPerPollMax), pollTimeoutMs)
            for index in 0..<Int(max(count, 0)) { deliver(epollEvents[index]) }
            runDeferredWork()
            if count <= 0, !isTimerDue { return }
        } while Self.nowNanoseconds() < until
    }

    private var isTimerDue: Bool { timers.earliestDeadline.map { $0 <= Self.nowNanoseconds() } ?? false }

    /// The `epoll_wait` timeout, limited to the time until the next timer, rounded up to a millisecond.
    private var pollTimeoutMs: Int32 {
        guard let soonest = timers.earliestDeadline else { return Int32(Self.pollTimeoutMsMax) }
        let now = Self.nowNanoseconds()
        return soonest <= now ? 0 : Int32(min(Self.pollTimeoutMsMax, (soonest - now + 999_999) / 1_000_000))
    }

    private func deliver(_ event: epoll_event) {
        if event.data.u64 == Self.inboxEpollToken { return runPostedItems() }
        let index = Int(event.data.u64 & 0xffff_ffff)
        let generation = UInt32(event.data.u64 >> 32)
        // An earlier event in this batch may have unwatched the descriptor, which changes the slot's generation.
        guard watcherSlots[index].generation == generation, let watcher = watcherSlots[index].watcher else { return }
        watcher.handleReadiness(Readiness(rawValue: event.events))
    }

    // MARK: Deferred work

    /// Calls `work` once after the current events are handled. Work that `work` itself schedules also runs before the
    /// iteration ends.
    package func runAtIterationEnd(_ work: any IterationEndWork) { deferredWork.append(work) }

    private func runDeferredWork() {
        while !deferredWork.isEmpty {
            swap(&deferredWork, &runningDeferredWork)
            for work in runningDeferredWork { work.loopIterationEnded() }
            runningDeferredWork.removeAll(keepingCapacity: true)
        }
    }

    // MARK: Other threads

    func registerCallback(_ body: @escaping () -> Void) -> UInt64 {
        lastCallbackID += 1
        callbacks[lastCallbackID] = body
        return lastCallbackID
    }

    private func runPostedItems() {
        for item in inbox.dequeueAll() {
            switch item {
            case .runClosure(let body): body()
            case .runCallback(let number): callbacks[number]?()
            case .releaseCallback(let number): callbacks[number] = nil
            }
            runDeferredWork()
        }
    }

    // MARK: Time

    /// The monotonic clock, in nanoseconds. `DispatchTime` uses the same one.
    package static func nowNanoseconds() -> UInt64 {
        var now: timespec = timespec()
        clock_gettime(CLOCK_MONOTONIC, &now)
        return UInt64(now.tv_sec) * 1_000_000_000 + UInt64(now.tv_nsec)
    }

    /// The monotonic clock, in milliseconds.
    package static func nowMs() -> Int { Int(nowNanoseconds() / 1_000_000) }

    /// Runs `action` once after `milliseconds`, unless the timer is cancelled first.
    @discardableResult
    package func after(milliseconds: Int, _ action: @escaping () -> Void) -> TimerID {
        let id = timers.insert(deadline: Self.nowNanoseconds() + UInt64(max(0, milliseconds)) * 1_000_000, action)
        armTimer()
        return id
    }

    package func cancel(_ id: TimerID?) {
        if let id { timers.cancel(id) }
    }

    private func armTimer() {
        guard !isDraining, let soonest = timers.earliestDeadline else { return }
        if let armedDeadline, armedDeadline <= soonest { return }
        armedDeadline = soonest
        dispatchTimer.schedule(deadline: DispatchTime(uptimeNanoseconds: soonest), leeway: .microseconds(500))
    }

    private func fireTimers() {
        guard isTimerDue else { return }
        let now = Self.nowNanoseconds()
        while let action = timers.popDue(now: now) { action() }
        runDeferredWork()
    }
}
