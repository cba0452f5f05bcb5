import Dispatch
import EventLoop
import NodeLogging
import Synchronization

/// Notices that an event loop no longer runs what is posted to it, and tells the log and systemd.
///
/// It runs on a queue of its own, because any loop may be the one that hangs. It counts its ticks instead of the time,
/// so that a pause of the whole process does not look like a hang.
package final class LoopWatchdog: Sendable {
    private static let unansweredTicksMax: Int = 10

    private let queue: DispatchQueue = DispatchQueue(label: "ddbnode.watchdog")
    private let tickMs: Int
    /// The number of ticks for which each loop's probe has been on its way, by the loop's name.
    private let unansweredTicks: Mutex<[String: Int]> = Mutex([:])

    init(tickMs: Int = 1000) { self.tickMs = tickMs }

    package var healthProblem: String? {
        let hungLoop: String? = unansweredTicks.withLock {
            $0.filter { $0.value >= Self.unansweredTicksMax }.keys.min()
        }
        return hungLoop.map {
            "The event loop \($0) hangs. Kill this process and start it again, unless its supervisor does so."
        }
    }

    /// Feeds systemd's watchdog, unless a loop hangs. The main loop calls this regularly.
    package func reportAlive(status: @autoclosure () -> String) {
        if ServiceNotifier.isActive, healthProblem == nil { ServiceNotifier.reportAlive(status: status()) }
    }

    /// Probes these loops, which are given by name, for as long as the watchdog exists.
    func watch(_ loops: [String: LoopExecutor], log: NodeLog) {
        queue.asyncAfter(deadline: .now() + .milliseconds(tickMs)) { [weak self] in
            guard let self else { return }
            for (name, executor) in loops { tick(name, executor, log) }
            if let healthProblem { ServiceNotifier.report(status: healthProblem) }
            watch(loops, log: log)
        }
    }

    private func tick(_ name: String, _ executor: LoopExecutor, _ log: NodeLog) {
        let ticks: Int? = unansweredTicks.withLock {
            $0[name] = $0[name].map { $0 + 1 } ?? 0
            return $0[name]
        }
        if ticks == Self.unansweredTicksMax { log.error("an event loop hangs", ["loop": name]) }
        guard ticks == 0 else { return }
        executor.post { [self] in
            let waitedTicks: Int = unansweredTicks.withLock { $0.removeValue(forKey: name) } ?? 0
            if waitedTicks >= Self.unansweredTicksMax { log.notice("the event loop runs again", ["loop": name]) }
        }
    }
}
