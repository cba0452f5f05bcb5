import ClusterModel

/// The statements that a node runs to list its tables and read their schemas.
package enum SchemaQueries {
    package static let namesPerPage = 500

    /// An SQL list of the system databases, which differ between nodes by design.
    package static let systemSchemasSQL = "('mysql','information_schema','performance_schema','sys')"

    /// Selects one page of (database, table) rows that follow `after`, in binary order. The table is NULL in the row for a database itself.
    package static func selectTableNames(database: String?, table: String?, after: TableName?) -> String {
        var filter = "WHERE d NOT IN \(systemSchemasSQL)"
        if let database { filter += " AND BINARY d=BINARY \(Quoting.stringLiteral(database))" }
        if let table { filter += " AND BINARY t=BINARY \(Quoting.stringLiteral(table))" }
        if let after {
            let database = Quoting.stringLiteral(after.database)
            let table = Quoting.stringLiteral(after.table ?? "")
            filter += " AND (BINARY d>BINARY \(database) OR (BINARY d=BINARY \(database) AND BINARY COALESCE(t,'')>BINARY \(table)))"
        }
        return """
            SELECT d, t FROM (SELECT schema_name AS d, NULL AS t FROM information_schema.schemata UNION ALL \
            SELECT table_schema, table_name FROM information_schema.tables WHERE table_type NOT IN ('SYSTEM VIEW','TEMPORARY')) AS n \
            \(filter) ORDER BY BINARY d, BINARY COALESCE(t,'') LIMIT \(namesPerPage)
            """
    }

    /// Selects the table type, the engine, and whether the engine is transactional.
    package static func selectTypeAndEngine(_ name: TableName) -> String {
        """
        SELECT table_type, COALESCE(engine,''), (SELECT transactions FROM information_schema.engines AS e WHERE e.engine=t.engine) \
        FROM information_schema.tables AS t WHERE \(tableCondition(name))
        """
    }

    /// Selects the name, type, character set and collation of each column.
    package static func selectColumns(_ name: TableName) -> String {
        """
        SELECT column_name, data_type, character_set_name, collation_name FROM information_schema.columns WHERE \(tableCondition(name)) \
        ORDER BY ordinal_position
        """
    }

    /// Selects one row per column of each unique index, primary key first.
    /// The fields are the index name, the column name, and whether the column is NOT NULL and indexed in full by a B-tree.
    package static func selectUniqueKeys(_ name: TableName) -> String {
        """
        SELECT index_name, column_name, IF(sub_part IS NULL AND nullable<>'YES' AND index_type='BTREE',1,0) FROM information_schema.statistics \
        WHERE \(tableCondition(name)) AND non_unique=0 ORDER BY index_name<>'PRIMARY', index_name, seq_in_index
        """
    }

    package static func showCreate(_ name: TableName, _ kind: TableSchema.Kind) -> String {
        switch kind {
        case .database: "SHOW CREATE DATABASE \(name.quotedForSQL)"
        case .sequence: "SHOW CREATE SEQUENCE \(name.quotedForSQL)"
        case .table, .versioned, .view: "SHOW CREATE TABLE \(name.quotedForSQL)"
        }
    }

    /// Removes the AUTO_INCREMENT counter from `SHOW CREATE` output. It can differ between nodes, because rolled-back inserts are not replicated.
    package static func withoutAutoIncrement(_ definition: String) -> String {
        definition.split(separator: "\n", omittingEmptySubsequences: false).map { line in
            guard line.hasPrefix(")") else { return String(line) }
            return line.split(separator: " ", omittingEmptySubsequences: false).filter { !$0.hasPrefix("AUTO_INCREMENT=") }.joined(separator: " ")
        }.joined(separator: "\n")
    }

    private static func tableCondition(_ name: TableName) -> String {
        "table_schema=\(Quoting.stringLiteral(name.database)) AND table_name=\(Quoting.stringLiteral(name.table ?? ""))"
    }
}
