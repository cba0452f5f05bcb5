import ClusterModel
import MySQLProtocol

/// An error in MariaDB's wire format. The node's own errors are given MariaDB error numbers to which drivers and pools
/// react correctly.
struct MySQLError {
    let packet: ERRPacket
    /// Whether the connection is closed after the error, so that the client reconnects, possibly to another node.
    let endsConnection: Bool

    init(_ error: ReplyError) {
        switch error.code {
        case .database(let number):
            packet = ERRPacket(code: number, state: error.sqlState, bytes: error.message)
            endsConnection = number == Kind.connectionKilled.number || number == Self.lockedAccountNumber
        case .node(let word):
            let kind = error.isRolledBack ? .deadlock : Kind(word)
            packet = ERRPacket(
                code: kind.number,
                state: kind.sqlState,
                message: "\(word.rawValue): \(error.isRolledBack ? Self.rolledBackMessage : error.messageText)"
            )
            endsConnection = kind == .connectionKilled
        }
    }

    /// ER_ACCOUNT_HAS_BEEN_LOCKED
    private static let lockedAccountNumber: UInt16 = 4151
    private static let rolledBackMessage =
        "the connection to the master or its database was lost: the transaction is rolled back, begin it again"

    /// The MariaDB errors that a node's errors map to, chosen by how clients react to them.
    enum Kind: CaseIterable {
        /// ER_LOCK_DEADLOCK: the transaction was rolled back, and can be retried.
        case deadlock
        /// ER_LOCK_WAIT_TIMEOUT: the statement did not run, and can be retried.
        case lockWaitTimeout
        /// ER_CONNECTION_KILLED: pools discard the connection.
        case connectionKilled
        /// ER_SPECIFIC_ACCESS_DENIED_ERROR
        case accessDenied
        /// ER_NOT_SUPPORTED_YET
        case notSupported
        /// ER_PARSE_ERROR
        case parseError
        /// ER_CANT_EXECUTE_IN_READ_ONLY_TRANSACTION
        case readOnlyTransaction
        /// ER_ACCESS_DENIED_ERROR
        case wrongLogin
        /// ER_CON_COUNT_ERROR
        case tooManyConnections
        /// ER_NET_PACKET_TOO_LARGE
        case packetTooLarge
        /// ER_OUT_OF_RESOURCES
        case outOfResources
        /// ER_DUP_ENTRY
        case duplicate
        /// ER_UNKNOWN_ERROR
        case other

        var number: UInt16 {
            switch self {
            case .deadlock: 1213
            case .lockWaitTimeout: 1205
            case .connectionKilled: 1927
            case .accessDenied: 1227
            case .notSupported: 1235
            case .parseError: 1064
            case .readOnlyTransaction: 1792
            case .wrongLogin: 1045
            case .tooManyConnections: 1040
            case .packetTooLarge: 1153
            case .outOfResources: 1041
            case .duplicate: 1062
            case .other: 1105
            }
        }

        var sqlState: String {
            switch self {
            case .deadlock: "40001"
            case .connectionKilled: "70100"
            case .accessDenied, .notSupported, .parseError: "42000"
            case .readOnlyTransaction: "25006"
            case .wrongLogin: "28000"
            case .tooManyConnections: "08004"
            case .packetTooLarge: "08S01"
            case .duplicate: "23000"
            case .lockWaitTimeout, .outOfResources, .other: "HY000"
            }
        }

        init(_ word: ProtocolErrorCode) {
            switch word {
            case .idGone: self = .deadlock
            case .masterUnreachable, .notReady, .poolExhausted, .staleRead, .waitTimeout, .idOpen:
                self = .lockWaitTimeout
            // The statement's outcome is unknown, or this node cannot serve. Disconnecting makes the client start
            // afresh, possibly on another node.
            case .connectionLost, .noQuorum, .databaseDown, .removed, .shuttingDown, .idleTimeout:
                self = .connectionKilled
            case .dropRefused, .databaseRefused, .adminRefused, .nodeOwned, .filesRefused: self = .accessDenied
            case .notRepeatable, .dynamicRefused: self = .notSupported
            case .multiRefused, .unknownStatement, .unknownCommand, .badRequest: self = .parseError
            case .variableRefused, .notMaster: self = .readOnlyTransaction
            case .auth, .authRequired: self = .wrongLogin
            case .tooManyConnections: self = .tooManyConnections
            case .lineTooLong: self = .packetTooLarge
            case .memoryLimit: self = .outOfResources
            case .idCommitted: self = .duplicate
            case .unknownNode, .diagnosticsGone, .verifyRunning, .verifyFailed: self = .other
            }
        }
    }
}
