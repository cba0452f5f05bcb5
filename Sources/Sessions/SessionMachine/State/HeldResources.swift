import StatementGate

/// The first value in the reply to a statement about named locks.
package enum LockReply: Sendable {
    case one, zeroOrNull
    /// The statement has run, and has no result set or a value in another form, such as UTF-16.
    case other

    /// A text row has the value's length first. A binary row has a header and a bitmap of NULLs.
    package init(row: some Collection<UInt8>) {
        let isAnyOf: ([[UInt8]]) -> Bool = { $0.contains { row.starts(with: $0) } }
        self =
            isAnyOf([[1, UInt8(ascii: "1")], [0, 0, 1]])
            ? .one : isAnyOf([[1, UInt8(ascii: "0")], [0xfb], [0, 0, 0], [0, 4]]) ? .zeroOrNull : .other
    }
}

/// The named locks and temporary tables that a connection may hold. It overestimates, so a connection is released only
/// if it has none.
struct HeldResources {
    private static let countMax = 1000

    /// One entry for each acquisition, with the lock's name if that is known. Nil if the number is unknown.
    private var locks: [[UInt8]?]? = []
    /// Nil if the tables are unknown.
    private var temporaryTables: Set<TemporaryTableUse.Table>? = []

    private(set) var knownLocks: KnownLocks = KnownLocks()

    var mayHoldLocks: Bool { locks?.isEmpty != true }
    var mayHaveTemporaryTables: Bool { temporaryTables?.isEmpty != true }

    /// - Parameter reply: nil if the statement has failed, or has returned no row, as with a cursor. It may then have
    ///   run or not.
    mutating func recordLockUse(of statement: Statement?, reply: LockReply?, mode: LexicalMode) {
        record(statement.map { NamedLockUse($0.sql, $0.classification, mode: mode) } ?? .unknown, reply: reply)
        if let statement {
            knownLocks.record(statement, reply: reply, mode: mode)
        } else {
            knownLocks.becameUncertain()
        }
        if !mayHoldLocks { knownLocks = KnownLocks() }
    }

    private mutating func record(_ use: NamedLockUse, reply: LockReply?) {
        switch use {
        case .acquire(let name, let returnsResult): if !returnsResult || reply != .zeroOrNull { locks?.append(name) }
        case .release(let name, let returnsResult):
            guard let held = locks, let reply else { return }
            let named = name == nil ? nil : held.firstIndex(of: name)
            if let index = named ?? (returnsResult && reply == .one ? held.indices.first : nil) {
                // If another entry stands in for the released lock, the remaining names are no longer certain.
                locks = named == nil ? held.dropFirst().map { _ in nil } : Array(held[..<index] + held[(index + 1)...])
            }
        case .releaseAll: if reply != nil { locks = [] }
        case .acquireAtMost(let count): locks?.append(contentsOf: repeatElement(nil, count: count))
        case .unknown: locks = nil
        }
        if let count = locks?.count, count > Self.countMax { locks = nil }
    }

    mutating func record(_ use: TemporaryTableUse, succeeded: Bool) {
        switch use {
        case .create(let table): if succeeded { temporaryTables?.insert(table) }
        case .drop(let tables): if succeeded { temporaryTables?.subtract(tables) }
        case .none: break
        case .unknown: temporaryTables = nil
        }
        if let count = temporaryTables?.count, count > Self.countMax { temporaryTables = nil }
    }
}
