package import StatementGate

/// The properties of an object for which a node treats the statements that reach it specially.
package struct SchemaTraits: OptionSet, Hashable, Sendable {
    package let rawValue: UInt32
    package init(rawValue: UInt32) { self.rawValue = rawValue }
    private init(bit: UInt32) { rawValue = 1 << bit }

    /// A routine, a trigger or a view reads these counts of its caller. They take the three lowest bits.
    package init(reading counts: EarlierCounts) { rawValue = UInt32(counts.rawValue) }

    /// The definition has changed, and has not been read again.
    package static let staleTable: SchemaTraits = SchemaTraits(bit: 3)
    package static let staleRoutine: SchemaTraits = SchemaTraits(bit: 4)
    package static let stale: SchemaTraits = [.staleTable, .staleRoutine]

    package static let sequence: SchemaTraits = SchemaTraits(bit: 5)
    package static let view: SchemaTraits = SchemaTraits(bit: 6)
    /// A function or a package, which a query can call.
    package static let function: SchemaTraits = SchemaTraits(bit: 7)
    package static let nonTransactional: SchemaTraits = SchemaTraits(bit: 8)
    package static let memory: SchemaTraits = SchemaTraits(bit: 9)
    package static let versioned: SchemaTraits = SchemaTraits(bit: 10)
    package static let hasTrigger: SchemaTraits = SchemaTraits(bit: 11)
    /// A column's default calls `NEXTVAL()`.
    package static let drawsByDefault: SchemaTraits = SchemaTraits(bit: 13)
    package static let readsLastValue: SchemaTraits = SchemaTraits(bit: 14)
    /// A view reads session state such as `LAST_INSERT_ID()`, or calls a stored function.
    package static let sessionView: SchemaTraits = SchemaTraits(bit: 15)
    package static let runsDynamicSQL: SchemaTraits = SchemaTraits(bit: 16)
    /// A routine may leave state without the server reporting it, such as a user variable or a lock.
    package static let leavesState: SchemaTraits = SchemaTraits(bit: 17)
    /// A program may leave a temporary table, a lock, a prepared statement or a transaction's characteristics.
    package static let leavesMoreThanVariables: SchemaTraits = SchemaTraits(bit: 18)
    package static let assignsVariable: SchemaTraits = SchemaTraits(bit: 19)
    /// A routine may run DDL or an account statement.
    package static let defines: SchemaTraits = SchemaTraits(bit: 20)
    /// A routine may run an account statement that keeps its changes if it fails.
    package static let changesAccounts: SchemaTraits = SchemaTraits(bit: 21)
    /// A definition may take a named lock or set a role.
    package static let takesLockOrRole: SchemaTraits = SchemaTraits(bit: 22)
    package static let createsTemporaryTable: SchemaTraits = SchemaTraits(bit: 23)
    package static let readsConnectionID: SchemaTraits = SchemaTraits(bit: 24)
    /// A definition uses the server's own IDs of its connections, as the process list and `KILL` do.
    package static let usesThreadIDs: SchemaTraits = SchemaTraits(bit: 25)
    /// One definition, or those that a known text reaches, have both of the last two traits.
    package static let comparesConnectionID: SchemaTraits = SchemaTraits(bit: 26)
    /// The server does not always report the state that an object with one of these traits leaves in its session.
    package static let leavesHiddenState: SchemaTraits = [.assignsVariable, .takesLockOrRole, .createsTemporaryTable]

    mutating func addComparison() {
        if isSuperset(of: [.readsConnectionID, .usesThreadIDs]) { insert(.comparesConnectionID) }
    }

    var members: [SchemaTraits] { (0..<UInt32(UInt32.bitWidth)).map(SchemaTraits.init(bit:)).filter(contains) }
}
