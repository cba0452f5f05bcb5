import AdminAPI
import ByteCoding
import Console
import Glibc
import JSONCoding
package import NodeConfig
import SystemIO
import Telemetry

/// `ddbnode backup enable`: proves a repository on every node, gives it to the cluster, and runs a first backup and
/// drill.
package struct BackupEnabler {
    private let client: ClusterClient
    private let terminal: Terminal
    /// Its paths are those of this machine.
    private let wanted: BackupSettings
    /// The store's secret key, if no file has it.
    package var secretKey: String?
    /// Nil unless the operator has chosen one.
    package var addressing: BackupSettings.Addressing?
    /// Further keys to set with the repository.
    package var schedules: [String: String?] = [:]
    /// Whether the command ends after the test if the cluster has these settings, and a drill has passed.
    package var skipsIfDone: Bool = false

    package init(_ client: ClusterClient, _ terminal: Terminal, _ wanted: BackupSettings) {
        self.client = client
        self.terminal = terminal
        self.wanted = wanted
    }

    private var location: String { wanted.repository ?? "" }

    package func run() throws(CommandFailure) {
        if let path = wanted.keyFile, location.hasPrefix("/"), FileTree.isPath(path, inside: location) {
            throw CommandFailure("the key would be in the repository that it protects; choose another file", .usage)
        }
        let session: ConfigSession = try ConfigSession(client)
        try session.cluster.requireAllNodes { !$0.isWitness }
        guard let master = session.cluster.master?.id else {
            throw CommandFailure("the cluster has no master now", .unavailable)
        }
        let isInUse: Bool = session.reports[master]?[ClusterKeys.repository]?.value == location
        let (key, isNew): ([UInt8]?, Bool) = try chooseKey(of: master, isInUse: isInUse)
        var former: [String: String] = [:]
        for key in ClusterKeys.backupAccess { former[key] = session.reports[master]?[key]?.clusterValue }
        let access: [String: String?] = RepositoryAccess.changes(given: try entries(key: key), former: former)
        let changes: ConfigChange = ConfigChange(access, isBackupAccess: true)
        let nodes: [Int] = session.cluster.members.filter { !$0.isWitness }.map(\.id)
        let provenNodes: Set<Int>
        do throws(CommandFailure) { provenNodes = try prove(changes, on: nodes) } catch {
            let kept: [String] = former.keys.filter { access[$0] == nil }.sorted()
            let advice: String =
                "\nThe test used the cluster's \(kept.joined(separator: ", ")). "
                + "To drop them, first run ddbnode config unset backup.repository."
            throw CommandFailure(error.message + (kept.isEmpty ? "" : advice), error.code)
        }
        terminal.say("The test of \(location) has passed on \(nodeList(nodes)).")
        if isNew, let key, let path = wanted.keyFile { try createSecretFile(path, key) }
        let isDone: Bool = skipsIfDone && provenNodes.contains(master)
        let reports: [Int: ConfigReport] = isDone ? session.reports : try session.apply(changes)
        let keyPath: String? = reports[master]?["backup.keyFile"]?.value
        let copy: String? = key == nil ? nil : wanted.keyFile ?? keyPath.map { "\($0) on node \(master)" }
        terminal.say(
            copy.map {
                "Every node has the key. Keep a copy of \($0) outside the cluster: nothing can be restored without it."
            }
                ?? "The repository stays unencrypted. A new location would get a key."
        )
        do throws(CommandFailure) { if !isDone { try BackupClient(client, terminal).prove() } } catch {
            throw CommandFailure(
                "backups are turned on, but \(error.message)\nCorrect that, and run the command again."
            )
        }
        terminal.result(
            ["The repository has a base backup, and a drill has restored it. Backups are on."],
            json: .object([
                ("repository", .text(location)), ("encrypted", .boolean(key != nil)),
                ("key_file", .text(key == nil ? nil : wanted.keyFile ?? keyPath)),
                ("nodes", .list(nodes.map { .number($0) })),
                ("changed", .boolean(!isDone || isNew && key != nil && wanted.keyFile != nil)),
            ])
        )
    }

    /// - Returns: the key, and whether `--key-file` has yet to be written.
    private func chooseKey(of master: Int, isInUse: Bool) throws(CommandFailure) -> ([UInt8]?, Bool) {
        if let path = wanted.keyFile, FileIO.exists(path) { return (try read(path), false) }
        let existing: [UInt8]? = try client.send(.config(.backupKey), to: master)["key"].flatMap {
            Base64.decode($0)
        }
        guard existing == nil, !isInUse else { return (existing, true) }
        return (try randomSecret() + [0x0A], true)
    }

    private func entries(key: [UInt8]?) throws(CommandFailure) -> [String: String] {
        let secret: [UInt8]? = try wanted.secretKeyFile.map(read) ?? secretKey.map { Array(($0 + "\n").utf8) }
        let access: [String: String?] = [
            ClusterKeys.repository: location, "backup.endpoint": wanted.endpoint, "backup.region": wanted.region,
            "backup.accessKeyId": wanted.accessKeyID, "backup.serverSideEncryption": wanted.serverSideEncryption,
            "backup.addressing": addressing?.rawValue, "backup.kmsKeyId": wanted.kmsKeyID,
            "backup.keyFile": key.map(Base64.encode), "backup.secretKeyFile": secret.map(Base64.encode),
            "backup.caFile": try wanted.caFile.map(read).map(Base64.encode),
        ]
        return access.merging(schedules) { $1 }.compactMapValues(\.self)
    }

    private func read(_ path: String) throws(CommandFailure) -> [UInt8] {
        let bytes: [UInt8]?
        do throws(SystemError) { bytes = try FileIO.readAll(path, bytesMax: ClusterKeys.fileBytesMax) } catch {
            let reason: String =
                error.code == EFBIG ? "it has more than \(ClusterKeys.fileBytesMax >> 10) KiB" : error.reason
            throw CommandFailure("\(path) cannot be read: \(reason)", .usage)
        }
        guard let bytes, !bytes.isEmpty else { throw CommandFailure("\(path) is missing or empty", .usage) }
        return bytes
    }

    /// Returns the nodes that have these settings already, and know of a drill.
    private func prove(_ changes: ConfigChange, on nodes: [Int]) throws(CommandFailure) -> Set<Int> {
        var proven: Set<Int> = []
        let token: UInt64 = .random(in: 0 ... .max)
        func send(_ step: RepositoryProbe.Step, to node: Int) throws(CommandFailure) -> String? {
            let probe: RepositoryProbe = RepositoryProbe(step, token: token, nodes: nodes)
            let reply: AdminReply = try client.send(.config(.probeBackup(changes, probe: probe)), to: node)
            if reply["proven"] == "yes" { proven.insert(node) }
            return reply["key"]
        }
        var keys: [Int: String] = [:]
        defer { for node in keys.keys { _ = try? send(.remove, to: node) } }
        for step in [RepositoryProbe.Step.write, .read] {
            var failures: [String] = []
            for node in nodes {
                terminal.progress("testing the repository on node \(node)")
                do throws(CommandFailure) { keys[node] = try send(step, to: node) } catch {
                    failures.append("Node \(node): \(error.message)")
                }
            }
            guard failures.isEmpty else {
                let head: String = "nothing was changed, because not every node can use \(location)"
                throw CommandFailure(([head] + failures + advice(for: failures.joined())).joined(separator: "\n"))
            }
        }
        guard Set(keys.values).count > 1 else { return proven }
        throw CommandFailure(
            "nothing was changed, because the nodes' own configurations give them different keys; "
                + "take backup.keyFile out of them, and reload the nodes"
        )
    }

    private func advice(for errors: String) -> [String] {
        guard location.hasPrefix("/") else { return [] }
        if errors.contains("Read-only file system") {
            return [
                "Mount the share. If it is mounted, the service's sandbox protects the path: run ddbnode backup allow "
                    + "\(location) as root on each machine, and then ddbnode restart --rolling."
            ]
        }
        return errors.contains("Permission denied")
            ? ["Mount the share on each machine, and give the directory to the node's user: chown ddbnode: \(location)"]
            : []
    }
}
