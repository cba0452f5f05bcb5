package import AdminClient
import ClusterModel
import DataDirectory
import Glibc
import Logging
package import NodeConfig
import NodeLogging
import SystemIO

/// The work that a new cluster's first master does once: it creates the initial accounts, then runs the scripts in
/// `database.initScripts`.
///
/// The work is recorded in the data directory before the node starts. After a failure or a crash, the next start
/// resumes at the unfinished script.
package struct FirstStart: Sendable {
    private static let progressFileName: String = "first-start.done"
    /// It keeps a generated root password for the scripts, which may run at a later start.
    private static let passwordFileName: String = "first-start.password"
    private static let timeZonesPath: String = "/usr/share/zoneinfo"
    private static let timeZonesProgram: String = "mariadb-tzinfo-to-sql"
    /// Each zone takes four commits, so the copies in `posix` and `right` are left out.
    private static let timeZonesCommand: String = """
        zones=$(mktemp -d); trap 'rm -r "$zones"' EXIT
        tar -C "$ddbnode_script" --exclude=./posix --exclude=./right --exclude=./localtime -ch . | tar -C "$zones" -x
        \(timeZonesProgram) "$zones" 2>/dev/null | docker_process_sql >/dev/null
        """
    private static let decompressors: [String: String] = [
        ".sql": "cat", ".sql.gz": "gzip -dc", ".sql.xz": "xz -dc", ".sql.zst": "zstd -dc",
    ]
    /// The first arguments are the program, the data directory, the default database and the script. Shell scripts may
    /// call `docker_process_sql` and the other helpers of the official image.
    private static let shellPrelude: String = """
        set -eo pipefail; ddbnode_program=$0 ddbnode_data=$1 ddbnode_database=$2 ddbnode_script=$3; set --
        docker_process_sql() {
            local word words=(${ddbnode_database:+"--database=$ddbnode_database"})
            for word; do [[ $word == --dont-use-mysql-root-password || $word == --binary-mode ]] || words+=("$word"); \
        done
            "$ddbnode_program" console "$ddbnode_data/" "${words[@]}"
        }
        mysql=(docker_process_sql)
        mysql_note() { echo "$*"; }
        mysql_warn() { echo "$*" >&2; }
        mysql_error() { echo "$*" >&2; exit 1; }

        """

    private let data: String
    private let scriptsDirectory: String
    private let database: String?
    private let socket: String?
    private let scriptVariables: [String: String]
    private let loadsTimeZones: Bool
    private let log: NodeLog

    private var statementsPath: String { data + "/" + StartFiles.firstStart }
    private var passwordPath: String { data + "/" + Self.passwordFileName }
    private var progressPath: String { data + "/" + Self.progressFileName }

    /// Returns nil if this node has no such work.
    package init?(_ settings: NodeSettings, _ environment: EnvironmentVariables) throws(CommandFailure) {
        guard settings.role == .master, settings.database.mode == .private,
            let data = settings.dataDirectory ?? settings.listenAddress.map({ "./ddbnode-data/node-\($0.port)" })
        else { return nil }
        let state = try? NodeDirectory.readStoredState(in: data)?.0
        let isPending = FileIO.exists(data + "/" + StartFiles.firstStart)
        let isNew = state.map { $0.id == nil } ?? !FileIO.exists(data + "/mariadb")
        guard isPending || isNew else { return nil }
        let accounts: InitialAccounts
        do throws(EnvironmentVariables.Failure) { accounts = try InitialAccounts(environment) } catch {
            throw CommandFailure(error.description, .usage)
        }
        self.data = data
        scriptsDirectory = settings.database.initScriptsPath
        database = accounts.database
        socket = settings.mysql.socketPath
        scriptVariables = accounts.scriptVariables
        loadsTimeZones = accounts.loadsTimeZones
        log = NodeLog(level: .notice, json: settings.log.format == .json)
        guard !isPending else { return }
        guard !accounts.statements.isEmpty || FileIO.exists(scriptsDirectory) else { return nil }
        for name in InitialAccounts.ignoredNames where environment.names.contains(name) {
            log.warning("this variable of the official image has no effect", ["name": name])
        }
        do throws(SystemError) { try Self.record(accounts, in: data) } catch {
            throw CommandFailure("the data directory can't be used: \(error)")
        }
        if let password = accounts.generatedRootPassword { log.notice("GENERATED ROOT PASSWORD: \(password)") }
        if settings.authentication == .none, !accounts.statements.isEmpty {
            log.warning("authentication is \"none\", so clients need no password; set DDBNODE_AUTHENTICATION=accounts")
        }
    }

    static func record(_ accounts: InitialAccounts?, in data: String) throws(SystemError) {
        try FileIO.createDirectories(data, mode: 0o700)
        if let password = accounts?.generatedRootPassword {
            try TextFile.replace(data + "/" + passwordFileName, with: password)
        }
        try TextFile.replace(
            data + "/" + StartFiles.firstStart,
            with: (accounts?.statements ?? []).map { $0 + "\n" }.joined()
        )
    }

    /// Blocks until the work is done. Returns an error message or nil.
    package func run() -> String? {
        do throws(SystemError) {
            var finished = try TextFile.read(progressPath)?.split(separator: "\0").map(String.init) ?? []
            // Restored data has been through the scripts already.
            let names =
                FileIO.exists(scriptsDirectory) && !FileIO.exists(data + "/" + StartFiles.restored)
                ? try FileIO.entryNames(in: scriptsDirectory).filter { !$0.hasPrefix(".") }.sorted() : []
            var variables: [String: String?] = scriptVariables
            // A script that follows the official image's rule would refuse a variable beside its file form.
            for name in scriptVariables.keys { variables.updateValue(nil, forKey: name + "_FILE") }
            if let password = try TextFile.read(passwordPath) {
                for prefix in ["MARIADB", "MYSQL"] { variables[prefix + "_ROOT_PASSWORD"] = password }
            }
            let paths: [String] = [statementsPath] + timeZoneSources + names.map { scriptsDirectory + "/" + $0 }
            for path in paths where !finished.contains(path) {
                guard let command = Self.command(for: path) else {
                    log.warning(
                        "ignoring a file that is not a .sh, .sql, .sql.gz, .sql.xz or .sql.zst script",
                        ["file": path]
                    )
                    continue
                }
                log.notice("running a first-start script", ["file": path])
                let schema: String = path == statementsPath ? "" : path == Self.timeZonesPath ? "mysql" : database ?? ""
                let arguments: [String] = [ProcessEnvironment.programPath, data, schema, path]
                var script: ProcessCommand = ProcessCommand(
                    "bash",
                    ["-c", Self.shellPrelude + command] + arguments,
                    environment: variables
                )
                script.environment["PATH"] = ProgramPath.directories.joined(separator: ":")
                if let socket { script.environment["MYSQL_UNIX_PORT"] = socket }
                let code: Int32 = try ChildProcess(script).reap().shellCode
                if code != 0, path == Self.timeZonesPath {
                    log.warning("the time zone tables could not be loaded; load them with \(Self.timeZonesProgram)")
                } else if code != 0 {
                    return
                        """
                        the first-start script \(path) failed with exit code \(code); correct it and start the node \
                        again, which resumes at that script
                        """
                }
                finished.append(path)
                try TextFile.replace(progressPath, with: finished.joined(separator: "\0"))
            }
            for path in [statementsPath, progressPath, passwordPath] { FileIO.removeIfPresent(path) }
            try FileIO.syncDirectory(data)
        } catch { return "the first-start scripts can't be run from \(scriptsDirectory): \(error)" }
        log.notice("the first start is complete")
        return nil
    }

    /// Without the time zone tables, `CONVERT_TZ()` returns NULL for a named zone.
    private var timeZoneSources: [String] {
        guard loadsTimeZones, !FileIO.exists(data + "/" + StartFiles.restored) else { return [] }
        if FileIO.exists(Self.timeZonesPath), ProgramPath.find(Self.timeZonesProgram) != nil {
            return [Self.timeZonesPath]
        }
        log.warning("the time zone tables stay empty; they need the packages tzdata and mariadb-client")
        return []
    }

    private static func command(for path: String) -> String? {
        if path == timeZonesPath { return timeZonesCommand }
        if path.hasSuffix(".sh") { return (access(path, X_OK) == 0 ? "" : ". ") + "\"$ddbnode_script\"" }
        return decompressors.first { path.hasSuffix($0.key) }.map {
            "\($0.value) <\"$ddbnode_script\" | docker_process_sql >/dev/null"
        }
    }
}
