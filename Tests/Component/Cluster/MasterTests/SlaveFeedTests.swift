import ClusterModel
import ComponentHarness
import EventLoop
import Glibc
import Master
import NodeConfig
import NodeCore
import Testing

/// Slaves' feeds from a real binlog. A slave is the other end of a socket, which takes what comes or does not.
@Suite(.serialized) @LoopActor struct SlaveFeedTests {
    @LoopActor private final class Link: ChannelHandler {
        private let channel: Channel
        let flow: LogFlowControl
        let feed: SlaveFeed
        private(set) var gone: String?

        init(_ context: NodeContext, _ fanout: BinlogFanout, _ descriptor: Int32, number: UInt32) {
            channel = Channel(context.loop, descriptor)
            flow = LogFlowControl(context, channel)
            feed = SlaveFeed(
                context,
                RoleScope(context.loop),
                fanout,
                flow,
                after: .start,
                serverID: number,
                journal: nil
            )
            feed.onLogUnavailable = { [weak self] in self?.gone = $0 }
        }

        func begin() throws {
            try channel.start(self)
            feed.begin()
        }

        /// The slave says that it has taken so many bytes.
        func taken(_ total: UInt64) {
            #expect(flow.recordConsumedBytes(total))
            if flow.resumeSending() { feed.linkDrained() }
        }

        func close() {
            feed.close()
            channel.close()
        }

        func received(_ bytes: UnsafeRawBufferPointer) {}
        func outputDrained() { if flow.resumeSending() { feed.linkDrained() } }
        func inputEnded() {}
        func channelClosed(_ end: ChannelCloseReason) {}
    }

    @LoopActor private final class Slave: ChannelHandler {
        private(set) var bytes: [UInt8] = []
        private let channel: Channel
        var link: Link?

        init(_ loop: EventLoop, _ descriptor: Int32) { channel = Channel(loop, descriptor) }

        func begin() throws { try channel.start(self) }
        func close() { channel.close() }
        func has(_ text: String) -> Bool { bytes.suffix(1 << 16).firstRange(of: Array(text.utf8)) != nil }

        func received(_ new: UnsafeRawBufferPointer) {
            bytes += new
            link?.taken(UInt64(bytes.count))
        }
        func outputDrained() {}
        func inputEnded() {}
        func channelClosed(_ end: ChannelCloseReason) {}
    }

    private func connect(_ context: NodeContext, _ fanout: BinlogFanout, number: UInt32) throws -> (Link, Slave) {
        var ends: [Int32] = [0, 0]
        try #require(
            socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue), 0, &ends)
                == 0
        )
        let link = Link(context, fanout, ends[0], number: number)
        let slave = Slave(context.loop, ends[1])
        slave.link = link
        return (link, slave)
    }

    @Test func `a slave that takes nothing holds no other up, and gets all of it once it takes`() async throws {
        try await withServer { server in
            try await server.sql("CREATE TABLE test.t (id INT PRIMARY KEY, a LONGBLOB)")
            let made = try await TestContext.make([1, 2, 3], on: server) { $0.replication.sendBufferBytes = 64 << 10 }
            let fanout = try await onLoop { BinlogFanout(made.context, RoleScope($0)) }
            let (fast, slow) = try await onLoop { _ in
                let fast = try connect(made.context, fanout, number: 2)
                let slow = try connect(made.context, fanout, number: 3)
                try fast.0.begin()
                try slow.0.begin()
                try fast.1.begin()
                return (fast, slow)
            }
            // More than the fanout keeps for those that are behind.
            for id in 0..<12 { try await server.sql("INSERT INTO test.t VALUES (\(id), REPEAT('x', 1000000))") }
            try await server.sql("INSERT INTO test.t VALUES (99, 'the last row')")
            try await until("the last row at the fast one") { fast.1.has("the last row") }
            #expect(slow.0.feed.nextFanoutBatch == nil, "it reads by itself")
            try await onLoop { _ in try slow.1.begin() }
            try await until("the last row at the slow one") { slow.1.has("the last row") }
            try await until("both at the binlog's end") {
                fast.0.feed.nextFanoutBatch != nil && slow.0.feed.nextFanoutBatch == fast.0.feed.nextFanoutBatch
            }
            #expect(fast.0.gone == nil && slow.0.gone == nil)
            try await onLoop { _ in
                for (link, slave) in [fast, slow] {
                    link.close()
                    slave.close()
                    slave.link = nil
                }
                fanout.close()
                made.end()
            }
        }
    }
}
