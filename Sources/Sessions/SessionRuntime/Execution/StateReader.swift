import ClusterModel
import MariaDBConnector
import MySQLProtocol
import SessionMachine
import StatementGate

/// Reads the values that a statement has left in its connection, so that the session can take them to another
/// connection.
///
/// Its queries use no table, so they leave the statement's warnings in place. They use VALUES instead of SELECT, which
/// leaves `FOUND_ROWS()` in place too. They overwrite `ROW_COUNT()`, which is saved first.
struct StateReader {
    /// The fields of `countColumns`.
    struct Counts {
        let rowCount: Int64
        let insertID: UInt64?

        init(_ row: inout RowReader) {
            rowCount = row.number() ?? 0
            insertID = row.number()
        }
    }

    private static let counts = ["ROW_COUNT()", "LAST_INSERT_ID()"]
    static let countCount: Int = counts.count
    /// The first columns of a row for `saveCounts`.
    static let countColumns: String = counts.map { "CAST(\($0) AS BINARY)" }.joined(separator: ", ")

    let scope: SessionScope
    let lease: ConnectionLease

    /// Whether only the server knows LAST_INSERT_ID() after the statement. A reply's insert ID does not tell, because
    /// it may be an explicit ID or that of an updated row, which leave the function's value alone.
    ///
    /// - Parameter reported: the reply's insert ID, or nil if the statement failed.
    static func mayHaveChangedInsertID(_ statement: Statement, reported: UInt64?, from known: UInt64) -> Bool {
        let kind = statement.classification
        guard statement.form.executesStatement else { return false }
        if kind.sessionFacts.contains(.setsLastInsertID) { return true }
        switch kind.rowChange {
        case .updateOrDelete?: return false
        case .insert?:
            // The reply to a batch has the ID of one of its rows, and a result set has none.
            let isBatch = if case .execution(let values) = statement.form { values.kind == .bulk } else { false }
            return kind.hasReturningClause || isBatch && reported != 0 || reported != 0 && reported != known
        // Functions and triggers restore the value when they return.
        case nil:
            return kind.classes.contains(.write) || kind.classes.contains(.opaque) || ![nil, 0].contains(reported)
        }
    }

    func read(
        after local: LocalStatement,
        succeeded: Bool,
        readsInsertID: Bool,
        hiddenNames: [String],
        done: @escaping () -> Void
    ) {
        let statement = local.statement
        let kind = local.classification
        // A SET that fails assigns nothing, but the earlier statements of a program have had their effect.
        let hasAssigned = kind.changesSettings && (succeeded || kind.isWrite || kind.mayRunProgram)
        var assignments: VariableAssignments = hasAssigned ? kind.assignments : VariableAssignments()
        assignments.addHidden(hiddenNames)
        if !hiddenNames.isEmpty { scope.localState.routineSetVariables() }
        var names = assignments.names.sorted()
        // A slave sets the access mode of its own connections, so that value may not be the session's.
        if !assignments.isCopyable
            || hiddenNames.map(VariableAssignments.canonicalName).contains(VariableAssignments.accessMode)
        {
            scope.localState.recordUnreplayableSetting()
            names = []
        } else if !names.isEmpty, hiddenNames.isEmpty, Self.isConstant(statement) {
            scope.state.record([SessionSetting(kind.assignments.names, statement.sql)])
            return done()
        }
        guard !names.isEmpty || readsInsertID else { return done() }

        // The plain column has the variable's type.
        let variables = names.flatMap { ["@@SESSION.\(serverName($0))", valueColumn($0)] }
        lease.query("VALUES (\(([Self.countColumns] + variables).joined(separator: ", "))) LIMIT 1") { result in
            if case .success(let found) = result, let row = found.rows.first {
                saveCounts(row)
                scope.state.record(settings(names, found))
            } else if !names.isEmpty {
                // A version comment may name a variable that this server lacks.
                if statement.form.isText, !kind.hasCompoundStatement, hiddenNames.isEmpty {
                    scope.state.record([SessionSetting([], statement.sql)])
                } else {
                    scope.localState.recordUnreplayableSetting()
                }
            }
            done()
        }
    }

    /// An error packet has neither status flags nor session tracking. The server keeps its reports until a later
    /// statement sets a variable.
    ///
    /// - Parameter done: receives the GTID of the last commit before the error, if there was one.
    func requestPendingReports(done: @escaping (GTID?) -> Void) {
        let known: GTID? = lease.connection.session.lastGTID
        scope.localState.saveRowCount(-1)
        lease.query("SET last_insert_id=LAST_INSERT_ID()") { _ in
            done(lease.connection.session.lastGTID == known ? nil : lease.connection.session.lastGTID)
        }
    }

    /// Returns the session variables that a routine or a trigger has set.
    func hiddenNames(after statement: Statement, mode: LexicalMode) -> [String] {
        let kind: Classification = statement.classification
        let mayReadView: Bool = kind.classes.contains(.read) || kind.classes.contains(.lockingRead)
        guard kind.isWrite || kind.mayChangeData || mayReadView else { return [] }
        // The server restores the variables of SET STATEMENT, even if a routine has set them too.
        let restored: Set<String> =
            kind.sessionFacts.contains(.setsForStatement)
            ? SessionFunctions.identifiers(in: statement.sql, mode: mode) ?? [] : []
        return lease.changedVariableNames.filter { !kind.assignments.explainsChange(of: $0) && !restored.contains($0) }
    }

    /// Corrects the connection's record of the variables that session tracking misses, or reports wrongly. The server
    /// reports the temporary values of SET STATEMENT and a routine's `sql_mode`, but not that it restores them.
    func readUntrackedVariables(after statement: Statement, done: @escaping () -> Void) {
        let kind: Classification = statement.classification
        var names: [String] =
            kind.sessionFacts.contains(.setsSessionVariable)
            ? TrackingSettings.untrackedVariables(in: statement.sql) : []
        // Applications set this one routinely, and the node does not use its value.
        if kind.sessionFacts.contains(.setsForStatement) {
            names += lease.changedVariableNames.filter { $0 != "max_statement_time" }
        }
        if lease.connection.session.sqlMode != lease.sqlModeBefore, !statement.changesOnlySession {
            names.append("sql_mode")
        }
        guard !names.isEmpty else { return done() }
        lease.query("VALUES (\(([Self.countColumns] + names.map(valueColumn)).joined(separator: ", "))) LIMIT 1") {
            [names] result in
            if let row = (try? result.get())?.rows.first {
                saveCounts(row)
                for (name, value) in zip(names, row.dropFirst(Self.counts.count)) {
                    lease.connection.session.record(variable: name, value)
                }
            }
            done()
        }
    }

    /// A binary column has the variable's value, whatever `character_set_results` is. VALUES cuts a value to the length
    /// of its type, which for ON and OFF is 1, so the type is widened.
    private func valueColumn(_ name: String) -> String {
        "COALESCE(CAST(@@SESSION.\(serverName(name)) AS BINARY), CAST(NULL AS BINARY(100000)))"
    }

    private static func isConstant(_ statement: Statement) -> Bool {
        let kind = statement.classification
        let hasNoParameters: Bool = statement.form.isText || !statement.sql.contains(UInt8(ascii: "?"))
        return kind.assignments.isConstant && hasNoParameters && !kind.isWrite && !kind.mayRunProgram
            && kind.sessionFacts.isDisjoint(with: [.setsUserVariable, .setsForStatement])
    }

    /// MariaDB 11.1 renamed the transaction characteristics, and warns about the old names.
    private func serverName(_ name: String) -> String {
        name.hasPrefix("tx_") && !lease.connection.serverVersion.contains("10.11.")
            ? "transaction_" + name.dropFirst("tx_".count) : name
    }

    /// Call this before a query of the node's own that precedes a statement.
    func saveRowCount(then next: @escaping () -> Void = {}) {
        guard scope.localState.savedRowCount == nil else { return next() }
        lease.query("VALUES (\(Self.countColumns)) LIMIT 1") { result in
            if let row = (try? result.get())?.rows.first { saveCounts(row) }
            next()
        }
    }

    func saveCounts(_ fields: [String?]) {
        var row: RowReader = RowReader(fields)
        save(Counts(&row))
    }

    func save(_ counts: Counts) {
        if scope.localState.savedRowCount == nil { scope.localState.saveRowCount(counts.rowCount) }
        guard let id = counts.insertID else { return }
        // A connection that has not been given the session's value yet has another.
        guard lease.connection.session.insertID == scope.localState.lastInsertID else { return }
        scope.localState.insertIDReported(id)
        lease.connection.session.insertID = id
    }

    private func settings(_ names: [String], _ found: SmallResult) -> [SessionSetting] {
        var settings: [SessionSetting] = []
        var assignments: [(name: String, literal: String)] = []
        var row: RowReader = RowReader(found.rows.first ?? [])
        row.skip(Self.counts.count)
        for (index, name) in names.enumerated() {
            // Each variable has a column for its type, and then one for its value.
            let column: Int = Self.counts.count + 2 * index
            row.skip()
            let value: String? = row.optionalText()
            switch name {
            case VariableAssignments.accessMode: settings.append(value == "1" || value == "ON" ? .readOnly : .readWrite)
            case VariableAssignments.isolation:
                let level = (value ?? "").replacing("-", with: " ")
                settings.append(SessionSetting([name], Array("SET SESSION TRANSACTION ISOLATION LEVEL \(level)".utf8)))
            default: assignments.append((name, value.map { found.isNumeric(column) ? $0 : Self.literal($0) } ?? "NULL"))
            }
        }
        guard !assignments.isEmpty else { return settings }
        let sql = "SET SESSION " + assignments.map { "\($0.name)=\($0.literal)" }.joined(separator: ", ")
        return settings + [SessionSetting(Set(assignments.map(\.name)), Array(sql.utf8))]
    }

    /// Returns a literal that means the same in every `sql_mode` and character set.
    private static func literal(_ text: String) -> String {
        let isPlain =
            !text.isEmpty
            && text.utf8.allSatisfy {
                (0x20..<0x7f).contains($0) && $0 != UInt8(ascii: "'") && $0 != UInt8(ascii: "\\")
            }
        return isPlain ? "'\(text)'" : SQLText.hexLiteral(Array(text.utf8))
    }
}
