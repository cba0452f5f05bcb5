package import BinlogFormat
import ClusterModel
package import EventLoop
package import MariaDBConnector
import SchemaCatalog
package import SystemIO

/// Reads what a `TableShape` is compared with.
@LoopActor package struct ShapeAdmin {
    /// It is not logged, because the first use of a MEMORY table would otherwise write to the binlog.
    let connection: ControlConnection

    /// Returns the table's `loggedColumns`, and the state of the table's definition file from before they were
    /// read.
    package func readTable(of shape: TableShape) async throws(DatabaseError) -> (
        columns: [(name: String, type: String)], stamp: FileStamp?
    ) {
        let names: [String] = [shape.name.database, shape.name.table].map {
            "BINARY CONVERT(\(Quoting.stringLiteral($0)) USING filename)"
        }
        let path: String? = try await connection.result(
            of: "SELECT CONCAT(@@datadir, \(names[0]), '/', \(names[1]), '.frm')"
        ).firstField
        let stamp: FileStamp? = path.flatMap(FileStamp.init)
        let table: ObjectName = ObjectName(database: shape.name.database, name: shape.name.table)
        let query: TableQuery = TableQuery(table, TableQuery.loggedColumnParts)
        var results: [[[String?]]] = []
        for sql in query.statements { results.append(try await connection.result(of: sql).rows) }
        return (query.tables(in: results).first?.loggedColumns ?? [], stamp)
    }
}
