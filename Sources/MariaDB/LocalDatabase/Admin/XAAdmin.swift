package import BinlogFormat
package import EventLoop
import MariaDBConnector

/// Operations on the server's prepared XA transactions.
@LoopActor package struct XAAdmin {
    /// A connection without a binlog.
    let control: ControlConnection

    package func listPrepared(_ done: @escaping LocalDatabase.ResultHandler<Set<XID>>) {
        control.query("XA RECOVER FORMAT='SQL'") { done($0.map { Set($0.rows.compactMap { $0.last.flatMap { $0 }.map(XID.init(sql:)) }) }) }
    }

    /// A failure leaves the transaction as it was.
    package func rollBackUnlogged(_ transactions: Set<XID>) {
        for xid in transactions { control.query("XA ROLLBACK \(xid)") { _ in } }
    }
}
