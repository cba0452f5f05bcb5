package import ClusterModel

/// Replies to the commands that return a single line.
extension [ReplyField] {
    package static func pong(node: NodeID, role: String) -> [ReplyField] {
        [.bareKey("pong"), .number("node", UInt64(node.rawValue)), .text("role", role)]
    }

    /// `master` is the master's client address, or nil if no master is known.
    package static func role(_ role: String, node: NodeID, epoch: Epoch, master: NodeAddress?) -> [ReplyField] {
        [
            .number("node", UInt64(node.rawValue)), .text("role", role), .number("epoch", epoch.rawValue),
            .text("master", master?.description ?? "-"),
        ]
    }

    package static func format(_ format: ReplyFormat) -> [ReplyField] { [.text("format", format.rawValue)] }

    package static var bye: [ReplyField] { [.bareKey("bye")] }
}

extension ReplyError {
    /// Converts an error that another node sent as text. Returns nil if this node does not know its code.
    package init?(_ failure: ReplyFailure) {
        guard
            let code = UInt16(failure.code).map(Code.database)
                ?? ProtocolErrorCode(rawValue: failure.code).map(Code.node)
        else { return nil }
        self.init(code: code, state: failure.sqlState, message: failure.message)
    }
}
