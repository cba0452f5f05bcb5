import ClusterModel

/// A request to kill a session on any node. The session is identified by the connection ID that its client got in the
/// handshake.
package struct SessionKill: Equatable, Codable, Sendable {
    /// When several event loops report an outcome for one request, the latest case in this list wins.
    package enum Outcome: String, Codable, Sendable, Comparable, CaseIterable {
        /// The session's node did not answer in time.
        case unanswered
        case unknown
        /// The session belongs to another account.
        case foreign
        case done

        private var rank: Int { Self.allCases.firstIndex(of: self) ?? 0 }

        package static func < (a: Outcome, b: Outcome) -> Bool { a.rank < b.rank }
    }

    package let targetConnectionID: UInt32
    package let killsQueryOnly: Bool
    /// Only a session of this account may be killed. Nil allows any session.
    package let restrictedToUser: String?

    package init(_ number: UInt32, isQuery: Bool, by user: String?) {
        self.targetConnectionID = number
        self.killsQueryOnly = isQuery
        self.restrictedToUser = user
    }

    /// The node that the session's client is connected to.
    package var targetNodeID: UInt32 { SessionID(targetConnectionID)?.nodeNumber ?? 0 }

    /// Nil unless the session's client is connected to a gateway.
    package var targetGatewaySlot: UInt32? { SessionID(targetConnectionID)?.gatewaySlot }

}
