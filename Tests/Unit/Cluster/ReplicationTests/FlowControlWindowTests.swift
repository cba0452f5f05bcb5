import ClusterModel
import Replication
import Testing

/// A link of a rate and a delay, and a slave at its end that takes what comes.
private struct SlowLink {
    let bytesPerMs: Int
    var delayMs = 0
    var window = FlowControlWindow(goalMs: 200, bytesMax: 4 << 20)
    var nowMs = 0
    /// When each piece is through, and how much that is in all.
    private var pieces: [(ms: Int, total: UInt64)] = []
    private var freeMs = 0
    private var sent: UInt64 = 0
    /// The longest that anything sent now would wait behind the log.
    private(set) var longestMs = 0
    private(set) var taken: UInt64 = 0

    init(bytesPerMs: Int, delayMs: Int = 0) {
        self.bytesPerMs = bytesPerMs
        self.delayMs = delayMs
    }

    /// The master has more than the link takes, for so long.
    mutating func run(milliseconds: Int) {
        for _ in 0..<milliseconds {
            nowMs += 1
            while let first = pieces.first, first.ms <= nowMs {
                taken = first.total
                pieces.removeFirst()
                let isRight = window.taken(upTo: taken, nowMs: nowMs)
                #expect(isRight)
            }
            while window.hasRoom(window.pieceBytesMax) {
                let bytes = window.pieceBytesMax
                window.sent(bytes, nowMs: nowMs)
                sent += UInt64(bytes)
                freeMs = max(freeMs, nowMs) + bytes / bytesPerMs
                pieces.append((freeMs + delayMs, sent))
                longestMs = max(longestMs, freeMs - nowMs)
            }
        }
    }
}

@Suite struct FlightWindowTests {
    @Test(arguments: [62, 125, 1000, 12_500])
    func `on a slow link nothing waits long behind the log, and the link is never idle`(bytesPerMs: Int) {
        var link = SlowLink(bytesPerMs: bytesPerMs)
        link.run(milliseconds: 10_000)
        #expect(link.longestMs <= max(450, FlowControlWindow.bytesMin * 3 / 2 / bytesPerMs), "\(link.longestMs) ms")
        #expect(link.taken > UInt64(bytesPerMs * 9000), "\(link.taken)")
    }

    @Test func `a long way does not make a fast link slow`() {
        var link = SlowLink(bytesPerMs: 10_000, delayMs: 100)
        link.run(milliseconds: 2000)
        let before = link.taken
        link.run(milliseconds: 1000)
        #expect(link.taken - before > 9_000_000, "\(link.taken - before) bytes in a second")
    }

    @Test func `after a silence it begins carefully, since the link may be another by now`() {
        var window = FlowControlWindow(goalMs: 200, bytesMax: 4 << 20)
        var total: UInt64 = 0
        for nowMs in 1...20 {
            for _ in 0..<2 {
                total += UInt64(window.pieceBytesMax)
                window.sent(window.pieceBytesMax, nowMs: nowMs)
            }
            _ = window.taken(upTo: total, nowMs: nowMs)
        }
        #expect(window.pieceBytesMax > 1 << 20)
        window.sent(1, nowMs: 100)
        #expect(window.pieceBytesMax > 1 << 20)
        _ = window.taken(upTo: total + 1, nowMs: 100)
        window.sent(1, nowMs: 1000)
        #expect(window.pieceBytesMax == FlowControlWindow.bytesMin / 2)
    }

    @Test func `a slave can't have taken more than was sent`() {
        var window = FlowControlWindow(goalMs: 200, bytesMax: 4 << 20)
        window.sent(100, nowMs: 0)
        let more = window.taken(upTo: 101, nowMs: 1)
        let all = window.taken(upTo: 100, nowMs: 1)
        #expect(!more && all)
    }
}
