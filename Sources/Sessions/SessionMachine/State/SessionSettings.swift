import MySQLProtocol
import StatementGate

/// A constant SET statement that gives some session variables their values on any connection.
package struct SessionSetting: Equatable, Sendable {
    package static let readOnly = SessionSetting(
        [VariableAssignments.accessMode],
        Array("SET SESSION TRANSACTION READ ONLY".utf8)
    )
    package static let readWrite = SessionSetting(
        [VariableAssignments.accessMode],
        Array("SET SESSION TRANSACTION READ WRITE".utf8)
    )

    /// The `variables` of the setting that assigns all user variables.
    package static let userVariables: Set<String> = ["@"]

    /// The limit for the values of all user variables together.
    package static let userVariableBytesMax: Int = 256 << 10

    /// The variables that it assigns. It is empty if they are not known.
    package let variables: Set<String>
    package let sql: [UInt8]

    package init(_ variables: Set<String>, _ sql: [UInt8]) {
        self.variables = variables
        self.sql = sql
    }

    package init(userVariables names: [String], _ sql: [UInt8]) {
        self.init(Set(names.map { "@" + $0.lowercased() }), sql)
    }

    var assignsUserVariables: Bool { variables.first?.hasPrefix("@") == true }

    /// Whether an earlier setting has no effect that outlasts this one.
    func overrides(_ earlier: SessionSetting) -> Bool {
        if variables == Self.userVariables { return earlier.assignsUserVariables }
        return !earlier.variables.isEmpty && earlier.variables.isSubset(of: variables)
    }
}

/// The values of a session's variables. Each was evaluated once, and every connection of the session receives a copy.
struct SessionSettings: Equatable {
    static func == (one: SessionSettings, other: SessionSettings) -> Bool { one.statements == other.statements }
    private static let countMax = 256
    private static let roleVariables: Set<String> = ["role"]

    /// A database that the session had entered before it took its present role, which may not grant it.
    struct DatabaseEntry {
        let database: [UInt8]
        /// It is nil for the account's default role.
        let role: SessionSetting?
    }

    /// The entries are in order. Each has the `version` that adding it produced.
    private var entries: [(version: Int, setting: SessionSetting)] = [] {
        didSet { hasUserVariables = entries.contains { $0.setting.assignsUserVariables } }
    }
    private(set) var hasUserVariables: Bool = false
    private(set) var version = 0
    private var databaseEntry: DatabaseEntry?
    /// The `wait_timeout` that the client chose, in seconds.
    private(set) var waitTimeoutSeconds: Int?

    var statements: [[UInt8]] { statements(after: 0).map(\.sql) }
    var hasRoom: Bool { entries.count < Self.countMax }
    /// A value takes up to twice its size in a setting.
    func hasRoom(forUserVariables new: SessionSetting) -> Bool {
        let kept: [SessionSetting] = entries.map(\.setting).filter { $0.assignsUserVariables && !new.overrides($0) }
        return hasRoom && kept.reduce(new.sql.count) { $0 + $1.sql.count } <= 2 * SessionSetting.userVariableBytesMax
    }

    /// Whether the user variables of this setting have its values already.
    func isCurrent(_ setting: SessionSetting) -> Bool {
        let last = entries.last {
            $0.setting.variables == SessionSetting.userVariables
                || !$0.setting.variables.isDisjoint(with: setting.variables)
        }
        return last?.setting == setting
    }

    var setsTimestamp: Bool {
        entries.contains { $0.setting.variables.contains("timestamp") || $0.setting.variables.isEmpty }
    }
    var role: SessionSetting? { entries.last { $0.setting.variables == Self.roleVariables }?.setting }
    var isReadOnly: Bool { entries.contains { $0.setting == .readOnly } }

    /// Whether the client has asked for REPEATABLE READ, as dump programs do before they begin their snapshot.
    var choosesRepeatableRead: Bool { choosesIsolation("REPEATABLE") }
    var choosesSerializable: Bool { choosesIsolation("SERIALIZABLE") }

    private func choosesIsolation(_ word: String) -> Bool {
        let isolation = entries.last { $0.setting.variables.contains(VariableAssignments.isolation) }
        return isolation.map { String(decoding: $0.setting.sql, as: UTF8.self).uppercased().contains(word) } ?? false
    }

    func statements(after version: Int) -> [(version: Int, sql: [UInt8])] {
        entries.filter { $0.version > version }.map { ($0.version, $0.setting.sql) }
    }

    func hasRole(after version: Int) -> Bool {
        entries.contains { $0.version > version && $0.setting.variables == Self.roleVariables }
    }

    /// Returns nil if the session has entered the database under its present role.
    func entry(into database: [UInt8]?) -> DatabaseEntry? { databaseEntry?.database == database ? databaseEntry : nil }

    /// Returns the statements for a new local connection, which enters the database after them unless one does.
    func statements(in database: [UInt8]?) -> [[UInt8]] {
        // The connection would read any other name in the character set of its login.
        guard let entry = entry(into: database), entry.database.allSatisfy({ $0 < 0x80 }) else { return statements }
        return (entry.role.map { [$0.sql] } ?? []) + [SQLText.useStatement(entry.database)] + statements
    }

    /// Adds a setting that was made in this database, and drops the earlier ones that it overrides.
    mutating func add(_ setting: SessionSetting, in database: [UInt8]?) {
        if setting.variables == Self.roleVariables, entry(into: database) == nil {
            databaseEntry = database.map { DatabaseEntry(database: $0, role: role) }
        }
        entries.removeAll { setting.overrides($0.setting) }
        version += 1
        if setting.variables.contains("wait_timeout") { waitTimeoutSeconds = Self.waitTimeoutSeconds(in: setting.sql) }
        entries.append((version, setting))
    }

    /// Reads the number that a constant SET gives to `wait_timeout`. The server raises 0 to 1.
    private static func waitTimeoutSeconds(in sql: [UInt8]) -> Int? {
        let words = String(decoding: sql, as: UTF8.self).lowercased().split {
            !$0.isLetter && !$0.isNumber && $0 != "_"
        }
        return words.lastIndex(of: "wait_timeout").flatMap { words[$0...].dropFirst().first }.flatMap { Int($0) }.map {
            max(1, $0)
        }
    }

    mutating func remove(version: Int) { entries.removeAll { $0.version == version } }
    mutating func removeAll() {
        entries = []
        databaseEntry = nil
        waitTimeoutSeconds = nil
    }
}
