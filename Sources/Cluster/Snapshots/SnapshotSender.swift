import ClusterModel
package import Digests
import Dispatch
package import EventLoop
import MariaDBConnector
import MariaDBServer
import NodeConfig
package import NodeCore
import NodeLogging
import NodeStorage
package import Replication
import Telemetry

extension StreamHash: StreamDigest {}

/// One node's snapshot, from this node's database into its channel as fast as that takes it.
@LoopActor package final class SnapshotSender {
    package typealias End = Result<Frame.SnapshotDone, LinkRefusal>

    private static let wordsMax = 1000
    private static let queue = DispatchQueue(label: "ddbnode.snapshot-size")

    private let context: NodeContext
    private unowned let server: SnapshotServer
    private let channel: Channel
    package let kind: SnapshotKind
    /// Who it is for.
    package let joiner: String
    private let over: @LoopActor (End) -> Void
    private var source: SnapshotSource?
    /// Whose database is copied, where that applies another node's log.
    private var replica: (any CopiedReplica)?
    /// What the databases were made of when a logical copy began.
    private var definitions: DefinitionsMark?
    /// Pieces that were asked for: the next are read while one is sent.
    private var asked = 0
    private static let askedMax = 4
    private var isOver = false
    private var bytes: UInt64 = 0
    private var expectedBytes: UInt64?
    /// How much the joiner had taken when that last changed, and when it was.
    private var taken: UInt64 = 0
    private var takenMs = 0
    private var beganMs = 0

    /// `over` hears that all was sent, or why not; unless `close()` came first.
    package init(
        _ context: NodeContext, _ server: SnapshotServer, _ channel: Channel, _ kind: SnapshotKind, joiner: String,
        over: @escaping @LoopActor (End) -> Void
    ) {
        self.context = context
        self.server = server
        self.channel = channel
        self.kind = kind
        self.joiner = joiner
        self.over = over
    }

    /// How far it is, as a part of a sentence.
    var progress: String { "\(bytes) bytes to \(joiner)" + (expectedBytes.map { ", of about \(max($0, bytes)) bytes" } ?? "") }

    func isQueued(behind count: Int) { if !channel.isFull { send(.snapshotQueued(ahead: UInt32(clamping: count))) } }

    /// It is this one's turn.
    package func begin() {
        guard let target = context.administrator else { return fail("the giving node's database is down") }
        if let refusal = server.refusal(kind) { return fail(refusal.words) }
        context.log.notice("giving a snapshot", ["to": joiner, "kind": "\(kind)"])
        beganMs = EventLoop.nowMs()
        replica = server.host.copied
        replica?.isCopied = true
        var options = SnapshotSourceOptions(directory: context.directory.path, login: ServerLogin(target))
        switch kind {
        case .physical:
            options.isReplica = replica != nil
            start(options)
        case .logical:
            options.kind = .logical
            holdDefinitions { [weak self] in self?.start(options) }
        }
    }

    /// A definition that changed behind the position, and stands in the copy all the same, can't be applied there. A slave rests for it, a master is
    /// looked at again afterwards.
    private func holdDefinitions(_ done: @escaping @LoopActor () -> Void) {
        if replica != nil {
            return context.control.query("STOP SLAVE SQL_THREAD") { [weak self] result in
                if case .failure(let error) = result { self?.fail("the giving slave's database can't rest: \(error)") } else { done() }
            }
        }
        DefinitionsMark.find(context.control) { [weak self] result in
            switch result {
            case .success(let mark):
                self?.definitions = mark
                done()
            case .failure(let error): self?.fail("the giving node's definitions can't be read: \(error)")
            }
        }
    }

    private func start(_ options: SnapshotSourceOptions) {
        guard !isOver else { return }
        let source = SnapshotSource(options, digest: StreamHash()) { [weak self] event in LoopActor.post { self?.heard(event) } }
        self.source = source
        takenMs = EventLoop.nowMs()
        source.start()
        context.loop.run(on: Self.queue) {
            SnapshotSource.expectedBytes(options)
        } done: { [weak self] in
            self?.expectedBytes = $0
        }
        ask()
    }

    private func heard(_ event: SnapshotSource.Event) {
        guard !isOver else { return }
        switch event {
        case .piece(let piece):
            // Before the write: the channel may drain from within it.
            asked -= 1
            bytes += UInt64(piece.count)
            send(.snapshotData(piece))
            if !channel.isFull { ask() }
        case .finished(let summary):
            guard let definitions else { return finish(summary) }
            self.definitions = nil
            DefinitionsMark.find(context.control) { [weak self] result in
                guard let self, !self.isOver else { return }
                switch result {
                case .success(definitions): self.finish(summary)
                case .success: self.fail("a definition changed while the giving master's database was copied")
                case .failure(let error): self.fail("the giving node's definitions can't be read: \(error)")
                }
            }
        case .failed(let problem): fail("\(problem)")
        }
    }

    private func finish(_ summary: SnapshotSummary) {
        context.measures.snapshotsGiven.add(microseconds: (EventLoop.nowMs() - beganMs) * 1000)
        context.log.notice("snapshot given", ["to": joiner, "bytes": "\(bytes)", "position": "\(summary.position)"])
        close()
        over(.success(Frame.SnapshotDone(bytes: summary.bytes, digest: summary.digest, position: summary.position)))
    }

    private func ask() {
        guard !isOver, let source else { return }
        while asked < Self.askedMax {
            asked += 1
            source.next()
        }
    }

    /// The joiner has read some.
    package func drained() { ask() }

    /// Called from time to time: a joiner that takes nothing is given up. The end of a copy is made with the database's commits held, and waits for
    /// whoever takes the stream.
    package func tick() {
        guard source != nil else { return }
        if let replica, replica.journalBytes > context.settings.replication.journalBytesMax {
            return fail("the giving node's journal is full, and must be applied first")
        }
        // The program may have nothing to say for long; the joiner must not think that nobody is here.
        isQueued(behind: 0)
        let now = EventLoop.nowMs()
        if taken != channel.sentTotal || !channel.isFull { (taken, takenMs) = (channel.sentTotal, now) }
        guard now - takenMs > context.settings.replication.peerTimeoutMs else { return }
        fail("the joiner took nothing of it for \(now - takenMs) ms")
    }

    private func send(_ frame: Frame) { channel.write { frame.encode(into: &$0) } }

    package func fail(_ why: String) {
        guard !isOver else { return }
        context.measures.snapshotsFailed += 1
        context.log.error("a snapshot could not be given", ["to": joiner, "why": why])
        close()
        refuse(LinkRefusal(.snapshotFailed, String(why.prefix(Self.wordsMax))))
    }

    package func refuse(_ refusal: LinkRefusal) { over(.failure(refusal)) }

    /// Ends the copy, if one is under way.
    package func close() {
        guard !isOver else { return }
        isOver = true
        source?.cancel()
        source = nil
        replica?.isCopied = false
        replica = nil
        server.left(self)
    }
}
