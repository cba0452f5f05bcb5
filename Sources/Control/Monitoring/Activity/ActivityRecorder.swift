import ClusterModel
import EventLoop
import LocalDatabase
import NodeConfig
import NodeCore
import NodeLogging
import SessionRuntime
import SystemIO
import Telemetry

/// Samples this node's sessions while there are statements, and hands over the totals of each step.
@LoopActor final class ActivityRecorder {
    /// Listing the locks is slow when many sessions wait for one row, so the next sample waits for this multiple of the
    /// last one's duration.
    private static let restFactor: Int = 10
    private static let intervalMsMax: Int = 5000
    private static let digestsMax: Int = 1000

    private let context: NodeContext
    private let clients: () -> ClientLoops
    private let stepEnded: (ActivityTotals, _ time: Int) -> Void
    private var totals: ActivityTotals = ActivityTotals()
    private var stepStart: Int = ActivityLevel.all[0].start(of: Moment.now.seconds)
    private var lastSampleMs: Int = EventLoop.nowMs()
    /// Nil while a sample is being taken.
    private var nextSampleMs: Int? = 0
    private var plans: [String: [DigestActivity.PlanRow]] = [:]
    private var watch: BlockingWatch = BlockingWatch()
    /// The rows of the last sample.
    private(set) var rows: [SessionActivity] = []

    init(
        _ context: NodeContext,
        clients: @escaping () -> ClientLoops,
        stepEnded: @escaping (ActivityTotals, Int) -> Void
    ) {
        self.context = context
        self.clients = clients
        self.stepEnded = stepEnded
    }

    var blocking: BlockingWatch.Blocking? { watch.worst }

    func mark(_ kind: ActivityMark.Kind, _ text: String) {
        totals.marks.append(ActivityMark(unixSeconds: Moment.now.seconds, kind, text))
        endStep()
    }

    /// Call this twice a second.
    func tick(isMaster: Bool) {
        let nowMs: Int = EventLoop.nowMs()
        let isBusy: Bool =
            clients().meters.map { $0.meter.takeBusyFlag() }.contains(true) || rows.contains { $0.cause != nil }
        if ActivityLevel.all[0].start(of: Moment.now.seconds) != stepStart { endStep() }
        guard isBusy else { return lastSampleMs = nowMs }
        guard let dueMs = nextSampleMs, nowMs >= dueMs else { return }
        let weightMs: Int = min(nowMs - lastSampleMs, Self.intervalMsMax)
        lastSampleMs = nowMs
        nextSampleMs = nil
        clients().sampleActivity(weightMs: weightMs) { [self] sample in
            nextSampleMs = nowMs + min(Self.restFactor * (EventLoop.nowMs() - nowMs), Self.intervalMsMax)
            record(sample)
            watchBlockers(isMaster: isMaster)
        }
    }

    private func record(_ sample: ActivitySample) {
        let counted: [SessionActivity] = sample.rows.filter { $0.session != nil && $0.cause != nil && $0.sampledMs > 0 }
        let blockers: [UInt?: SessionActivity] = Dictionary(sample.rows.map { ($0.connection, $0) }) { first, _ in first
        }
        for row in counted {
            guard let cause = row.cause, let text = row.key?.text else { continue }
            var activity: DigestActivity = DigestActivity()
            activity.time.add(cause, microseconds: row.sampledMs * 1000)
            if let blocker = row.blocker.flatMap({ blockers[$0] }) {
                activity.blockers = [
                    (row.isBlockerGuessed ? "probably " : "") + blocker.blockerDescription: row.sampledMs * 1000
                ]
            }
            let hasRoom: Bool = totals.statements.count < Self.digestsMax || totals.statements[text] != nil
            totals.statements[hasRoom ? text : ActivityTotals.othersText, default: DigestActivity()].add(activity)
        }
        plans = sample.plans
        rows = sample.rows.leading(of: Int(context.id.rawValue))
    }

    private func watchBlockers(isMaster: Bool) {
        let reported: SessionActivity? = watch.worst?.blocker
        for blocker in watch.sampled(
            isMaster ? rows : [],
            graceMs: context.settings.session.ddlGraceMs,
            nowMs: EventLoop.nowMs()
        ) {
            guard let connection = blocker.connection else { continue }
            context.log.logAndAudit(
                "a transaction that blocked DDL was ended",
                ["who": blocker.name, "what": blocker.blockerDescription]
            )
            context.database.kill(connection: connection)
        }
        guard let worst = watch.worst, worst.blocker.connection != reported?.connection else { return }
        context.log.logAndAudit(
            "a transaction blocks others",
            ["who": worst.blocker.name, "what": worst.blocker.blockerDescription]
        )
    }

    /// Hands over what has been recorded so far. The rest of the step is added to it later.
    func endStep() {
        var ended: ActivityTotals = totals
        for (_, meter) in clients().meters { ended.add(meter.takeRecent()) }
        let time: Int = stepStart
        totals = ActivityTotals()
        stepStart = ActivityLevel.all[0].start(of: Moment.now.seconds)
        guard !ended.isEmpty else { return }
        for (text, plan) in plans { ended.statements[text]?.plan = plan }
        ended.trim(statementsMax: ActivityStore.statementsMax, marksMax: ActivityStore.marksMax)
        stepEnded(ended, time)
    }
}
