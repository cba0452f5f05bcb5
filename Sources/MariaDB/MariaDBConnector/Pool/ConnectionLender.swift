/// The pool that a connection goes back to.
package protocol ConnectionLender: AnyObject {
    func release(_ connection: MariaDBConnection)
    func discard(_ connection: MariaDBConnection)
    func releaseSlotWithoutClosing(_ connection: MariaDBConnection)
}

extension MariaDBConnection {
    /// Closes the connection, and frees its slot if it has one.
    package func discard() { if let pool { pool.discard(self) } else { close() } }
}
