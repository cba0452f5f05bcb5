import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import NodeCore
import NodeLogging
import PeerProtocol
import PeerTransport
import SystemIO

/// Finds out whether another process runs with this node's identity, as after the cloning of a machine.
///
/// The process at the member's listed address keeps its place. The other one stays out permanently, because it knows
/// neither the votes nor the acknowledgements that the member has given since the copy was made.
@LoopActor final class CopyGuard {
    private static let timeoutMs: Int = 2000
    private static let reportMs: Int = 5000

    private let context: NodeContext
    private let instance: String = String(UInt64.random(in: 0 ... .max))
    private let onRetired: @LoopActor () -> Void
    private var isAsking: Bool = false
    private var lastCopy: (address: String, atMs: Int)?

    init(_ context: NodeContext, onRetired: @escaping @LoopActor () -> Void) {
        self.context = context
        self.onRetired = onRetired
    }

    private var isCopy: Bool { context.directory.state.isCopy }
    private var listedAddress: NodeAddress? { context.membership.memberSet.member(context.id)?.address }

    /// The error for the clients of a copy.
    var refusal: ReplyError? {
        guard isCopy else { return nil }
        let advice: String = "stop it, or empty \(context.directory.path) and join the cluster as a new node"
        return ReplyError(
            .removed,
            """
            this node runs on a copy of the data directory of node \(context.id), so it neither votes nor serves; \
            \(advice)
            """
        )
    }

    var healthProblem: String? {
        guard let lastCopy, EventLoop.nowMs() - lastCopy.atMs < Self.reportMs else { return nil }
        return
            """
            A copy of this node's data directory runs at \(lastCopy.address). It takes no part: stop it, or empty it \
            and join it as a new node.
            """
    }

    /// Calls `proceed` unless this node is a copy. It waits for an answer only if the node has another address than the
    /// member.
    ///
    /// - Parameter newer: the member's address in a list that is newer than this node's own.
    func check(_ newer: NodeAddress? = nil, then proceed: @escaping @LoopActor () -> Void) {
        guard !isCopy else { return }
        guard let address = newer ?? listedAddress else { return proceed() }
        guard address.description == context.advertisedAddress else {
            return ask(address) { [self] in if !isCopy, !context.isStopping { proceed() } }
        }
        // A clone may have kept the name, which still leads to the original.
        ask(address) {}
        proceed()
    }

    /// Call this once a second. A copy keeps asking, so that the original reports it.
    func tick() {
        guard let listedAddress, isCopy || listedAddress.description != context.advertisedAddress, !isAsking else {
            return
        }
        isAsking = true
        ask(listedAddress) { [self] in isAsking = false }
    }

    private func ask(_ address: NodeAddress, done: @escaping @LoopActor () -> Void) {
        PeerClient(context, context.id, address.description).sendRequestAndClose(
            .identify(instance: instance),
            milliseconds: Self.timeoutMs
        ) {
            [self] reply in
            if case .instance(let other)? = reply, other != instance {
                retire(because: "node \(context.id) runs at \(address)")
            }
            done()
        }
    }

    /// Answers a process that has this node's identity, which may be this very process.
    func answer(_ asker: String, at address: String) -> PeerReply {
        guard asker != instance else { return .instance(instance) }
        if healthProblem == nil {
            context.log.logAndAudit(
                "a copy of a node runs elsewhere",
                ["node": "\(context.id)", "address": address],
                as: .warning
            )
        }
        lastCopy = (address, EventLoop.nowMs())
        return .instance(instance)
    }

    func retire(because why: String) {
        guard !isCopy else { return }
        context.log.logAndAudit("this node is a copy", ["why": why], as: .error)
        do throws(SystemError) { try context.directory.storeIsCopy() } catch {
            context.log.error("this node is a copy, and can't store that", ["error": "\(error)"])
            flushLogsAndExit(ExitCode.failed)
        }
        onRetired()
    }
}
