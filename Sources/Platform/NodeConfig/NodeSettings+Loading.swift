extension NodeSettings {
    /// Loads a node's settings. Flags override the environment, which overrides the file, which overrides the defaults.
    ///
    /// Reads `file` (up to 1 MiB) if it is given, and the secret files that it refers to. Reports all errors together.
    package static func load(
        file: String?, flags: CommandLineFlags, environment: EnvironmentVariables = EnvironmentVariables([:])
    ) -> Result<NodeSettings, ConfigProblems> {
        guard let file else { return load(bytes: nil, source: nil, isOpenToOthers: false, flags: flags, environment: environment) }
        do throws(FileContent.Failure) {
            let content = try FileContent.read(file, bytesMax: JSONReader.fileBytesMax)
            return load(bytes: content.bytes, source: file, isOpenToOthers: content.isAccessibleToOthers, flags: flags, environment: environment)
        } catch {
            var draft = SettingsDraft(source: file)
            draft.recordFileError(error.explanation)
            draft.apply(flags)
            return .failure(ConfigProblems(draft.problems))
        }
    }

    /// Returns the valid values of a file and the environment, for a tool that needs only some of them.
    package static func loadValidParts(file: String, environment: EnvironmentVariables) -> NodeSettings {
        var draft: SettingsDraft = SettingsDraft(source: file)
        if let content = try? FileContent.read(file, bytesMax: JSONReader.fileBytesMax) { draft.apply(file: content.bytes) }
        draft.apply(environment)
        return draft.settings
    }

    /// Loads the settings from file contents that have already been read.
    package static func load(
        bytes: [UInt8]?, source: String?, isOpenToOthers: Bool, flags: CommandLineFlags, environment: EnvironmentVariables = EnvironmentVariables([:])
    ) -> Result<NodeSettings, ConfigProblems> {
        var draft = SettingsDraft(source: source)
        if let bytes { draft.apply(file: bytes) }
        draft.apply(environment)
        draft.apply(flags)
        if draft.isFullyParsed {
            draft.validate()
            draft.warnAboutExposedSecrets(isOpenToOthers: isOpenToOthers)
        }
        return draft.problems.isEmpty ? .success(draft.settings) : .failure(ConfigProblems(draft.problems))
    }
}
