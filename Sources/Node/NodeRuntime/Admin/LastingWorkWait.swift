import AdminAPI
import ClusterModel
import EventLoop
import LocalDatabase
import NodeCore
import SessionRuntime

/// Waits before a switchover for events and dumps to end. Clients write as usual meanwhile.
@LoopActor struct LastingWorkWait {
    static let secondsMax: Int = 20
    private static let pollMs: Int = 200

    let node: any NodeServices

    /// Calls `done` with the work that is left, once there is none, the time is up, or the node is no longer master.
    func run(seconds: Int, _ done: @escaping @LoopActor ([LastingWork]) -> Void) {
        poll(untilMs: EventLoop.nowMs() + seconds * 1000, done)
    }

    private func poll(untilMs: Int, _ done: @escaping @LoopActor ([LastingWork]) -> Void) {
        findEvents { events in
            node.clients.findLastingWork { sessions in
                let found: [LastingWork] = events + sessions
                let isHealthy: Bool = node.roles.isMaster && node.context.probe.healthProblem == nil
                guard !found.isEmpty, isHealthy, EventLoop.nowMs() < untilMs else { return done(found) }
                node.context.loop.after(milliseconds: Self.pollMs) { poll(untilMs: untilMs, done) }
            }
        }
    }

    func findEvents(_ done: @escaping @LoopActor ([LastingWork]) -> Void) {
        RunningEvent.list(in: node.context.database) { events in
            done(events.map { LastingWork(.event, name: $0.name, activity: "account \($0.user)") })
        }
    }
}
