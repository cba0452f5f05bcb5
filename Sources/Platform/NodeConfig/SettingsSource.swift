import ClusterModel
import JSONCoding

/// The layer that has given a key its value. Each overrides those before it.
package enum SettingOrigin: String, Sendable {
    case builtIn = "built-in"
    /// The section `defaults` of the node's file.
    case defaults
    case cluster, file, environment, flag
    /// A client has set the variable since the last `ddbnode config set` of its option.
    case setGlobal = "set-global"

    package var overridesCluster: Bool { self == .file || self == .environment || self == .flag }
}

/// A node's settings, with the origin of each value that is not built in. A server option has a key of its own.
package struct LoadedSettings: Sendable {
    package var settings: NodeSettings
    package let origins: [String: SettingOrigin]

    package init(_ settings: NodeSettings, origins: [String: SettingOrigin] = [:]) {
        self.settings = settings
        self.origins = origins
    }
}

/// The file, the environment and the flags from which a process reads its settings.
package struct SettingsSource: Sendable {
    private let file: String?
    private let flags: CommandLineFlags
    private let environment: EnvironmentVariables
    /// Fills in what the process has determined at its start.
    package var complete: @Sendable (NodeSettings) -> NodeSettings = { $0 }

    package init(
        file: String?,
        flags: CommandLineFlags = CommandLineFlags(),
        environment: EnvironmentVariables = EnvironmentVariables([:])
    ) {
        self.file = file
        self.flags = flags
        self.environment = environment
    }

    /// Whether reading again can give other settings or certificates.
    package var hasFiles: Bool {
        file != nil
            || environment.names.contains {
                $0.hasPrefix("DDBNODE_") && $0.hasSuffix("_FILE") || $0.hasPrefix("DDBNODE_TLS_")
            }
    }

    /// Reads the file (up to 1 MiB) and the secret files that it refers to. Reports all errors together.
    ///
    /// - Parameter cluster: the cluster's values by key, written as in environment variables.
    package func load(cluster: [String: String] = [:]) -> Result<LoadedSettings, ConfigProblems> {
        let content: FileContent?
        do throws(FileContent.Failure) {
            content = try file.map { path throws(FileContent.Failure) in
                try FileContent.read(path, bytesMax: JSONReader.fileBytesMax)
            }
        } catch {
            var draft: SettingsDraft = SettingsDraft(source: file)
            draft.recordFileError(error.explanation)
            draft.apply(flags)
            return .failure(ConfigProblems(draft.problems))
        }
        return load(content?.bytes, isOpenToOthers: content?.isAccessibleToOthers ?? false, cluster: cluster)
    }

    /// Returns the valid values, for a tool that needs only some of them.
    package func loadValidParts(cluster: [String: String] = [:]) -> NodeSettings {
        makeDraft(
            file.flatMap { try? FileContent.read($0, bytesMax: JSONReader.fileBytesMax) }?.bytes,
            cluster: cluster
        ).settings
    }

    /// Loads the settings as if the file had these contents.
    package func load(_ bytes: [UInt8]?, isOpenToOthers: Bool = false, cluster: [String: String] = [:]) -> Result<
        LoadedSettings, ConfigProblems
    > {
        var draft: SettingsDraft = makeDraft(bytes, cluster: cluster)
        if draft.isFullyParsed {
            draft.validate()
            draft.warnAboutExposedSecrets(isOpenToOthers: isOpenToOthers)
        }
        guard draft.problems.isEmpty else { return .failure(ConfigProblems(draft.problems)) }
        return .success(LoadedSettings(complete(draft.settings), origins: draft.layers))
    }

    private func makeDraft(_ bytes: [UInt8]?, cluster: [String: String]) -> SettingsDraft {
        var draft: SettingsDraft = SettingsDraft(source: file)
        if let bytes { draft.apply(file: bytes) }
        draft.apply(environment)
        draft.apply(flags)
        draft.applyLowerLayers(cluster: cluster)
        return draft
    }
}

extension NodeSettings {
    /// The value of every key and of each server option. Secrets are hidden.
    package var displayValues: [String: String] {
        var values: [String: String] = [:]
        for key in SettingKey.all where key.path != SettingKey.optionsPath { values[key.path] = key.displayValue(self) }
        for option in database.options {
            values[ClusterKeys.optionPrefix + option.plainName] =
                isSecretOption(option.name, value: option.value) ? "(hidden)" : option.canonical.value
        }
        return values
    }
}
