package import ClusterModel

/// The status fields of an `OK` reply to a statement, or of the end of a result set.
package struct StatementFields: Equatable, Sendable {
    /// The number of affected rows. Unused at the end of a result set, which reports a row count instead.
    package var affected: UInt64
    /// The first AUTO_INCREMENT value that the statement generated, or 0 if it generated none.
    package var insertID: UInt64
    package var warnings: UInt64
    /// For a write, its own position; for a read, the responding node's applied position. Nil if unknown, which omits the field.
    package var gtid: Position?
    /// Another result of the same request follows: a procedure's next result set, or the next of several statements.
    package var more: Bool

    package init(affected: UInt64 = 0, insertID: UInt64 = 0, warnings: UInt64 = 0, gtid: Position? = nil, more: Bool = false) {
        self.affected = affected
        self.insertID = insertID
        self.warnings = warnings
        self.gtid = gtid
        self.more = more
    }
}

/// Replies to the commands that return a single line.
extension [ReplyField] {
    package static func pong(node: NodeID, role: String) -> [ReplyField] {
        [.word("pong"), .number("node", UInt64(node.rawValue)), .text("role", role)]
    }

    /// `master` is the master's client address, or nil if no master is known.
    package static func role(_ role: String, node: NodeID, epoch: Epoch, master: NodeAddress?) -> [ReplyField] {
        [
            .number("node", UInt64(node.rawValue)), .text("role", role), .number("epoch", epoch.rawValue),
            .text("master", master?.description ?? "-"),
        ]
    }

    package static func format(_ format: ReplyFormat) -> [ReplyField] { [.text("format", format.rawValue)] }

    package static var bye: [ReplyField] { [.word("bye")] }
}

extension ReplyError {
    /// Converts an error that another node sent as text. Returns nil if this node does not know its code.
    package init?(_ failure: ReplyFailure) {
        guard let code = UInt16(failure.code).map(Code.database) ?? ProtocolErrorCode(rawValue: failure.code).map(Code.node) else { return nil }
        self.init(code: code, state: failure.state, message: failure.message)
    }
}
