import MariaDBServer
package import NodeConfig

/// Asks the installed mariadbd what it makes of `database.options`.
package enum DatabaseOptionCheck: Sendable {
    case accepted(values: [String: String], warnings: [String])
    case rejected([String])
    /// mariadbd could not be run, for the given reason.
    case unchecked(String)

    /// The server allocates these once, and the other buffers for each connection that needs them.
    private static let sharedBuffers: [String] = [
        "innodb_buffer_pool_size", "innodb_log_buffer_size", "key_buffer_size", "aria_pagecache_buffer_size",
        "query_cache_size",
    ]

    /// Runs mariadbd and blocks until it ends.
    ///
    /// - Parameter fullNames: the names that must be those of options, although mariadbd accepts abbreviations too.
    package init(_ settings: DatabaseSettings, fullNames: [String] = []) {
        do throws(MariaDBServerError) {
            let found: OptionCheck.Findings = try OptionCheck.evaluate(
                settings.options.map { ServerSetting(name: $0.name, value: $0.value) },
                program: settings.serverProgramPath
            )
            let errors: [String] =
                found.errors.isEmpty
                ? fullNames.filter { found.values[$0] == nil }.map { "\($0) is not the full name of an option" }
                : found.errors
            self = errors.isEmpty ? .accepted(values: found.values, warnings: found.warnings) : .rejected(errors)
        } catch {
            self = .unchecked(error.description)
        }
    }

    /// Returns the reasons why an accepted option would not do what its value says on this machine.
    package func doubts(about option: DatabaseOption, memoryBytes: Int?, diskFreeBytes: Int?) -> [String] {
        guard case .accepted(let values, let warnings) = self, let effective = values[option.name] else { return [] }
        func namesOption(_ warning: String) -> Bool {
            warning.replacing("--", with: " ").replacing("-", with: "_").split {
                !$0.isLetter && !$0.isNumber && $0 != "_"
            }.contains(
                option.name[...]
            )
        }
        var doubts: [String] = Set(warnings).sorted().filter(namesOption).map { "mariadbd warns: " + $0 }
        let encrypts: Bool =
            option.name.split(separator: "_").contains("encrypt") && ["TRUE", "ON", "FORCE"].contains(effective)
        if encrypts, !values.keys.contains(where: { $0.contains("key_management") }) {
            doubts.append("\(option.name) needs a key management plugin, and the node loads none")
        }
        guard let bytes = Double(effective) else { return doubts }
        if doubts.isEmpty, let wanted = option.number, abs(wanted - bytes) > 1e-6 {
            doubts.append("mariadbd would use \(effective) for \(option.name)")
        }
        let isDuration: Bool = option.name.contains(
            /(^|_)(timeout|time|lifetime|seconds|days|interval|delay|usec|ms)(_|$)/
        )
        if isDuration, option.value.last?.isLetter == true {
            doubts.append("a suffix is a factor of 1024 or more, so mariadbd would use \(effective) for \(option.name)")
        }
        let shared: Double = Self.sharedBuffers.compactMap { values[$0].flatMap(Double.init) }.reduce(0, +)
        let needed: Double =
            Self.sharedBuffers.contains(option.name) ? shared : option.name.hasSuffix("buffer_size") ? bytes : 0
        if let memoryBytes, needed > Double(memoryBytes) {
            doubts.append(
                """
                with that \(option.name), the server's buffers need \(UInt64(needed / 1_048_576)) MiB, and the node \
                has \(memoryBytes >> 20) MiB
                """
            )
        }
        if option.name == "innodb_log_file_size", let diskFreeBytes, bytes > Double(diskFreeBytes) {
            doubts.append("the redo log would not fit into the \(diskFreeBytes >> 20) MiB that are free")
        }
        return doubts
    }
}
