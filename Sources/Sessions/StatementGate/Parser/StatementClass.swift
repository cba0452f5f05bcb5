/// The categories of statement that the rules for master and slave distinguish.
package enum StatementClass: Int, CaseIterable, Hashable, Sendable {
    /// A read without side effects.
    case read
    /// A read that takes locks or advances a sequence.
    case lockingRead
    case write
    case tableDefinition
    /// Drops tables, views, columns, partitions or routines.
    case drop
    case databaseDefinition
    case accounts
    case transaction
    /// Changes session state but no data.
    case session
    /// Would break replication, or change server state that the node manages.
    case breaksReplication
    case serverAdministration
    case serverFiles
    /// Dynamic SQL whose text isn't known before it runs.
    case opaque

    static let byRank = allCases.sorted { $0.rank < $1.rank }

    /// The precedence among the classes of one text. A higher rank means that the statement can do more.
    package var rank: Int {
        switch self {
        case .read: 0
        case .session: 1
        case .transaction: 2
        case .lockingRead: 3
        case .write: 4
        case .tableDefinition: 5
        case .drop: 6
        case .databaseDefinition: 7
        case .accounts: 8
        case .serverAdministration: 9
        case .opaque: 10
        case .serverFiles: 11
        case .breaksReplication: 12
        }
    }
}

/// The set of classes found in a text.
@usableFromInline package struct StatementClasses: OptionSet, Hashable, Sendable {
    @usableFromInline package let rawValue: UInt16

    @inlinable package init(rawValue: UInt16) { self.rawValue = rawValue }

    package init(_ statementClass: StatementClass) { rawValue = 1 << UInt16(statementClass.rawValue) }

    package func contains(_ statementClass: StatementClass) -> Bool { contains(StatementClasses(statementClass)) }

    package mutating func insert(_ statementClass: StatementClass) { formUnion(StatementClasses(statementClass)) }

    /// The members, in the order of the cases.
    package var all: [StatementClass] { StatementClass.allCases.filter { contains($0) } }

    /// The member with the highest rank, or `.read` if the set is empty.
    package var highest: StatementClass {
        if rawValue == 1 { return .read }
        return StatementClass.byRank.last { contains($0) } ?? .read
    }
}
