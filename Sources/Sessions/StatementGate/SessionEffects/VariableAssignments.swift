/// The session variables that a text assigns. `autocommit` is left out, because the server reports it with every reply.
package struct VariableAssignments: Sendable, Equatable {
    package static let isolation = "tx_isolation", accessMode = "tx_read_only"
    static let characterSets = ["character_set_client", "character_set_results", "collation_connection"]

    /// Setting one name of a pair sets the other.
    private static let synonyms = [
        "transaction_isolation": isolation, "transaction_read_only": accessMode,
        "character_set_connection": "collation_connection", "character_set_server": "collation_server",
        "storage_engine": "default_storage_engine", "tmp_memory_table_size": "tmp_table_size",
    ]
    /// Statements use these values up or change them, so they mean nothing on another connection.
    private static let consumedNames: Set<String> = [
        "insert_id", "last_insert_id", "identity", "rand_seed1", "rand_seed2", "character_set_database",
        "collation_database",
    ]
    /// The server does not return these values in a form that can be assigned.
    private static let unreadableNames: Set<String> = ["timestamp", "system_versioning_asof", "role"]
    /// An assignment changes only the flags that it names.
    private static let flagSetNames: Set<String> = ["optimizer_switch", "optimizer_trace"]

    package private(set) var names: Set<String> = []
    /// Whether the text is a SET of literals, which has the same effect on any connection.
    package private(set) var isConstant = true
    /// Whether a plain COMMIT or ROLLBACK may now chain or disconnect. The node routes and replays them by their text,
    /// so it must not move such a session to another connection.
    private var changesCompletion: Bool = false

    package init() {}

    /// Whether another connection can be given the same values.
    package var isCopyable: Bool {
        !changesCompletion && names.isDisjoint(with: Self.consumedNames)
            && (isConstant || names.isDisjoint(with: Self.unreadableNames))
    }

    /// Whether a new value of the variable is known without further reading.
    package func explainsChange(of name: String) -> Bool {
        name == "autocommit" || names.contains(Self.canonicalName(name))
    }

    /// Adds variables that the server has reported as changed, although the text does not name them.
    package mutating func addHidden(_ names: [String]) { for name in names { add(name, literal: nil) } }

    static func changesCompletion(_ name: String, to literal: String?) -> Bool {
        name == "completion_type" && !["0", "no_chain", "default"].contains(literal)
    }

    package static func canonicalName(_ name: String) -> String { synonyms[name] ?? name }

    /// - Parameter literal: the lowercase value, or nil if it is an expression.
    mutating func add(_ name: String, literal: String?) {
        let name = Self.canonicalName(name)
        if Self.changesCompletion(name, to: literal) { changesCompletion = true }
        // The access mode is read back, because the node must know its value.
        if name == "autocommit" || name == Self.accessMode || !Self.isConstant(literal, for: name) {
            isConstant = false
        }
        if name != "autocommit", !name.hasPrefix("session_track_s") { names.insert(name) }
    }

    /// Adds the assignments of a text that does not run as it is written, such as dynamic SQL.
    mutating func addIndirect(_ other: VariableAssignments) {
        formUnion(other)
        isConstant = false
    }

    mutating func formUnion(_ other: VariableAssignments) {
        names.formUnion(other.names)
        isConstant = isConstant && other.isConstant
        changesCompletion = changesCompletion || other.changesCompletion
    }

    private static func isConstant(_ literal: String?, for name: String) -> Bool {
        // Backslashes and other characters than ASCII depend on the session's lexical mode.
        guard let literal, literal.utf8.allSatisfy({ $0 < 0x80 && $0 != UInt8(ascii: "\\") }) else { return false }
        if flagSetNames.contains(name) { return false }
        if literal == "default" { return unreadableNames.contains(name) }
        return !["current_", "utc_", "localtime"].contains(where: literal.hasPrefix)
    }
}
