extension NodeSettings {
    /// Loads a node's settings. Flags override the file, and the file overrides the defaults.
    ///
    /// Reads `file` (up to 1 MiB) if it is given, and the secret files that it refers to. Reports all errors together.
    package static func load(file: String?, flags: Flags) -> Result<NodeSettings, ConfigProblems> {
        guard let file else { return load(bytes: nil, source: nil, isOpenToOthers: false, flags: flags) }
        do throws(FileContent.Failure) {
            let content = try FileContent.read(file, bytesMax: JSONReader.bytesMax)
            return load(bytes: content.bytes, source: file, isOpenToOthers: content.isOpenToOthers, flags: flags)
        } catch {
            var draft = SettingsDraft(source: file)
            draft.refuseFile(error.explanation)
            draft.take(flags)
            return .failure(ConfigProblems(draft.problems))
        }
    }

    /// Loads the settings from file contents that have already been read.
    package static func load(bytes: [UInt8]?, source: String?, isOpenToOthers: Bool, flags: Flags) -> Result<NodeSettings, ConfigProblems> {
        var draft = SettingsDraft(source: source)
        if let bytes { draft.take(file: bytes) }
        draft.take(flags)
        if draft.isWhole {
            draft.check()
            draft.checkFile(isOpenToOthers: isOpenToOthers)
        }
        return draft.problems.isEmpty ? .success(draft.settings) : .failure(ConfigProblems(draft.problems))
    }
}
