import AdminAPI
import BlockingClient
import Dispatch
import Glibc
import SystemIO

/// The process that a master runs for an import. It ends when the master closes its standard input.
///
/// The first line of its input describes the cluster. Each further line is a request: a number, an action and its values. The worker writes
/// `<number> ok|error <rows>` for a request, and `0 state <rows>` when the phase or the error changes. Rows are `CommandMessage`s.
package struct ImportWorker: Sendable {
    private let cluster: TargetCluster
    private let status: ImportStatus

    package static func run() -> Never {
        guard let values = readLine().flatMap({ CommandMessage.decode($0) }).map(CommandMessage.values) else { _exit(2) }
        let worker = ImportWorker(cluster: TargetCluster(values), status: ImportStatus { write("0", "state", [[$0, $1]]) })
        guard SystemThread.spawn({ ImportDriver(worker.cluster, worker.status).run() }) == nil else { _exit(1) }
        let (changes, queries) = (DispatchQueue(label: "ddbnode.import-change"), DispatchQueue(label: "ddbnode.import-status"))
        while let words = readLine()?.split(separator: " ").map(String.init) {
            guard words.count >= 2, let action = ImportAction(rawValue: words[1]) else { continue }
            let values = CommandMessage.values(CommandMessage.decode(words.count > 2 ? words[2] : "") ?? [])
            (action == .status ? queries : changes).async {
                do throws(OperationFailure) { write(words[0], "ok", try worker.answer(action, values)) } catch {
                    write(words[0], "error", [[error.description]])
                }
            }
        }
        _exit(0)
    }

    private static let output: DispatchQueue = DispatchQueue(label: "ddbnode.import-output")

    private static func write(_ number: String, _ kind: String, _ rows: [[String]]) {
        output.sync { try? FileIO.write(Array("\(number) \(kind) \(CommandMessage.encode(rows))\n".utf8), to: STDOUT_FILENO) }
    }

    /// `check` and `start` return findings. The other actions return the status, and the driver carries them out afterwards.
    private func answer(_ action: ImportAction, _ values: [String: String]) throws(OperationFailure) -> [[String]] {
        let phase = try loadedPhase()
        let allowed: [ImportPhase]
        switch action {
        case .status: return status.rows
        case .check: return try check(values).findings
        case .start: return try start(values, phase)
        case .cutover: allowed = [.following, .copied]
        case .abort: allowed = [.copying, .following, .copied, .cuttingOver, .aborting, .reverted]
        case .revert: allowed = status["reverse"] == nil && phase == .cutOver ? [] : [.cutOver]
        case .finish: allowed = [.cutOver] + (values["force"] == "true" ? [.following, .copied, .cuttingOver, .reverted] : [])
        }
        guard allowed.contains(phase) else {
            let reason =
                allowed.isEmpty ? "the cutover was made without --reverse" : phase.isActive ? "the import is \(phase.rawValue)" : "no import runs"
            throw OperationFailure("\(action.rawValue) is not possible, because \(reason)")
        }
        if action == .cutover, let error = status["error"] { throw OperationFailure("the import does not follow the source now: \(error)") }
        try submit(action, values)
        return status.rows
    }

    private func submit(_ action: ImportAction, _ values: [String: String]) throws(OperationFailure) {
        if let running = status.request?.action, action != .abort { throw OperationFailure("\(running.rawValue) is in progress; wait for it") }
        status.request = (action, values)
    }

    private func loadedPhase() throws(OperationFailure) -> ImportPhase {
        for _ in 0..<500 {
            if let phase = status["phase"].flatMap(ImportPhase.init) { return phase }
            SystemThread.pause(milliseconds: 10)
        }
        throw OperationFailure(status["error"] ?? "the import waits for an earlier statement to end; try again")
    }

    private func check(_ values: [String: String]) throws(OperationFailure) -> SourceCheck {
        do throws(OperationFailure) { return try SourceCheck(SourceServer(values), cluster) } catch {
            let advice: [UInt32: String] = [
                1045: "check the user and the password", 1130: "allow the account to connect from every node",
                2002: "check that it runs, and that every node can reach it", 2005: "check its host name",
            ]
            throw OperationFailure(error.description + (advice[error.number].map { "; " + $0 } ?? ""))
        }
    }

    private func start(_ values: [String: String], _ phase: ImportPhase) throws(OperationFailure) -> [[String]] {
        guard phase != .aborting else {
            for _ in 0..<400 where try loadedPhase() == .aborting { SystemThread.pause(milliseconds: 50) }
            guard case let next = try loadedPhase(), next != .aborting else {
                throw OperationFailure("the last import is still being aborted (\(status["error"] ?? "its tables are being dropped")); try again")
            }
            return try start(values, next)
        }
        guard phase.isActive else {
            let result = try check(values)
            if !result.hasObstacle { try submit(.start, values) }
            return result.findings
        }
        let server = try SourceServer(values)
        guard status["source"]?.hasSuffix("@\(server.address)") == true else {
            throw OperationFailure("an import from \(status["source"] ?? "") is \(phase.rawValue); end it with ddbnode import abort or finish")
        }
        _ = try server.connect()
        if status.request?.action != .start { try submit(.start, values) }
        return []
    }
}
