import AdminAPI
import BlockingClient
import ClusterModel
import SchemaCatalog

/// Sends row events and savepoints to the master's database, in its open transaction.
struct RowApplier {
    enum Remedy {
        /// The changes must be sent table by table, which shows the one that fails.
        case separateTables
        /// The failure does not show that the table differs, and a new copy gets past it.
        case copy(QualifiedName)
    }

    private static let causes: [(numbers: [UInt32], cause: String)] = [
        ([1032, 1062], "its rows differ from the source's, as after a write with sql_log_bin=0"),
        (
            [1451, 1452],
            "a foreign key refuses the change, so a related table or the key itself differs from the source's"
        ),
        ([1054, 1146, 1535, 1677], "its definition differs from the source's, as after DDL with sql_log_bin=0"),
    ]
    private static let fullDiskErrors: [UInt32] = [3, 1021, 1026, 1114]

    private let target: BlockingConnection
    private let packetBytesMax: Int
    private let movesEndOfTime: Bool
    /// The index of each table's `row_end`, or nil if it is not system-versioned.
    private var endColumns: [QualifiedName: Int?] = [:]
    /// The step that must precede a retry of the last failed changes. It is nil if a retry cannot help.
    private(set) var remedy: Remedy?

    init(target: BlockingConnection, source: BlockingConnection) throws(OperationFailure) {
        self.target = target
        packetBytesMax = Int(try target.textValue("SELECT @@max_allowed_packet")) ?? 0
        movesEndOfTime = source.hasLateEndOfTime != target.hasLateEndOfTime
    }

    /// Whether each table gets its own statements, so that an error names the right one.
    var separatesTables: Bool = false

    mutating func schemaChanged() { endColumns = [:] }

    /// - Parameter position: the source's position before the steps, for error messages.
    mutating func send(_ steps: [BinlogTranslator.Step], after position: String) throws(OperationFailure) {
        var events: [UInt8] = []
        var tables: Set<QualifiedName> = []
        func flush() throws(OperationFailure) {
            if !events.isEmpty { try send(events, of: tables, after: position) }
            events = []
            tables = []
        }
        for step in steps {
            if case .rows(let change) = step {
                if separatesTables, !tables.contains(change.table) { try flush() }
                events += try converted(change).statement
                tables.insert(change.table)
                if events.count >= packetBytesMax / 4 { try flush() }
            } else if case .savepoint(let sql) = step {
                try flush()
                // The source has quoted the name by its session's sql_mode.
                let quoting: [String] =
                    sql.contains("\"")
                    ? ["SET @mode=@@sql_mode, sql_mode='ANSI_QUOTES'", sql, "SET sql_mode=@mode"] : [sql]
                for statement in quoting { try target.run(statement) }
            }
        }
        try flush()
    }

    private mutating func converted(_ original: RowChange) throws(OperationFailure) -> RowChange {
        guard movesEndOfTime else { return original }
        let column: Int? =
            if let known = endColumns[original.table] { known } else { try endColumn(of: original.table) }
        endColumns[original.table] = .some(column)
        var change: RowChange = original
        guard let column, !change.moveEndOfTime(inColumn: column, to2106: target.hasLateEndOfTime) else {
            return change
        }
        throw OperationFailure(
            "a row event of the system-versioned table \(change.table.quoted) cannot be converted; set "
                + "binlog_row_image=FULL on the source, and "
                + Self.recopyAdvice(change.table)
        )
    }

    /// Implicit period columns follow all others.
    private func endColumn(of table: QualifiedName) throws(OperationFailure) -> Int? {
        guard let columns = try describe(table).flatMap({ $0.isVersioned ? $0.columns : nil }) else { return nil }
        return columns.firstIndex { $0.generation == "ROW END" } ?? columns.count + 1
    }

    private func describe(_ table: QualifiedName) throws(OperationFailure) -> TableDescription? {
        try target.tables(TableQuery(where: table.catalogCondition, [.columns])).first
    }

    /// Without a key, the server compares all columns to find a row. It computes a virtual one with its own time zone
    /// and settings, and so can miss a row that it has.
    private func searchesByVirtualColumn(_ table: QualifiedName) throws(OperationFailure) -> Bool {
        let columns: [TableDescription.Column] = try describe(table)?.columns ?? []
        return columns.contains(where: \.isVirtual) && !columns.contains(where: \.isInPrimaryKey)
    }

    static func recopyAdvice(_ table: QualifiedName) -> String { "run ddbnode import recopy --table \(table)" }

    private mutating func send(_ events: [UInt8], of tables: Set<QualifiedName>, after position: String)
        throws(OperationFailure)
    {
        let subject: String = "a change of \(tables.map(\.quoted).sorted().joined(separator: " or ")) after \(position)"
        let statement: [UInt8] = binlogStatement(events)
        guard statement.count < packetBytesMax else {
            throw OperationFailure("\(subject) is too large; raise max_allowed_packet in database.options on all nodes")
        }
        do throws(OperationFailure) { try target.run(bytes: statement) } catch {
            if error.isTransient { throw error }
            let failure: OperationFailure = error.explaining("\(subject) fails")
            guard tables.count == 1, let table = tables.first else {
                remedy = .separateTables
                throw failure
            }
            if error.number == 1032, try searchesByVirtualColumn(table) { remedy = .copy(table) }
            if Self.fullDiskErrors.contains(error.number) {
                throw failure.adding("free some space on the master's disk")
            }
            let cause: String? = Self.causes.first { $0.numbers.contains(error.number) }?.cause
            throw failure.adding((cause.map { $0 + "; " } ?? "") + Self.recopyAdvice(table))
        }
    }
}

extension QualifiedName {
    /// Selects the table's rows in a view of information_schema.
    var catalogCondition: String {
        "TABLE_SCHEMA = \(Quoting.stringLiteral(database)) AND TABLE_NAME = \(Quoting.stringLiteral(table))"
    }
}
