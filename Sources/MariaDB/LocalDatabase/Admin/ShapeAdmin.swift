package import BinlogFormat
import ClusterModel
package import EventLoop
package import MariaDBConnector
package import SystemIO

/// Reads what a `TableShape` is compared with.
@LoopActor package struct ShapeAdmin {
    /// It is not logged, because the first use of a MEMORY table would otherwise write to the binlog.
    let connection: ControlConnection

    /// Returns the rows of `TableShape.columnsSQL`, and the state of the table's definition file from before they were
    /// read.
    package func readTable(of shape: TableShape) async throws(DatabaseError) -> (
        columns: [[String?]], stamp: FileStamp?
    ) {
        let names: [String] = [shape.name.database, shape.name.table].map {
            "BINARY CONVERT(\(Quoting.stringLiteral($0)) USING filename)"
        }
        let path: String? = try await connection.result(
            of: "SELECT CONCAT(@@datadir, \(names[0]), '/', \(names[1]), '.frm')"
        ).firstField
        let stamp: FileStamp? = path.flatMap(FileStamp.init)
        return (try await connection.result(of: shape.columnsSQL).rows, stamp)
    }
}
