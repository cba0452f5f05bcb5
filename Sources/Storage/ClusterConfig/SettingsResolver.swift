package import ClusterModel
package import NodeConfig

/// Combines a node's own configuration with the cluster's, and with a rotated secret.
package struct SettingsResolver: Sendable {
    package struct Resolved: Sendable {
        package var loaded: LoadedSettings
        /// The cluster's keys whose values this node cannot use, each with the reason.
        package var refusals: [String: String] = [:]

        package init(_ loaded: LoadedSettings) { self.loaded = loaded }

        package var settings: NodeSettings { loaded.settings }
    }

    package let source: SettingsSource
    private let directory: String

    package init(_ source: SettingsSource, directory: String) {
        self.source = source
        self.directory = directory
    }

    /// Leaves out the cluster's values that this node cannot use, so that one of them neither stops the node nor
    /// disables the others. It throws if the node's own configuration is invalid.
    ///
    /// - Parameters:
    ///   - files: the directory with the files of the configuration, if that is not the data directory.
    ///   - check: returns a further reason why settings are unusable.
    package func resolve(
        _ configuration: ClusterConfiguration,
        node: String?,
        files: String? = nil,
        check: (NodeSettings) -> String?
    )
        throws(ConfigurationFailure) -> Resolved
    {
        let rotated: RotatedSecret? = try RotatedSecret(in: directory)
        let values: [String: String] = ConfigurationFile(in: files ?? directory).values(of: configuration, node: node)
        func load(_ cluster: [String: String]) throws(ConfigurationFailure) -> LoadedSettings {
            var loaded: LoadedSettings = try source.load(cluster: cluster).mapError {
                ConfigurationFailure($0.description)
            }.get()
            rotated?.apply(to: &loaded.settings.cluster)
            if let problem = check(loaded.settings) { throw ConfigurationFailure(problem) }
            return loaded
        }
        if let loaded = try? load(values) { return Resolved(loaded) }
        var resolved: Resolved = Resolved(try load([:]))
        var accepted: [String: String] = [:]
        let keys: [String] = (configuration.keys + [ClusterKeys.votes]).filter { values[$0] != nil }
        // The second round finds the values that are valid only together with a later one.
        for key in keys + keys where accepted[key] == nil {
            accepted[key] = values[key]
            resolved.refusals[key] = nil
            do throws(ConfigurationFailure) { resolved.loaded = try load(accepted) } catch {
                accepted[key] = nil
                resolved.refusals[key] = error.description
            }
        }
        return resolved
    }
}

extension SettingsSource {
    /// Returns the valid values of a node on this machine, with the cluster's if this user may read them.
    package func loadValidPartsOfNode() -> NodeSettings {
        guard let file = loadValidParts().dataDirectory.map(ConfigurationFile.init(in:)), let stored = try? file.read()
        else {
            return loadValidParts()
        }
        return loadValidParts(cluster: file.values(of: stored, node: nil))
    }
}
