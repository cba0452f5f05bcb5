import ByteCoding
package import ClusterModel
import DataDirectory
import Digests
import JSONCoding
import NodeConfig
package import SystemIO

/// The reason why a node cannot read or use its settings.
package struct ConfigurationFailure: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}

/// A node's copy of the cluster's configuration, and the files whose contents that configuration holds.
package struct ConfigurationFile: Sendable {
    package static let name: String = "cluster.config"
    /// The files that `store` writes into a new data directory.
    package static let fileNames: [String] = [name] + BackupSettings.fileKeys.map(\.fileName)

    private let directory: String

    package init(in directory: String) { self.directory = directory }

    package func read() throws(ConfigurationFailure) -> ClusterConfiguration {
        let path: String = directory + "/" + Self.name
        let advice: String = "delete it, and the node fetches it from the master"
        guard let text = try readStateFile(path, advice: advice) else { return ClusterConfiguration() }
        guard let configuration = ClusterConfiguration(stored: text) else {
            throw ConfigurationFailure("\(path) is malformed; \(advice)")
        }
        return configuration
    }

    package func store(_ configuration: ClusterConfiguration) throws(SystemError) {
        try writeFiles(of: configuration)
        try TextFile.replaceChecksummed(directory + "/" + Self.name, with: JSON.line(configuration) + "\n")
    }

    /// A replaced backup key is kept under another name, because an earlier repository still needs it.
    package func writeFiles(of configuration: ClusterConfiguration) throws(SystemError) {
        for (key, keyPath, name) in BackupSettings.fileKeys {
            guard let contents = configuration[key].flatMap({ Base64.decode($0) }) else { continue }
            let path: String = directory + "/" + name
            let old: [UInt8]? = try FileIO.readAll(path, bytesMax: TextFile.bytesMax)
            guard old != contents else { continue }
            if let old, keyPath == \BackupSettings.keyFile {
                try TextFile.replace("\(path).old-\(fingerprint(of: old))", withBytes: old)
            }
            try TextFile.replace(path, withBytes: contents)
        }
    }

    /// Returns the values as `SettingsSource` takes them: with paths in place of contents, and with the node's own
    /// vote.
    package func values(of configuration: ClusterConfiguration, node: String?) -> [String: String] {
        var values: [String: String] = configuration.values
        for (key, _, name) in BackupSettings.fileKeys where values[key] != nil { values[key] = directory + "/" + name }
        values[ClusterKeys.votes] = node.flatMap { configuration[NodeEntry.votes.key(of: $0)] }
        return values
    }
}

/// Returns a short name for a secret, by which nodes compare theirs.
package func fingerprint(of bytes: [UInt8]) -> String {
    Hex.encode(Array(Digests.hmacSHA256(key: Array("ddbnode fingerprint".utf8), bytes).prefix(8)))
}

/// Returns nil if the file does not exist.
func readStateFile(_ path: String, advice: String) throws(ConfigurationFailure) -> String? {
    let content: TextFile.Content?
    do throws(TextFile.Problem) { content = try TextFile.readChecksummed(path) } catch {
        if case .system = error { throw ConfigurationFailure("\(path) cannot be read: \(error)") }
        throw ConfigurationFailure("\(path) is damaged: \(error); \(advice)")
    }
    switch content {
    case nil: return nil
    case .checked(let text)?: return text
    case .unchecked?: throw ConfigurationFailure("\(path) is damaged: it has no checksum; \(advice)")
    }
}

extension ClusterConfiguration {
    /// A file of release 0.3.0 is read as a document that no master has stamped. The first master then combines those
    /// of all members.
    init?(stored text: some StringProtocol) {
        guard let stored = text.hasPrefix("{") ? JSON.decode(text.utf8) : ClusterConfiguration(entriesText: text),
            stored.isWithinLimits
        else {
            return nil
        }
        self = stored
    }
}
