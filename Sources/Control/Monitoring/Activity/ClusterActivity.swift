package import ClusterModel
import DataDirectory
package import EventLoop
import NodeCore
import NodeLogging
package import PeerProtocol
import SessionRuntime
package import Telemetry

/// Answers `ddbnode top` and the dashboard. Each node sends its history to all others, so that it outlives the node.
@LoopActor package final class ClusterActivity {
    typealias Broadcast =
        @LoopActor (
            ActivityRequest, _ done: @escaping @LoopActor @Sendable ([(node: NodeID, reply: PeerReply?)]) -> Void
        ) -> Void

    /// A statement about the schema is mentioned in the status from this age on.
    private static let longDDLMs: Int = 5000

    private let context: NodeContext
    private let clients: () -> ClientLoops
    /// It sends a request to every member, including this node.
    private let broadcast: Broadcast
    private let store: ActivityStore
    private(set) lazy var recorder: ActivityRecorder = ActivityRecorder(context, clients: clients) { [broadcast] in
        broadcast(.store($0, at: $1)) { _ in }
    }

    package private(set) lazy var sessionsFetcher: SingleFlight<(rows: [SessionActivity], gaps: [String])> =
        SingleFlight(context.loop, restMs: 200) {
            [broadcast] done in
            broadcast(.now) { answers in
                let rows: [SessionActivity] = answers.flatMap { answer -> [SessionActivity] in
                    if case .sessions(let rows)? = answer.reply { rows } else { [] }
                }
                done((rows, answers.filter { $0.reply == nil }.map { "Node \($0.node) does not answer." }))
            }
        }

    init(_ context: NodeContext, clients: @escaping () -> ClientLoops, broadcast: @escaping Broadcast) {
        self.context = context
        self.clients = clients
        self.broadcast = broadcast
        store = ActivityStore(context.loop, directory: context.directory.path + "/activity")
    }

    /// The session that has blocked others for long.
    package var blocking: BlockingWatch.Blocking? { recorder.blocking }

    package var schemaChangeText: String? {
        guard
            let row = recorder.rows.first(where: { $0.isDDL && $0.cause == .running && $0.elapsedMs >= Self.longDDLMs })
        else { return nil }
        return
            """
            A schema change has run for \(row.elapsedMs / 1000) \
            s\(row.progressPercent.map { ", and is \($0) % done" } ?? ""). The slaves run it afterwards, and a \
            failover in that time waits for about as long.
            """
    }

    package func report(
        since: Int,
        until: Int,
        done: @escaping @LoopActor @Sendable (Result<ActivityReport, ReplyError>) -> Void
    ) {
        guard let period = ActivityLevel.covering(since: since, until: until, now: Moment.now.seconds) else {
            return done(
                .failure(
                    ReplyError(.badRequest, "the period must begin before its end, and lie within the last seven days")
                )
            )
        }
        broadcast(.read(period)) { answers in
            var copies: [[Int: ActivityReport]] = []
            var gaps: [String] = []
            for (node, reply) in answers {
                guard case .activity(let reports, let failure)? = reply else {
                    gaps.append(
                        "Node \(node) does not answer now, so the last seconds before it stopped may be missing."
                    )
                    continue
                }
                copies.append(reports)
                if let failure { gaps.append("Node \(node) cannot store its history: \(failure).") }
            }
            var report: ActivityReport = ActivityReport(period, copies: copies)
            report.gaps = gaps
            done(.success(report))
        }
    }

    package func handle(
        _ request: ActivityRequest,
        of sender: Int,
        done: @escaping @LoopActor @Sendable (PeerReply?) -> Void
    ) {
        switch request {
        case .now:
            clients().sampleActivity(weightMs: nil) { [node = Int(context.id.rawValue)] in
                done(.sessions($0.rows.leading(of: node)))
            }
        case .store(let totals, let time):
            if UInt32(exactly: time) != nil { store.add(totals, of: sender, at: time, now: Moment.now.seconds) }
            done(.rows([]))
        case .read(let period):
            recorder.endStep()
            store.read(period) { [store] in done($0.map { .activity($0, failure: store.failure) }) }
        }
    }
}
