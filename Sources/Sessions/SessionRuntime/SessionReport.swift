import AdminAPI
import Authentication
import ClusterModel
import MariaDBConnector
import NodeLogging
import PeerProtocol
import SessionMachine

/// Tells an operator what a change of master would take from a session, or has taken.
package struct SessionReport {
    /// The text is made only if somebody reads it.
    package struct Activity: Sendable, CustomStringConvertible {
        let id: SessionID
        let user: String
        let statement: MeasuredStatement?

        package var description: String {
            "session \(id.rawValue) of account \(user)" + (statement.map { ": " + $0.digestText().prefix(100) } ?? "")
        }
    }

    package struct Risk: Sendable, CustomStringConvertible {
        let user: String
        let kinds: [StateKind]

        package var description: String { SessionReport.list(kinds) + ":" + user }
    }

    let scope: SessionScope

    private var user: String {
        let relayed: String? = scope.gatewayLogin.map { String(decoding: $0.request.user, as: UTF8.self) }
        return relayed ?? (scope.identity.account ?? scope.environment.clientAccount)?.user ?? "-"
    }

    private static func list(_ kinds: [StateKind]) -> String { kinds.map(\.rawValue).joined(separator: ",") }

    var activity: Activity {
        let statement: MeasuredStatement? = scope.replies.currentStatement ?? scope.replies.heldStatements.all.last
        return Activity(id: scope.clientSessionID ?? scope.id, user: user, statement: statement)
    }

    /// - Parameter holdsServerLocks: whether the session has a lock such as that of FLUSH TABLES WITH READ LOCK.
    func lastingWork(holdsServerLocks: Bool) -> LastingWork? {
        let isSnapshot: Bool = scope.localState.isInSnapshot
        guard isSnapshot || holdsServerLocks || scope.localPins.contains(.tableLocks) else { return nil }
        return LastingWork(isSnapshot ? .snapshot : .tableLocks, name: user, activity: activity.description)
    }

    /// The master's own clients lose their connections anyway.
    var risk: Risk? {
        let kinds: [StateKind] = scope.state.isForwarded ? scope.state.kindsAtRisk : []
        return kinds.isEmpty ? nil : Risk(user: user, kinds: kinds)
    }

    func recordEnd(with error: ReplyError, isLoginLost: Bool) {
        let kinds: [StateKind] = scope.state.lostKinds + (isLoginLost ? [.login] : [])
        if !kinds.isEmpty { return recordEnd(losing: kinds, "its state is lost") }
        guard case .node(let code) = error.code else { return }
        let isInDoubt: Bool = code == .connectionLost && !error.isRolledBack
        let reason: String = isInDoubt ? "its last work may have taken effect" : "no master could serve it"
        recordEnd(losing: [isInDoubt ? .statement : .master], reason, why: error.codeAndMessage)
    }

    func recordEnd(losing kinds: [StateKind], _ reason: String, why: String = "-") {
        if let first = kinds.first { scope.environment.meter.addEndedSession(lost: first) }
        scope.environment.log.notice(
            "a client was disconnected, because \(reason)",
            ["account": user, "lost": Self.list(kinds), "why": why]
        )
    }
}
