/// Describes what could make a SQL text give different results when slaves re-execute it: session settings, table state
/// or nondeterministic values.
package struct Determinism: Sendable, Equatable {
    package internal(set) var ddlKinds: DDLKinds = []
    /// The sources of nondeterminism that the text alone reveals, in order.
    package internal(set) var nondeterminismReasons: [NondeterminismReason] = []
    /// The text's own assignments to variables that affect DDL. The session's state does not show them before the text
    /// runs.
    package internal(set) var settings: [Setting] = []
    /// The table checks to run against the server before the text executes.
    package internal(set) var tablePreconditions: [TablePrecondition] = []
    /// The offset at which ENGINE can be inserted into a CREATE TABLE that names none, or nil if there is no such
    /// offset.
    package internal(set) var engineInsertionOffset: Int?

    package init() {}
    init(looks: [TablePrecondition]) { self.tablePreconditions = looks }

    package struct Setting: Sendable, Hashable {
        package enum Scope: Sendable, Hashable {
            /// SET GLOBAL
            case server
            /// SET STATEMENT … FOR
            case statement
            /// SET inside a stored program or a compound statement.
            case body
            /// A plain SET, possibly among other statements.
            case session
        }

        /// The lowercase variable name.
        package let name: String
        /// The assigned value, or nil if it is not a literal.
        package let value: String?
        package let scope: Scope
    }

    mutating func formUnion(_ other: Determinism) {
        ddlKinds.formUnion(other.ddlKinds)
        for obstacle in other.nondeterminismReasons where !nondeterminismReasons.contains(obstacle) {
            nondeterminismReasons.append(obstacle)
        }
        for setting in other.settings where !settings.contains(setting) { settings.append(setting) }
        for look in other.tablePreconditions where !tablePreconditions.contains(look) {
            tablePreconditions.append(look)
        }
    }

    /// Returns the analysis for a statement in a stored program or compound statement. Its tables cannot be checked in
    /// advance, so each check is replaced by its assumed result.
    func withoutTableChecks() -> Determinism {
        var found = self
        for look in tablePreconditions where !look.isAssumedToPass { found.addReason(look.failureReason) }
        found.tablePreconditions = []
        return found
    }

    mutating func addReason(_ obstacle: NondeterminismReason) {
        if !nondeterminismReasons.contains(obstacle) { nondeterminismReasons.append(obstacle) }
    }
}

/// A check of a table on the server, made before DDL on that table runs.
package struct TablePrecondition: Sendable, Hashable {
    package enum Requirement: Sendable, Hashable {
        /// The table has no rows.
        case isEmpty
        /// The table has at most one row, or InnoDB stores its rows in key order, which is the same on every node.
        case hasStableRowOrder
        /// The table has a PRIMARY or UNIQUE key other than the listed ones.
        case hasUniqueKey(besides: [[UInt8]])
        /// The table has a UNIQUE key other than the listed ones, or has no SPATIAL key.
        case hasUniqueKeyIfSpatial(besides: [[UInt8]])
        /// The table is not a temporary table of the session.
        case isPermanent
        /// No foreign key of the table has a cascading action.
        case hasNoCascade
        /// The table is not system-versioned.
        case isUnversioned
        /// No foreign key refers to a table of the database. This check names only a database.
        case hasNoReferencedTables
        /// The changes add no column that MariaDB replicates wrongly. Without changes, the table is copied, and must
        /// have no such column.
        case hasReplicableColumns(after: [ColumnChange])
    }

    package enum OrderExemption: Sendable, Hashable {
        /// Every row has a number in this existing column, which becomes AUTO_INCREMENT.
        case isNumbered(column: [UInt8])
        /// The table has no unique key, so ALTER IGNORE finds no duplicates.
        case hasNoUniqueKey
    }

    /// The table's database, or nil for the session's current database.
    package let database: [UInt8]?
    package let table: [UInt8]
    package let requirement: Requirement
    /// A condition under which the requirement need not hold, because the statement then does not depend on the order
    /// of the rows.
    package var exemption: OrderExemption?
    /// Whether the statement certainly runs under the `sql_mode` that the session has at the check.
    package var hasSessionSQLMode: Bool = false
    /// The reason to report if the check fails.
    package let failureReason: NondeterminismReason

    /// Whether the check is assumed to pass if it cannot be run.
    var isAssumedToPass: Bool {
        switch requirement {
        case .isEmpty, .hasStableRowOrder, .hasUniqueKey, .hasNoReferencedTables: false
        case .hasUniqueKeyIfSpatial, .isPermanent, .hasNoCascade, .isUnversioned: true
        case .hasReplicableColumns(let changes):
            !changes.contains { if case .define(let column, _) = $0 { column.isStoredExpression } else { false } }
        }
    }
}
