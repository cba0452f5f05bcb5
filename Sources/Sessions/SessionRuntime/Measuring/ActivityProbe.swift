import ClusterModel
import EventLoop
import MariaDBConnector
import NodeConfig
import NodeCore
import Telemetry

/// Completes a sample of the sessions with the database's view, and takes the plans of slow statements.
final class ActivityProbe {
    private static let timeoutMs: Int = 400
    private static let planRowsMax: Int = 12
    /// The plan of a digest is taken at most this often.
    private static let planKeptMs: Int = 60_000

    private let environment: SessionEnvironment
    /// A database that hangs gets no further queries.
    private var unansweredCount: Int = 0
    private var plans: [String: (rows: [DigestActivity.PlanRow], atMs: Int)] = [:]

    init(_ environment: SessionEnvironment) { self.environment = environment }

    /// Calls `done` once, even if the database hangs.
    ///
    /// - Parameter isForOperator: whether replication's statements are wanted too, and plans are not.
    func complete(
        _ sessions: [ActiveSession],
        seenAtMs: Int,
        isForOperator: Bool,
        done: @escaping (ActivitySample) -> Void
    ) {
        var isDone: Bool = false
        func finish(_ threads: [ActivitySample.Thread]) {
            guard !isDone else { return }
            isDone = true
            var sample: ActivitySample = ActivitySample(
                sessions,
                threads: threads,
                delayMs: EventLoop.nowMs() - seenAtMs
            )
            if !isForOperator { addPlans(to: &sample) }
            done(sample)
        }
        let mayWait: Bool = sessions.contains {
            $0.activity.cause == .running && $0.activity.elapsedMs >= ActivitySample.waitMsMin
                || $0.activity.isInAttempts
        }
        guard mayWait || isForOperator, unansweredCount < 3, environment.node.isDatabaseUp else { return finish([]) }
        let timer: TimerID = environment.loop.after(milliseconds: Self.timeoutMs) { finish([]) }
        query(ActivitySample.threadsSQL) { [loop = environment.loop] in
            loop.cancel(timer)
            finish($0?.rows.decode(ActivitySample.Thread.init) ?? [])
        }
    }

    private func query(_ sql: String, done: @escaping (SmallResult?) -> Void) {
        unansweredCount += 1
        environment.administratorConnection.query(sql) { [self] in
            unansweredCount -= 1
            done(try? $0.get())
        }
    }

    /// Adds the plans that are known, and asks for one more, which the next sample gets.
    private func addPlans(to sample: inout ActivitySample) {
        let nowMs: Int = EventLoop.nowMs()
        let slowMs: Int = environment.settings.log.planThresholdMs
        plans = plans.filter { nowMs - $0.value.atMs < Self.planKeptMs }
        sample.plans = plans.mapValues(\.rows).filter { !$0.value.isEmpty }
        guard slowMs > 0,
            let (row, queryID) = sample.explainable.first(where: {
                $0.row.elapsedMs >= slowMs && plans[$0.row.key?.text ?? ""] == nil
            }),
            let connection = row.connection, let text = row.key?.text, UInt64(queryID) != nil
        else { return }
        plans[text] = ([], nowMs)
        query("SET STATEMENT max_statement_time=0.2 FOR SHOW EXPLAIN FOR \(connection)") { [self] plan in
            guard let plan else { return }
            // The connection may have gone on to another statement.
            query("SELECT QUERY_ID FROM information_schema.PROCESSLIST WHERE ID = \(connection)") { [self] now in
                guard now?.firstField == queryID else { return plans[text] = nil }
                let rows: [DigestActivity.PlanRow] = plan.rows.prefix(Self.planRowsMax).map { fields in
                    let named: [(String, String)] = zip(plan.columns, fields).compactMap { name, value in
                        value.map { (name, String($0.prefix(100))) }
                    }
                    return Dictionary(named.filter { DigestActivity.planColumns.contains($0.0) }) { first, _ in first }
                }
                plans[text] = (rows, nowMs)
            }
        }
    }
}
