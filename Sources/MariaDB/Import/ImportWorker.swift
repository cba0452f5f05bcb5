import AdminAPI
import BlockingClient
import ClusterModel
import Dispatch
import Glibc
import ImportMachine
import JSONCoding
import Synchronization
import SystemIO

/// The process that a master runs for an import. It ends when the master closes its standard input.
///
/// It reads its `ImportWorkerSettings` and then `ImportWorkerRequest`s, and writes `ImportWorkerMessage`s.
package struct ImportWorker: Sendable {
    private static let output: DispatchQueue = DispatchQueue(label: "ddbnode.import-output")
    private static let loginAdvice: [UInt32: String] = [
        1045: "check the user and the password", 1130: "allow the account to connect from every node",
        2002: "check that it runs, and that every node can reach it", 2005: "check its host name",
    ]

    private let cluster: TargetCluster
    private let progress: ImportProgress

    package static func run() -> Never {
        guard let settings = readLine().flatMap({ JSON.decode($0.utf8, as: ImportWorkerSettings.self) }) else {
            _exit(2)
        }
        let progress: ImportProgress = ImportProgress { write(.changed($0, problem: $1)) }
        let worker: ImportWorker = ImportWorker(cluster: TargetCluster(settings: settings), progress: progress)
        guard SystemThread.spawn({ ImportDriver(worker.cluster, progress).run() }) == nil else { _exit(1) }
        // A check can take long, and must not delay a status.
        let changes: DispatchQueue = DispatchQueue(label: "ddbnode.import-change")
        let queries: DispatchQueue = DispatchQueue(label: "ddbnode.import-status")
        while let line = readLine() {
            guard let received = JSON.decode(line.utf8, as: ImportWorkerRequest.self) else { continue }
            (received.request == .status ? queries : changes).async {
                let answer: ImportAnswer
                do throws(OperationFailure) { answer = try worker.answer(received.request) } catch {
                    answer = .refused(error.description)
                }
                write(.answered(number: received.number, answer: answer))
            }
        }
        _exit(0)
    }

    private static func write(_ message: ImportWorkerMessage) {
        output.sync { try? FileIO.write(JSON.encode(message) + [0x0A], to: STDOUT_FILENO) }
    }

    private func answer(_ request: ImportRequest) throws(OperationFailure) -> ImportAnswer {
        let beganMs: UInt64 = MonotonicClock.nowMs()
        while true {
            switch progress.send({ $0.requestArrived(request) }) {
            case .report: return .report(progress.current.report)
            case .refuse(let reason): return .refused(reason)
            case .check(let source): return .findings(try check(source).all)
            case .allow(let accounts, let addresses, let isImporting, let reportsNoChange):
                let hosts: [String] = addresses.compactMap(GatewayAccounts.host)
                guard hosts.count == addresses.count else {
                    return .refused(
                        """
                        nothing was changed, because a gateway's address must be the IPv4 or IPv6 address of another \
                        machine
                        """
                    )
                }
                return .findings(
                    try GatewayAccounts(cluster: cluster, connection: cluster.connect(nil), isImporting: isImporting)
                        .allow(accounts, from: hosts).filter { reportsNoChange || $0 != .noChange }
                )
            case .checkAndStart(let source):
                let findings: Findings = try check(source)
                guard !findings.hasObstacle else { return .findings(findings.all) }
                progress.named.withLock { [names = findings.named] in $0 = names }
                try start(source)
                return .findings(findings.all)
            case .renewCredentials(let source):
                _ = try source.connect()
                try start(source)
                return .findings([])
            case .wait(let milliseconds, let reason):
                guard MonotonicClock.nowMs() - beganMs < milliseconds else { return .refused(reason) }
                SystemThread.pause(milliseconds: 10)
            }
        }
    }

    private func start(_ source: ImportSource) throws(OperationFailure) {
        if let refusal = progress.send({ $0.sourceAccepted(source) }) { throw OperationFailure(refusal) }
    }

    private func check(_ source: ImportSource) throws(OperationFailure) -> Findings {
        do throws(OperationFailure) { return try SourceCheck(source, cluster).findings } catch {
            throw OperationFailure(error.description + (Self.loginAdvice[error.number].map { "; " + $0 } ?? ""))
        }
    }
}
