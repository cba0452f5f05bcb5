import Dispatch
import Glibc
import Synchronization

/// Stands between a node and the one it dials. What goes either way can be held and let go on, made slow, or lose a
/// frame of events.
final class LinkProxy: Sendable {
    enum Way { case forth, back }

    private struct State {
        var held: Set<Way> = []
        var isOver = false
        /// Bytes that came in, either way, forwarded or not.
        var came: [Way: Int] = [:]
        /// What each connection forwards each way; nil: all it can.
        var bytesPerSecond: Int?
        var delay = Duration.zero
        var isFrameUnwanted = false
        var framesDropped = 0
        var withholdsLog = false
        var connectionsLeft = Int.max
        /// All that went through, either way.
        var seen: [UInt8] = []
        var changesNext = false
        var cutCount = 0
    }

    private static let seenBytesMax = 8 << 20
    /// What a slow connection takes in at a time, as a part of a second.
    private static let slicesPerSecond = 50
    private static let eventKinds: Set<UInt8> = [6, 10]
    /// The frames that follow a request for the log: the events, the commit position, the resume position and the
    /// member list.
    private static let logKinds: Set<UInt8> = [6, 10, 23, 24, 11, 21, 22]

    let port: UInt16
    private let target: UInt16
    private let listener: Int32
    private let losesFrames: Bool
    private let state: Mutex<State>

    /// Listens on a port of its own, and forwards to `target`. With `losesFrames` that sends nothing but frames: see
    /// `dropNextEvents`.
    init(to target: UInt16, bytesPerSecond: Int? = nil, losesFrames: Bool = false) throws {
        self.target = target
        self.losesFrames = losesFrames
        state = Mutex(State(bytesPerSecond: bytesPerSecond))
        port = Ports.next()
        listener = socket(AF_INET, Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
        var on: Int32 = 1
        setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, socklen_t(MemoryLayout<Int32>.size))
        guard Self.withLoopback(port, { bind(listener, $0, $1) }) == 0, listen(listener, 8) == 0 else {
            throw NotInTime(description: "cannot listen on \(port): \(errno)")
        }
        DispatchQueue(label: "proxy").async { [self] in
            while true {
                let near = accept(listener, nil, nil)
                guard near >= 0 else { break }
                join(near)
            }
            close(listener)
        }
    }

    /// Keeps what comes that way from now on.
    func hold(_ way: Way) { state.withLock { _ = $0.held.insert(way) } }
    func letGo(_ way: Way) { state.withLock { _ = $0.held.remove(way) } }
    func came(_ way: Way) -> Int { state.withLock { $0.came[way] ?? 0 } }

    /// Everything arrives at least this much later, in each direction.
    func delay(by duration: Duration) { state.withLock { $0.delay = duration } }

    /// The next frame that begins with an event is not forwarded.
    func dropNextEvents() { state.withLock { $0.isFrameUnwanted = true } }
    var framesDropped: Int { state.withLock { $0.framesDropped } }

    /// While this is on, a slave receives heartbeats but no answer to its request for the log. The proxy needs
    /// `losesFrames`.
    func withholdLog(_ isOn: Bool) { state.withLock { $0.withholdsLog = isOn } }

    /// The proxy forwards so many further connections, and closes later ones.
    func limitConnections(to count: Int) { state.withLock { $0.connectionsLeft = count } }

    /// Whether that went through as it is written here.
    func saw(_ text: String) -> Bool { state.withLock { $0.seen.firstRange(of: Array(text.utf8)) != nil } }

    /// One bit of what comes next is another when it goes on.
    func changeNext() { state.withLock { $0.changesNext = true } }

    /// Ends the open connections and drops what they hold. New ones work.
    func cut() {
        state.withLock {
            $0.cutCount = $0.cutCount + 1
            $0.held = []
        }
    }

    func stop() {
        state.withLock { $0.isOver = true }
        shutdown(listener, Int32(SHUT_RDWR))
    }

    private static func withLoopback(_ port: UInt16, _ body: (UnsafePointer<sockaddr>, socklen_t) -> Int32) -> Int32 {
        var name = sockaddr_in()
        name.sin_family = sa_family_t(AF_INET)
        name.sin_port = port.bigEndian
        name.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
        return withUnsafePointer(to: &name) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { body($0, socklen_t(MemoryLayout<sockaddr_in>.size)) }
        }
    }

    private func join(_ near: Int32) {
        let far = socket(AF_INET, Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
        let isAllowed = state.withLock {
            $0.connectionsLeft -= 1
            return $0.connectionsLeft >= 0
        }
        guard isAllowed, Self.withLoopback(target, { connect(far, $0, $1) }) == 0 else {
            close(near)
            close(far)
            return
        }
        let both = DispatchGroup()
        DispatchQueue(label: "forth").async(group: both) { [self] in pump(near, far, .forth) }
        DispatchQueue(label: "back").async(group: both) { [self] in pump(far, near, .back) }
        both.notify(queue: DispatchQueue(label: "end")) {
            close(near)
            close(far)
        }
    }

    private func pump(_ from: Int32, _ to: Int32, _ way: Way) {
        var chunk = [UInt8](repeating: 0, count: 1 << 16)
        var pending = [UInt8]()
        var look = pollfd(fd: from, events: Int16(POLLIN), revents: 0)
        var delayed: [(due: ContinuousClock.Instant, bytes: [UInt8])] = []
        let cutCount = state.withLock { $0.cutCount }
        loop: while true {
            let rate = state.withLock { $0.bytesPerSecond }
            if poll(&look, 1, 5) > 0 {
                let count = read(from, &chunk, rate.map { min(chunk.count, $0 / Self.slicesPerSecond) } ?? chunk.count)
                guard count > 0 else { break loop }
                state.withLock { $0.came[way, default: 0] += count }
                state.withLock {
                    if $0.seen.count < Self.seenBytesMax { $0.seen += chunk[..<count] }
                    if $0.changesNext { chunk[count / 2] ^= 1 }
                    $0.changesNext = false
                }
                delayed.append((.now + state.withLock { $0.delay }, Array(chunk[..<count])))
                // The time that a line of that rate is busy with it.
                if let rate { usleep(UInt32(count * 1_000_000 / rate)) }
            }
            while let first = delayed.first, first.due <= .now { pending += delayed.removeFirst().bytes }
            let (isHeld, isOver) = state.withLock { ($0.held.contains(way), $0.isOver || $0.cutCount != cutCount) }
            if isOver { break loop }
            if !isHeld, !pending.isEmpty {
                let out = losesFrames && way == .back ? wantedFrames(&pending) : pending
                guard send(to, out, out.count, Int32(MSG_NOSIGNAL)) == out.count else { break loop }
                if !losesFrames || way == .forth { pending = [] }
            }
        }
        shutdown(from, Int32(SHUT_RDWR))
        shutdown(to, Int32(SHUT_RDWR))
    }

    /// The whole frames of what came, but for one that is to be dropped: each is its length, its kind, the rest.
    private func wantedFrames(_ waiting: inout [UInt8]) -> [UInt8] {
        var out: [UInt8] = []
        while waiting.count >= 5 {
            let length = waiting[..<4].reversed().reduce(0) { $0 << 8 | Int($1) }
            guard waiting.count >= 4 + length else { break }
            let frame = waiting[..<(4 + length)]
            let isWithheld = Self.logKinds.contains(frame[4]) && state.withLock { $0.withholdsLog }
            if !isWithheld, !(Self.eventKinds.contains(frame[4]) && drops()) { out += frame }
            waiting.removeFirst(4 + length)
        }
        return out
    }

    private func drops() -> Bool {
        state.withLock {
            guard $0.isFrameUnwanted else { return false }
            $0.isFrameUnwanted = false
            $0.framesDropped = $0.framesDropped + 1
            return true
        }
    }
}
