import ClusterModel
import MariaDBConnector
import NodeConfig
import StatementGate
import TextProtocol

/// What the gate says of a session's statements.
extension ClientSession {
    func read(_ sql: [UInt8], _ mode: LexicalMode) -> Result<Classification, Unsorted> {
        guard form.isText else { return service.texts.read(sql, mode: mode, prepared: prepared) }
        return sql.withUnsafeBytes { classify($0, mode: mode, prepared: prepared) }
    }

    func refusal(of result: Result<Classification, Unsorted>) -> ReplyError? {
        // As MariaDB answers where nothing but comments or semicolons came.
        if case .failure(let unsorted) = result, unsorted.reason == .empty {
            return ReplyError(number: 1065, state: "42000", message: Array("Query was empty".utf8))
        }
        // What a slave forwarded is held to a slave's rules here, too.
        return (tellsHold ? refusal(of: result, as: .slave) : nil) ?? refusal(of: result, as: service.role)
    }

    func refusal(of result: Result<Classification, Unsorted>, as role: Role) -> ReplyError? {
        var options = service.gateOptions(of: local.account, in: local.database)
        if local.keepsConnection {
            (options.multiStatements, options.clientFiles) = (service.settings.mysql.multiStatements && takesSeveral, local.options.sendsFiles)
        }
        guard
            case .refuse(let refusal) = decide(
                result, role: role, options: options, session: local.shape, master: service.masterWords)
        else { return nil }
        return ReplyError(ProtocolErrorCode(rawValue: refusal.code.rawValue) ?? .unknownStatement, refusal.message)
    }

    /// On a slave, what is prepared is prepared on the master, but for what a READ ONLY transaction prepares here.
    private var prepared: PreparedStatements {
        service.role == .master || local.inTransaction ? local.prepared : forwarded?.prepared ?? local.prepared
    }
}
