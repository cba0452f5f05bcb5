package import BinlogFormat
package import StatementGate

extension LoggedStatement {
    package init(_ query: QueryEvent, transcode: ([UInt8], UInt16) throws(OperationFailure) -> [UInt8])
        throws(OperationFailure)
    {
        var sql: [UInt8] = query.sql
        if let collation = query.clientCollationID, sql.contains(where: { $0 >= 0x80 }) {
            sql = try transcode(sql, collation)
        }
        self.init(sql, database: query.database, mode: LexicalMode(sqlModeBits: query.sqlMode, clientCollationID: nil))
    }
}
