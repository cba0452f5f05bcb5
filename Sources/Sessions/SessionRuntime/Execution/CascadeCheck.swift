import MariaDBConnector
import MySQLProtocol
import StatementGate

/// Asks the server whether a DDL statement would complete a cascade that crashes replicas. See `CascadeGraph`.
struct CascadeCheck {
    private typealias Rows = [[String?]]

    /// The administrator's connection, because the client may not see all tables.
    let catalog: ControlConnection
    let connection: MariaDBConnection
    let table: TablePrecondition
    let change: CascadeChange

    /// Calls `done` with whether the statement is safe, or with nil if the server did not answer.
    func run(_ done: @escaping (Bool?) -> Void) {
        findComputedIndex { isComputed in
            guard let isComputed else { return done(nil) }
            guard isComputed || change.addsVersioning || !change.links.isEmpty else { return done(true) }
            catalog.query(graphSQL(addsComputedIndex: isComputed)) { result in
                guard let rows = (try? result.get())?.rows else { return done(nil) }
                done(Self.graph(rows).hazards.isSubset(of: Self.graph(rows.filter { $0[6] == "0" }).hazards))
            }
        }
    }

    /// Returns the name as the server stores it.
    private func literal(_ name: [UInt8], in charset: String? = nil) -> String {
        let text: String = "CONVERT(\(SQLText.hexLiteral(name, in: charset ?? connection.charset)) USING utf8mb4)"
        return "IF(@@lower_case_table_names, LOWER(\(text)), \(text))"
    }

    private var database: String { table.database.map { literal($0) } ?? literal(connection.session.database ?? [], in: "utf8mb4") }

    private func findComputedIndex(_ done: @escaping (Bool?) -> Void) {
        guard !change.addsComputedIndex, !change.keyedColumns.isEmpty else { return done(change.addsComputedIndex) }
        let sql: String = """
            SELECT LOWER(COLUMN_NAME), EXTRA LIKE 'VIRTUAL%', IF(DATA_TYPE REGEXP 'text|blob', \(CascadeChange.keyBytesMax + 1), \
            IFNULL(CHARACTER_OCTET_LENGTH, \(CascadeChange.scalarBytesMax))) FROM information_schema.COLUMNS \
            WHERE TABLE_SCHEMA = \(database) AND TABLE_NAME = \(literal(table.table))
            """
        catalog.query(sql) { result in
            guard let rows = (try? result.get())?.rows else { return done(nil) }
            // A name that is missing here belongs to a virtual column, or to one that the statement renames.
            let sizes: [(String, Int)] = rows.filter { $0[1] == "0" }.map { ($0[0] ?? "", $0[2].flatMap { Int($0) } ?? 0) }
            let stored: [String: Int] = Dictionary(sizes, uniquingKeysWith: max)
            let isLong: (CascadeChange.UniqueKey) -> Bool = { key in
                key.columns.reduce(key.knownBytes) { $0 + (stored[$1] ?? 0) } > CascadeChange.keyBytesMax
            }
            done(change.keyedColumns.contains { stored[$0] == nil } || change.uniqueKeys.contains(where: isLong))
        }
    }

    /// Each row has a kind, a table, a parent table, whether the rules differ, and whether the statement adds it. InnoDB's own dictionary
    /// answers without opening any table.
    private func graphSQL(addsComputedIndex: Bool) -> String {
        func decoded(_ path: String) -> String {
            [1, -1].map { "CONVERT(CONVERT(BINARY SUBSTRING_INDEX(\(path), '/', \($0)) USING filename) USING utf8mb4)" }.joined(separator: ", ")
        }
        let tables: String = "JOIN information_schema.INNODB_SYS_TABLES t USING (TABLE_ID)"
        let own: String = "\(database), \(literal(table.table))"
        var selects: [String] = [
            // The bits of TYPE are CASCADE and SET NULL for DELETE, and then the same for UPDATE.
            """
            'link', \(decoded("FOR_NAME")), \(decoded("REF_NAME")), (TYPE & 3) <> (TYPE >> 2 & 3), 0 \
            FROM information_schema.INNODB_SYS_FOREIGN WHERE TYPE & 3
            """,
            "'versioned', \(decoded("t.NAME")), '', '', 0, 0 FROM information_schema.INNODB_SYS_COLUMNS \(tables) WHERE PRTYPE & 49152",
            "'computed', \(decoded("t.NAME")), '', '', 0, 0 FROM information_schema.INNODB_SYS_INDEXES \(tables) WHERE TYPE & 128",
        ]
        if change.addsVersioning { selects.append("'versioned', \(own), '', '', 0, 1") }
        if addsComputedIndex { selects.append("'computed', \(own), '', '', 0, 1") }
        selects += change.links.map {
            "'link', \(own), \($0.parentDatabase.map { literal($0) } ?? database), \(literal($0.parent)), \($0.rulesDiffer), 1"
        }
        return "SELECT " + selects.joined(separator: " UNION ALL SELECT ")
    }

    private static func graph(_ rows: Rows) -> CascadeGraph {
        var graph: CascadeGraph = CascadeGraph()
        for row in rows {
            let table: CascadeGraph.Table = CascadeGraph.Table(row[1] ?? "", row[2] ?? "")
            switch row[0] {
            case "versioned": graph.versioned.insert(table)
            case "computed": graph.withComputedIndex.insert(table)
            default: graph.link(CascadeGraph.Table(row[3] ?? "", row[4] ?? ""), to: table, rulesDiffer: row[5] == "1")
            }
        }
        return graph
    }
}
