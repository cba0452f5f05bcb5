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

    /// The text of an EXECUTE does not show what it runs.
    func mentions(in current: [UInt8]?, mode: LexicalMode) -> Mentions {
        mentions(classification.sessionFacts.contains(.executesPrepared) ? nil : SessionFunctions.identifiers(in: sql, mode: mode), in: current)
    }
}
