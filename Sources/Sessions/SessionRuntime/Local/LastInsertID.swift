import MariaDBConnector
import NodeCore

extension LocalSession {
    /// Functions, triggers and views read it whatever the statement's text says.
    func bringInsertID(to connection: MariaDBConnection) {
        let isThere = connection.insertID == lastInsertID && (connection.insertIDOwner == number || connection.isInsertIDCertain)
        connection.insertIDOwner = number
        guard !isThere else { return }
        // Sent with the statement: nothing in it can fail but the connection.
        connection.query("SET last_insert_id=\(lastInsertID)") { _ in }
        connection.insertID = lastInsertID
        connection.isInsertIDCertain = true
    }
}
