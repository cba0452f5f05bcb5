import MySQLProtocol
import SchemaCatalog
import SessionMachine
import StatementGate

extension Statement {
    /// - Parameter current: the session's database.
    func mentions(_ identifiers: Set<String>?, in current: [UInt8]?) -> Mentions {
        if case .execution(let values) = form { return Mentions(identifiers, in: values.database) }
        return Mentions(identifiers, in: current)
    }

    /// An EXECUTE mentions the names in the text that it runs. A prepared statement runs in the database in which it
    /// was prepared.
    func mentions(in current: [UInt8]?, mode: LexicalMode) -> Mentions {
        let dynamic: Set<String>? = classification.dynamicStatement?.identifiers
        if classification.sessionFacts.contains(.executesPrepared) { return Mentions(inAnyDatabase: dynamic) }
        return mentions(dynamic ?? SessionFunctions.identifiers(in: sql, mode: mode), in: current)
    }
}
