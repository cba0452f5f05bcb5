import AdminAPI
import ClusterModel
import EventLoop

/// Lets a slave run a drill, which spares the master's disk and processors.
@LoopActor final class SlaveDrill {
    typealias Sender = @LoopActor (BackupRequest, NodeID, @escaping @LoopActor @Sendable (AdminReply?) -> Void) -> Void

    enum Outcome {
        case ended(StepResult)
        /// No slave has taken the drill and stayed to its end.
        case noSlave
    }

    private static let pollIntervalMs: Int = 500
    private static let unansweredPollsMax: Int = 6

    private let loop: EventLoop
    private let history: String
    private var slaves: [NodeID]
    private let send: Sender
    private let done: @LoopActor (Outcome) -> Void

    /// Its requests keep it alive until it calls `done`.
    init(
        _ loop: EventLoop,
        history: String,
        slaves: [NodeID],
        send: @escaping Sender,
        done: @escaping @LoopActor (Outcome) -> Void
    ) {
        self.loop = loop
        self.history = history
        self.slaves = slaves
        self.send = send
        self.done = done
    }

    func askNextSlave() {
        guard let slave = slaves.popLast() else { return done(.noSlave) }
        send(.drill(history: history), slave) { [self] reply in
            guard case .jobStarted(let job)? = reply else { return askNextSlave() }
            poll(job, on: slave, unanswered: 0)
        }
    }

    private func poll(_ job: String, on slave: NodeID, unanswered: Int) {
        guard unanswered < Self.unansweredPollsMax else { return askNextSlave() }
        loop.after(milliseconds: Self.pollIntervalMs) { [self] in
            send(.status(job: job), slave) { [self] reply in
                guard case .job(let status)? = reply else { return poll(job, on: slave, unanswered: unanswered + 1) }
                switch status {
                case .running: poll(job, on: slave, unanswered: 0)
                case .failed(BackupJobs.lostReason): askNextSlave()
                case .failed(let reason): done(.ended(.failure("on node \(slave), \(reason)")))
                case .done: done(.ended(.succeeded))
                }
            }
        }
    }
}
