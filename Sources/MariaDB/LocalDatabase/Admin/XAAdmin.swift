package import BinlogFormat
import ClusterModel
package import EventLoop
import MariaDBConnector

/// Operations on the server's prepared XA transactions.
@LoopActor package struct XAAdmin {
    /// A connection without a binlog.
    let control: ControlConnection

    /// Calls `done` with nil if the server does not answer.
    package func listPrepared(_ done: @escaping @LoopActor (Set<XID>?) -> Void) {
        control.query("XA RECOVER FORMAT='SQL'") { result in
            let prepared: [XID]? = (try? result.get())?.rows.decode { row in
                // These are the format and the lengths of the ID's two parts.
                row.skip(3)
                return XID(sql: row.text())
            }
            done(prepared.map { Set($0) })
        }
    }

    /// A failure leaves the transaction as it was.
    package func rollBackUnlogged(_ transactions: Set<XID>) {
        for xid in transactions { control.query("XA ROLLBACK \(xid)") { _ in } }
    }
}
