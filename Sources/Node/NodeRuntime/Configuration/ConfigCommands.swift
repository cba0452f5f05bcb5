import AdminAPI
import AdminService
import Backup
import ClusterConfig
import ClusterModel
import Consensus
import DataDirectory
import Digests
import Dispatch
import EventLoop
import LocalDatabase
import NodeConfig
import NodeCore
import StatementGate
import SystemIO

/// Implements `.config`. The client validates a change on all nodes before it stores it on any.
@LoopActor struct ConfigCommands {
    private static let checkQueue: DispatchQueue = DispatchQueue(label: "ddbnode.option-check")
    /// A client could otherwise use up the versions.
    private static let versionLeadMax: Int = 1 << 20
    private static let keyBytesMax: Int = 4096

    let context: NodeContext
    let keeper: ConfigurationKeeper
    let tester: RepositoryTester

    func perform(_ request: ConfigRequest, done: @escaping AdminHandler.Done) throws(ReplyError) {
        switch request {
        case .get: break
        case .check(let text): return try check(try parse(text, refusal: Self.refusal), done: done)
        case .set(let text): try keeper.merge(try parse(text, refusal: Self.refusal))
        case .setBackup(let text): try keeper.merge(try parse(text, refusal: Self.backupRefusal))
        case .probeBackup(let text, let step): return try probe(try parse(text, refusal: Self.backupRefusal), step, done: done)
        case .backupKey: return done(.success(.table(AdminTable(["name", "value"], [["key", try readBackupKey()]]))))
        }
        done(.success(.table(keeper.report.table)))
    }

    private func parse(_ text: String, refusal: (String, String?) -> String?) throws(ReplyError) -> ClusterConfiguration {
        guard let changes = ClusterConfiguration(text: text), changes.version <= context.clusterConfiguration.version + Self.versionLeadMax else {
            throw ReplyError(.badRequest, "the change is malformed; send it with ddbnode config")
        }
        for key in changes.keys { if let reason = refusal(key, changes[key]) { throw ReplyError(.badRequest, reason) } }
        return changes
    }

    private nonisolated static func refusal(of key: String, value: String?) -> String? {
        if NodeEntry.votes.node(in: key) != nil { return ["true", "false", nil].contains(value) ? nil : "\(key) must be true or false" }
        if key == ClusterKeys.repository, value == nil { return nil }
        if let name = ClusterKeys.option(in: key), value != nil, !SessionVariables.kinds(affectedBy: name).isEmpty {
            return "\(key): \(ClusterKeys.mustNeverDifferMessage)"
        }
        return ClusterKeys.refusal(of: key, value: value)
    }

    private nonisolated static func backupRefusal(of key: String, value: String?) -> String? {
        ClusterKeys.backupAccess.contains(key) ? nil : refusal(of: key, value: value)
    }

    private func check(_ changes: ClusterConfiguration, done: @escaping AdminHandler.Done) throws(ReplyError) {
        let (report, settings) = try keeper.preview(context.clusterConfiguration.merging(changes), changing: changes.keys)
        try checkQuorum(settings, changes)
        let options: [DatabaseOption] = changes.values.compactMap { key, value in
            ClusterKeys.option(in: key).map { DatabaseOption(name: $0, value: value) }
        }
        guard !options.isEmpty, !context.isWitness else { return done(.success(.table(report.table))) }
        guard context.database.isPrivate else { throw ReplyError(.badRequest, "its database is external, and takes no options from the node") }
        var database: DatabaseSettings = settings.database
        // The node's own value of an option may hide the cluster's now, but may be removed later.
        database.options += options
        context.loop.run(on: Self.checkQueue) { [database] in
            DatabaseOptionCheck(database, fullNames: options.map(\.name))
        } done: { outcome in
            switch outcome {
            case .accepted: done(.success(.table(report.table)))
            case .rejected(let errors):
                done(.failure(ReplyError(.badRequest, "mariadbd refuses it: \(Set(errors).sorted().joined(separator: "; "))")))
            case .unchecked(let reason): done(.failure(ReplyError(.notReady, "mariadbd cannot check it: \(reason)")))
            }
        }
    }

    /// A commit that needs more nodes than can vote would wait indefinitely.
    private func checkQuorum(_ settings: NodeSettings, _ changes: ClusterConfiguration) throws(ReplyError) {
        let voters: [NodeID] = context.membership.configuration.dataVoters
        let count: Int = voters.count { changes[NodeEntry.votes.key(of: $0)] != "false" }
        guard changes["replication.acks"] != nil || count < voters.count, case .slaves(let acks) = settings.replication.acks, acks >= max(1, count)
        else { return }
        throw ReplyError(.badRequest, "replication.acks would be \(acks), but only \(max(0, count - 1)) slaves would vote, so all writes would stop")
    }

    // MARK: Backups

    private func readBackupKey() throws(ReplyError) -> String? {
        guard let path = context.settings.backup.keyFile else { return context.clusterConfiguration["backup.keyFile"] }
        guard let bytes = try? FileIO.readAll(path, bytesMax: Self.keyBytesMax) else {
            throw ReplyError(.badRequest, "the backup key \(path) cannot be read; give the key with --key-file")
        }
        return Digests.base64(bytes)
    }

    private func probe(_ changes: ClusterConfiguration, _ probe: RepositoryProbe, done: @escaping AdminHandler.Done) throws(ReplyError) {
        let candidate: ClusterConfiguration = context.clusterConfiguration.merging(changes)
        let files: String = context.directory.path + "/backup.probe"
        do throws(SystemError) {
            try FileIO.createDirectories(files, mode: 0o700)
            try ConfigurationFile(in: files).writeFiles(of: candidate)
        } catch {
            throw ReplyError(.notReady, "the keys cannot be stored in its data directory: \(error)")
        }
        let backup: BackupSettings
        do throws(ReplyError) {
            backup = try keeper.preview(candidate, changing: changes.keys, files: files).settings.backup
            if let directory = backup.repository, FileTree.isPath(directory, inside: context.directory.path) {
                throw ReplyError(.badRequest, "the repository would be in its data directory, and would be lost with that")
            }
            guard backup.repository == candidate[ClusterKeys.repository] else {
                throw ReplyError(.badRequest, "its own configuration names the repository \(backup.repository ?? "-"); take that out, and reload it")
            }
        } catch {
            try? FileTree.remove(files)
            throw error
        }
        tester.run(probe, on: backup) { result in
            try? FileTree.remove(files)
            let hint: String = Restart.keepsOldSandbox ? "; this process predates the installed unit, so run systemctl restart ddbnode there" : ""
            done(
                result.map { .presented(.fields([.text("key", $0)])) }.mapError {
                    ReplyError(.badRequest, $0.messageText + ($0.messageText.contains("Read-only") ? hint : ""))
                })
        }
    }
}
