import ClusterModel

/// The part of `SHOW SLAVE STATUS` that says whether a server replicates, and from where.
package struct ReplicaThreads: Sendable {
    package struct LastError: Sendable {
        /// It is "0" if there has been no error.
        package let number: String
        package let message: String
    }

    package let masterHost: String
    package let masterPort: String
    /// Each is `Yes` or `No`. The receiver can also be `Connecting`.
    package let receiverState: String, applierState: String
    package let receiverError: LastError, applierError: LastError

    /// Returns nil if the server is not a replica.
    package static func read(on server: BlockingConnection) throws(OperationFailure) -> ReplicaThreads? {
        try server.textRows("SHOW SLAVE STATUS").decode(ReplicaThreads.init).first
    }

    private init?(_ row: inout RowReader) {
        guard row.fieldCount >= 38 else { return nil }
        // This is Slave_IO_State.
        row.skip()
        masterHost = row.text()
        // This is Master_User.
        row.skip()
        masterPort = row.text()
        // These reach from Connect_Retry to Relay_Master_Log_File.
        row.skip(6)
        receiverState = row.text()
        applierState = row.text()
        // These reach from Replicate_Do_DB to Master_SSL_Verify_Server_Cert.
        row.skip(22)
        receiverError = LastError(number: row.text(), message: row.text())
        applierError = LastError(number: row.text(), message: row.text())
    }
}
