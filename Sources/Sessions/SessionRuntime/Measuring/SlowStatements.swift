import MariaDBConnector
import NodeConfig
import NodeLogging
import Telemetry

extension ClientSession {
    /// The request at hand is over. A statement counts once: on the node that its client is connected to.
    /// - Parameter isAnswered: else its client has left.
    func measure(isAnswered: Bool) {
        var run = replies.run
        replies.run = StatementRun()
        guard let statement = replies.statement else { return }
        replies.statement = replies.following.isEmpty || !isAnswered ? nil : replies.following.removeFirst()
        guard !tellsHold else { return }
        (run.microseconds, run.hasFailed) = (statement.microseconds, run.hasFailed || !isAnswered)
        let slowMs = service.node.settings.log.slowMs
        let isSlow = slowMs > 0 && run.microseconds >= slowMs * 1000
        service.meter.add(statement, run, isSlow: isSlow)
        if isSlow { logSlow(statement.text(), run) }
        if !run.hasFailed, let setting = statement.globalSetting {
            service.log.record("a setting of the database was changed, on this node alone", ["what": setting, "by": who])
        }
    }

    private func logSlow(_ text: String, _ run: StatementRun) {
        AuditLog.slow.add(
            "slow statement",
            [
                ("ms", run.microseconds.inThousands), ("digest", DigestTable.digest(of: text)), ("statement", text), ("rows", "\(run.rows)"),
                ("result", run.hasFailed ? "failed" : "ok"), ("ran", run.isForwarded ? "on the master" : "here"),
                ("session", "\(service.connectionID(of: self))"), ("user", local.account?.user ?? "-"), ("from", remoteAddress ?? "local"),
                ("database", database.map { String(decoding: $0, as: UTF8.self) } ?? "-"),
            ])
    }
}
