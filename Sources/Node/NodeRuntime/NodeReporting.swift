import ClusterModel
import Consensus
import ConsistencyCheck
import EventLoop
import Master
import Monitoring
import NodeConfig
import NodeCore
import NodeStorage
import PeerTransport
import Replication
import SessionRuntime
import Slave
import Snapshots
import Telemetry

/// What probes, metrics and the dashboard go by.
extension Node: ObservedNode {
    var report: NodeReport {
        let own = nodes().first { $0.id == id }

        var report = NodeReport()
        (report.id, report.epoch, report.role) = (Int(id.rawValue), Int(clamping: epoch.rawValue), roleWord)
        report.state = isStopping ? "stopping" : removal != nil ? "removed" : probe.trouble?.stateWord ?? own?.state ?? "starting"
        (report.health, report.troubles, report.progress) = (health, ownProblem ?? "", progress)
        (report.applied, report.clients) = ("\(applied.value)", clients.common.clients)
        (report.mysql, report.http) = (mysqlAddress.map(reachable) ?? "", httpAddress.map { "\(httpScheme)://\(reachable($0))/" } ?? "")
        (report.isDatabaseWell, report.silentMs) = (database?.endpoint != nil && probe.trouble == nil, probe.silentMs)
        report.isServing = blocked == nil && removal == nil && !isStopping && (isWitness || report.isDatabaseWell)
        report.takesWrites = role == .master && report.isServing && writeRefusal == nil
        (report.isPaused, report.failsOver, report.hearsMaster) = (isPaused, electsByItself && !isPaused, leaderLink?.hearsMaster ?? false)
        if let master, let redundancy {
            report.tolerated =
                report.failsOver ? redundancy.tolerated(in: membership.configuration, copies: master.gate.copies, inSync: master.inSync.counted) : 0
        }
        if let slave = activeRole as? SlaveRole, report.isServing {
            report.isSynchronous = report.hearsMaster && slave.isSynchronous
            (report.lagMs, report.lagBytes) = report.hearsMaster ? (slave.lagMs(told: own?.lagMs), slave.lagBytes()) : (slave.stalenessMs, nil)
        }
        return report
    }

    var redundancy: Redundancy? { role == .master ? Redundancy(nodes(), heardWithinMs: settings.failover.electionTimeoutMs) : nil }
    var journal: JournalIndex? { (activeRole as? SlaveRole)?.journal.index }
    var differs: Bool { verifier.words != nil }

    private var httpScheme: String { settings.tls.clients == .require ? "https" : "http" }

    private func reachable(_ place: NodeAddress) -> String {
        NodeAddress(host: place.isWildcard ? NodeAddress(address)?.host ?? place.host : place.host, port: place.port).description
    }

    private var progress: String {
        let taking = (activeRole as? SlaveRole)?.snapshot.words
        let all = [
            taking.map { "Taking a snapshot: \($0)." }, snapshots.progress.map { "Giving a snapshot: \($0)." },
            verifier.progress.map { "Verifying: \($0)." },
        ]
        return all.compactMap { $0 }.joined(separator: " ")
    }
}
