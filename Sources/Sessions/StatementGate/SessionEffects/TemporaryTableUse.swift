/// A statement's effect on the session's temporary tables, as far as its text shows.
package enum TemporaryTableUse: Equatable, Sendable {
    package struct Table: Hashable, Sendable {
        let database: [UInt8]?
        let name: [UInt8]
    }

    case create(Table)
    /// A DROP TABLE drops the temporary table of that name, if there is one.
    case drop([Table])
    case none
    case unknown

    /// - Parameter database: the session's current database.
    package init(_ sql: [UInt8], _ kind: Classification, mode: LexicalMode, database: [UInt8]?) {
        guard let tokens = TokenBuffer(sql, mode: mode),
            !tokens.indices.contains(where: { tokens.word($0) == "rename" }),
            kind.sessionFacts.isDisjoint(with: .executesPrepared)
        else {
            self = .unknown
            return
        }
        func table(at index: Int) -> Table? {
            tokens.tableName(at: index).map { Table(database: $0.database ?? database, name: $0.table) }
        }
        let isTemporary = kind.sessionFacts.contains(.temporaryTable)
        var first = 1
        while ["or", "replace", "temporary"].contains(tokens.word(first)) { first += 1 }
        let namesTables = ["table", "tables", "sequence"].contains(tokens.word(first))
        repeat { first += 1 } while ["if", "not", "exists"].contains(tokens.word(first))

        if namesTables, tokens.word(0) == "drop", first < tokens.indices.count {
            self = .drop(tokens.splitAtCommas(in: first..<tokens.indices.count).compactMap { table(at: $0.lowerBound) })
        } else if namesTables, tokens.word(0) == "create", isTemporary, let table = table(at: first) {
            self = .create(table)
        } else {
            self = isTemporary ? .unknown : .none
        }
    }
}
