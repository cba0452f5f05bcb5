package import AdminAPI
package import ClusterModel
package import Consensus
import DataDirectory
package import EventLoop
import LocalDatabase
import NodeCore
import NodeLogging
package import Replication
import SystemIO

/// The role of a node that only votes: it responds to the leader's heartbeats and stores the in-sync set. It holds no
/// data.
@LoopActor package final class WitnessRole: FollowingRole, Follower {
    private static let tickIntervalMs = 500

    private let context: NodeContext
    private let scope: RoleScope
    private unowned let delegate: any SlaveDelegate
    /// An arbitrary value: a witness refuses every statement before its role is checked.
    package let statementRole = Role.slave
    package private(set) lazy var link = LeaderLink(delegate, scope, for: self)
    package let notReady: ReplyError? = nil
    package let writeRefusal: ReplyError? = nil
    package let stalenessMs: Int? = nil

    /// - Parameter master: the first address to try.
    package init(_ host: any SlaveDelegate, master: NodeAddress?) {
        context = host.context
        scope = RoleScope(context.loop)
        self.delegate = host
        if let master { link.follow(master) }
    }

    package func begin() {
        link.begin()
        scheduleTick()
    }

    private func scheduleTick() {
        scope.after(milliseconds: Self.tickIntervalMs) { [self] in
            link.tick()
            scheduleTick()
        }
    }

    package func stop() {
        scope.end(self)
        link.stop()
    }

    // MARK: The link

    package func adoptNodeID(_ id: NodeID, _ done: @escaping @LoopActor () -> Void) { done() }
    package func leaderAdmittedNode() { link.requestLog([]) }
    package func linkEnded() {}

    package func perform(_ action: ReceiverMachine.Action) {
        switch action {
        case .resumeAt:
            link.startAcceptingEvents()
            delegate.caughtUpWithLeader()
            context.log.notice("following the master as a witness", ["master": masterDescription])
            link.reportProgress()
        // a witness holds no log
        case .heartbeatReceived, .committed, .readAnswer, .binlogMissing, .format, .append, .dropOpenGroup: break
        case .send, .joined, .storeMemberList, .close: break  // handled by the link
        }
    }

    // MARK: Voting

    /// The stored in-sync set. A witness votes only for these nodes, because it knows nothing else about any node's
    /// log.
    package var inSyncNodes: [NodeID] { context.directory.state.inSyncRecord?.members ?? [] }

    /// Stores the leader's in-sync record if it is newer than the stored one. Returns the record now on disk, or nil if
    /// storing failed.
    package func storeInSyncRecord(_ record: InSyncRecord) -> InSyncRecord? {
        guard record.isNewer(than: context.directory.state.inSyncRecord) else {
            return context.directory.state.inSyncRecord
        }
        do throws(SystemError) { try context.directory.store(record) } catch {
            context.log.error(
                "the in-sync set could not be stored, so the master gets no response",
                ["error": "\(error)"]
            )
            return nil
        }
        context.log.notice("stored the master's in-sync set", ["nodes": inSyncDescription, "epoch": "\(record.epoch)"])
        return record
    }

    private var inSyncDescription: String {
        inSyncNodes.isEmpty ? "-" : inSyncNodes.map { "\($0)" }.joined(separator: ",")
    }

    // MARK: Status

    package var progressReport: Frame.Ack {
        Frame.Ack(
            received: .start,
            applied: .start,
            state: context.probe.isDiskStalled ? .diskStalled : .voting,
            heartbeat: link.lastHeartbeatNumber,
            members: "\(context.membership.memberSet.stamp)"
        )
    }

    private var state: MemberState { link.state == .receiving ? .voting : link.state.memberState }

    package func nodes() -> [NodeStatus] {
        let own = NodeStatus(
            id: context.id,
            role: .witness,
            address: context.advertisedAddress,
            state: state,
            received: .start,
            applied: .start,
            lagMs: nil,
            lastSeenMs: 0
        )
        let heartbeat = link.lastHeartbeat
        return (heartbeat?.nodes ?? []).heard(
            msAgo: heartbeat == nil ? 0 : EventLoop.nowMs() - link.lastHeartbeatMs,
            isMasterHeard: link.hasHeartbeatOnLink,
            own: own
        )
    }

    package var statusFields: [StatusField] {
        let heard =
            link.lastHeartbeat.map { _ in
                [StatusField("master.last_heard_ms", EventLoop.nowMs() - link.lastHeartbeatMs)]
            } ?? []
        return [StatusField("in_sync", inSyncDescription), StatusField("link", linkDescription)] + heard
    }

    private var masterDescription: String { link.leaderAddress?.description ?? "a master that is not known yet" }

    private var linkDescription: String {
        switch link.state {
        case .connecting: "connecting to \(masterDescription)"
        case .receiving: "attending \(masterDescription)"
        case .away(let why), .refused(let why), .gone(let why), .journalFailed(let why):
            "\(link.state.memberState): \(why)"
        }
    }

    package var health: Health {
        switch link.state {
        case .receiving:
            .healthy("this witness hears its master, and would vote for these nodes: \(inSyncDescription).")
        case .connecting, .away:
            .problem("This witness \(link.unreachableDescription); it tries again, and votes meanwhile.")
        case .refused(let why), .gone(let why), .journalFailed(let why):
            .problem("This witness was refused by its master: \(why)")
        }
    }

    // MARK: Requirements that apply only to data nodes

    package func databaseIsUp(_ done: @escaping @LoopActor (StepResult) -> Void) { done(.succeeded) }
    package func databaseIsDown() {}
    package func databaseFailed(_ why: String) -> Bool { false }
    package func linkArrived(_ channel: Channel, rest: [UInt8]) { delegate.refuseLink(channel, of: "witness") }
    package func confirmedPosition(_ done: @escaping @LoopActor (Result<Position, ReplyError>) -> Void) {
        done(.failure(.witnessRefusal(master: delegate.masterDescription)))
    }

}
