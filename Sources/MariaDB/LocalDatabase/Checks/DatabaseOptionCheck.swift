import MariaDBServer
package import NodeConfig

/// Checks `database.options` with the installed mariadbd.
package enum DatabaseOptionCheck: Sendable {
    case accepted
    case rejected([String])
    /// mariadbd could not be run, for the given reason.
    case unchecked(String)

    /// Runs mariadbd and blocks until it ends.
    package init(_ settings: DatabaseSettings, fullNames: [String] = []) {
        guard !settings.options.isEmpty else {
            self = .accepted
            return
        }
        do throws(MariaDBServerError) {
            let errors = try OptionCheck.errors(
                in: settings.options.map { ServerSetting(name: $0.name, value: $0.value) }, program: settings.serverProgramPath,
                fullNames: fullNames)
            self = errors.isEmpty ? .accepted : .rejected(errors)
        } catch {
            self = .unchecked(error.description)
        }
    }
}
