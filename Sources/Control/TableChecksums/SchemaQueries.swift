import SchemaCatalog

/// The statements that a node runs to list its tables and read their schemas.
package enum SchemaQueries {
    package static let namesPerPage = 500

    /// Selects the databases and their tables, of which it opens none. The table is NULL in the row for a database
    /// itself.
    package static func selectTableNames(database: String?, table: String?) -> String {
        let scope: SchemaScope = SchemaScope(.tables, database: database, name: table)
        return """
            SELECT * FROM (SELECT SCHEMA_NAME AS d, NULL AS t FROM information_schema.SCHEMATA UNION ALL SELECT \
            TABLE_SCHEMA, TABLE_NAME FROM information_schema.TABLES WHERE \(scope.condition())) AS n WHERE d NOT IN \
            \(SchemaScope.systemDatabasesSQL) AND \(scope.condition("BINARY d", "BINARY t")) ORDER BY BINARY d, BINARY \
            COALESCE(t, '')
            """
    }

    package static func showCreate(_ name: TableName, _ kind: TableSchema.Kind) -> String {
        switch kind {
        case .database: "SHOW CREATE DATABASE \(name.quotedForSQL)"
        case .sequence: "SHOW CREATE SEQUENCE \(name.quotedForSQL)"
        case .table, .versioned, .view: "SHOW CREATE TABLE \(name.quotedForSQL)"
        }
    }

    /// Removes the AUTO_INCREMENT counter from `SHOW CREATE` output. It can differ between nodes, because rolled-back
    /// inserts are not replicated.
    package static func withoutAutoIncrement(_ definition: String) -> String {
        definition.split(separator: "\n", omittingEmptySubsequences: false).map { line in
            guard line.hasPrefix(")") else { return String(line) }
            return line.split(separator: " ", omittingEmptySubsequences: false).filter {
                !$0.hasPrefix("AUTO_INCREMENT=")
            }.joined(separator: " ")
        }.joined(separator: "\n")
    }
}
