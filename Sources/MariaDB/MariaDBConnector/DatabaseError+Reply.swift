package import ClusterModel

extension DatabaseError {
    /// The server's error, passed on to a client unchanged.
    package var reply: ReplyError { ReplyError(number: UInt16(clamping: number), state: sqlState, message: message) }

    /// The error for a client whose statement was not sent, because a preparatory query failed with this error.
    package var replyBeforeStatement: ReplyError { lostConnection ? PoolError.databaseDown(self).reply : reply }
}

extension PoolError {
    /// The error for a client that cannot get a database connection.
    package var reply: ReplyError {
        let advice = "end transactions sooner, try again, or raise pool.connectionsMax"
        switch self {
        case .databaseDown(let cause):
            let reason = cause.map { " (\($0.messageText))" } ?? ""
            return ReplyError(
                .databaseDown,
                "this node's own MariaDB does not answer\(reason); try again shortly, or see .status"
            )
        case .refused(let error): return error.reply
        case .exhausted(let limit):
            return ReplyError(.poolExhausted, "all \(limit) database connections of this node stayed in use; \(advice)")
        case .accountFull(let own, let limit):
            return ReplyError(
                .poolExhausted,
                """
                this account has \(own) of this node's \(limit) database connections in use, and the others are kept \
                for other accounts; \(advice)
                """
            )
        case .interrupted: return DatabaseError.interrupted.reply
        case .closed: return ReplyError(.shuttingDown, "this node is stopping; connect to another one")
        }
    }
}
