package import AdminClient
package import ClusterModel
import DataDirectory
import Digests
import Glibc
import LocalDatabase
import NodeConfig
import SystemIO
import Telemetry

/// `ddbnode adopt`: moves a stopped server's data directory into a node's, and keeps what is needed to move it back in `<data>/adopted`.
package struct Adoption {
    /// A node changes these tables when it starts.
    private static let savedTables: [String] = [
        "global_priv", "db", "tables_priv", "columns_priv", "proxies_priv", "roles_mapping", "gtid_slave_pos",
    ]

    /// The objects whose definers a node drops.
    private static let orphansSQL: String = """
        SELECT CONCAT(kind, ' ', db, '.', name, ' runs as ', definer) FROM (SELECT 'event' kind, db, name, definer FROM mysql.event \
        UNION SELECT 'routine', db, name, definer FROM mysql.proc WHERE security_type = 'DEFINER' \
        UNION SELECT 'trigger', TRIGGER_SCHEMA, TRIGGER_NAME, DEFINER FROM information_schema.TRIGGERS \
        UNION SELECT 'view', TABLE_SCHEMA, TABLE_NAME, DEFINER FROM information_schema.VIEWS WHERE SECURITY_TYPE = 'DEFINER') objects \
        WHERE definer IN ('root@127.0.0.1', 'root@::1')
        """

    private let data: String
    private let terminal: Terminal

    private var database: String { data + "/mariadb" }
    private var saved: String { data + "/adopted" }

    package init(data: String, _ terminal: Terminal) { (self.data, self.terminal) = (Installation.absolute(data), terminal) }

    package func adopt(_ given: String, defaultsFile: String?, config: String?, listen: NodeAddress?) throws(CommandFailure) {
        let datadir = realpath(given, nil).map { path in (String(cString: path), free(path)).0 } ?? Installation.absolute(given)
        let configPath = config.map(Installation.absolute) ?? data + "/node.json"
        let (installed, written) = try check(datadir, configPath: configPath)
        let file = try defaultsFile.map { path throws(CommandFailure) in try OptionFile(path: path, series: Self.series(written ?? installed)) }
        if let line = file?.foreignDirectory(datadir: datadir) {
            throw CommandFailure("\(line.place): \(line.option.name) keeps files outside the data directory; move them there, and remove the line")
        }
        var (options, dropped) = (file ?? OptionFile()).translated { options in
            var settings = DatabaseSettings()
            settings.options = options
            return if case .rejected(let reasons) = DatabaseOptionCheck(settings) { reasons.joined(separator: "; ") } else { nil }
        }
        if file != nil { options = OptionFile.keepingCharacterSet(options, ofVersion: written ?? installed) }
        let upgrades = written.map { $0.prefix(2) != installed.prefix(2) } ?? true
        if upgrades {
            let origin = written.map { "MariaDB " + Self.series($0) } ?? "an unknown version"
            terminal.warn("the files of \(origin) are upgraded to \(Self.series(installed)), which --undo does not reverse")
            if isatty(STDIN_FILENO) == 1 { try terminal.confirm() }
        }
        try move(datadir, options: options, config: configPath)
        let instructions: [String]
        do throws(CommandFailure) {
            instructions = try writeConfiguration(configPath, options, listen: listen, port: file?["port"].flatMap { UInt16($0) } ?? 3306)
            dropped += try prepare(options, upgrades: upgrades)
            let owner = listen == nil ? nil : SystemService.owner
            Subprocess.run(["chown", "-R", owner.map { "\($0.user):\($0.group)" } ?? "\(geteuid())", "--", data])
        } catch {
            try moveBack()
            throw CommandFailure("\(error.message)\nThe data directory is back at \(datadir).")
        }
        let fields: [(String, JSONValueTree)] = [
            ("config", .text(configPath)), ("data", .text(data)), ("upgraded", .boolean(upgrades)), ("dropped", .list(dropped.map { .text($0) })),
        ]
        terminal.result(
            dropped + ["The files of \(datadir) are now in \(database), and the configuration is in \(configPath).", ""] + instructions
                + ["", "Until a client writes, this gives them back: ddbnode adopt --undo --data \(data)"], json: .object(fields))
    }

    private static func series(_ version: [Int]) -> String { version.prefix(2).map(String.init).joined(separator: ".") }

    private static func version(in text: String?) -> [Int]? {
        text?.firstMatch(of: /(\d+\.\d+\.\d+)-MariaDB/)?.1.split(separator: ".").compactMap { Int($0) }
    }

    /// Changes nothing. Returns the installed server's version, and that of the files if it is known.
    private func check(_ datadir: String, configPath: String) throws(CommandFailure) -> ([Int], [Int]?) {
        guard !FileIO.exists(datadir + "/mysql.ibd") else { throw CommandFailure("\(datadir) belongs to MySQL 8; start it, and use ddbnode import") }
        guard FileIO.exists(datadir + "/mysql"), FileIO.exists(datadir + "/aria_log_control") else {
            throw CommandFailure("\(datadir) is not a MariaDB data directory, or is not readable; SELECT @@datadir shows the path", .usage)
        }
        guard !Self.isLocked(datadir + "/aria_log_control") else { throw CommandFailure("a server is running on \(datadir); stop it first") }
        let search = ["find", datadir, "-mindepth", "2", "-maxdepth", "2", "(", "-name", "*.isl", "-o", "-type", "l", ")", "-print", "-quit"]
        if case (0, let link) = Subprocess.run(search), !link.isEmpty {
            throw CommandFailure(
                "\(link) points to a table outside the data directory; create that table again without DATA DIRECTORY, or use ddbnode import")
        }
        guard !(data + "/").hasPrefix(datadir + "/") else { throw CommandFailure("--data must be outside --datadir", .usage) }
        guard ((try? FileIO.entryNames(in: data)) ?? []).allSatisfy({ $0 == "lost+found" }) else {
            throw CommandFailure("\(data) is not empty, and nothing was changed; give another directory with --data")
        }
        guard !FileIO.exists(configPath) else { throw CommandFailure("\(configPath) exists already; give another with --config") }
        guard let installed = Self.version(in: Subprocess.run(["mariadbd", "--no-defaults", "--version"]).output) else {
            throw CommandFailure("mariadbd is missing; install it: apt-get install mariadb-server-core mariadb-client mariadb-backup")
        }
        let written = ["mariadb_upgrade_info", "mysql_upgrade_info"].compactMap { Self.version(in: try? TextFile.read(datadir + "/" + $0)) }.first
        if let written, installed.prefix(2).lexicographicallyPrecedes(written.prefix(2)) {
            throw CommandFailure(
                "the files are of MariaDB \(Self.series(written)), and \(Self.series(installed)) is installed; install the newer one")
        }
        return (installed, written)
    }

    private static func isLocked(_ path: String) -> Bool {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        defer { close(descriptor) }
        return descriptor >= 0 && lockf(descriptor, F_TEST, 0) != 0
    }

    /// The old server's binlogs and replication state would mislead the node.
    private static func isReplicationFile(_ name: String, among names: [String]) -> Bool {
        guard let log = name.wholeMatch(of: /(.+)\.(\d{6,}(\.idx)?|index|state)/) else {
            return name.contains(/^(.*master.*|.*relay-log.*)\.info$|^(grastate|gvwstate)\.dat$|^galera\.cache$/)
        }
        return names.contains(log.1 + ".index")
    }

    private func move(_ datadir: String, options: [String: String], config: String) throws(CommandFailure) {
        var status = stat()
        stat(datadir, &status)
        do throws(SystemError) {
            try FileIO.createDirectories(saved + "/files", mode: 0o700)
            let origin = [datadir, config, "\(status.st_uid):\(status.st_gid)"] + options.map { "\($0)=\($1)" }
            try TextFile.replace(saved + "/origin", with: origin.joined(separator: "\0"))
            guard rename(datadir, database) == 0 else { throw SystemError("rename \(datadir)") }
        } catch {
            Subprocess.run(["rm", "-rf", "--", saved])
            let advice = [EXDEV: "choose --data on the same file system", EBUSY: "move its files into a subdirectory, and adopt that"][error.code]
            throw CommandFailure("\(error); nothing was changed; \(advice ?? "run the command as root")")
        }
        let names = (try? FileIO.entryNames(in: database)) ?? []
        for name in names where Self.isReplicationFile(name, among: names) { rename("\(database)/\(name)", "\(saved)/files/\(name)") }
    }

    /// Returns a message for each login and object that will stop working.
    private func prepare(_ options: [String: String], upgrades: Bool) throws(CommandFailure) -> [String] {
        terminal.progress(upgrades ? "running mariadb-upgrade" : "checking the files")
        // The upgrade ends with FLUSH PRIVILEGES, after which that server asks for passwords.
        if upgrades {
            try OfflineServer.run(on: database, options: options) { server throws(CommandFailure) in
                try server.run("mariadb-upgrade", "--force", "--skip-write-binlog", "--silent")
            }
        }
        var rootLogins: [Substring] = [], orphans: [Substring] = []
        try OfflineServer.run(on: database, options: options) { server throws(CommandFailure) in
            let sql = """
                SELECT CONCAT('root@', Host) FROM mysql.global_priv WHERE User = 'root' AND Host IN ('localhost', '127.0.0.1', '::1') \
                AND JSON_VALUE(Priv, '$.authentication_string') NOT IN ('', 'invalid')
                """
            rootLogins = try server.run("mariadb", "-Ne", sql).split(separator: "\n")
            orphans = try server.run("mariadb", "-Ne", Self.orphansSQL).split(separator: "\n")
            guard try server.run("mariadb", "-Ne", "SELECT 1 FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = 'ddbnode'").isEmpty else {
                throw CommandFailure("the server has a database named ddbnode, which is reserved for the node; drop or rename it")
            }
            for table in Self.savedTables {
                try server.run("mariadb-dump", "--no-create-info", "--skip-triggers", "--result-file=\(saved)/\(table).sql", "mysql", table)
            }
            try server.run("mariadb", "-e", "DELETE FROM mysql.gtid_slave_pos")
        }
        return rootLogins.map {
            "The password of \($0) stops working, because the node reserves that account. Give applications that use it an account of their own."
        } + orphans.map { "The \($0), an account that the node drops. Create it again with DEFINER=root@localhost." }
    }

    /// Returns the instructions for starting the node.
    private func writeConfiguration(_ path: String, _ options: [String: String], listen: NodeAddress?, port: UInt16) throws(CommandFailure)
        -> [String]
    {
        var text = ConfigurationText()
        guard let listen else {
            for (key, value) in [("role", "master"), ("data", data), ("authentication", "accounts")] { text.set(key, value) }
            text.set("database.options", object: options)
            do throws(SystemError) { try TextFile.replace(path, with: text.text) } catch {
                throw CommandFailure("\(path) can't be written: \(error)")
            }
            return ["Start the node with:", "", "  ddbnode --config \(path)"]
        }
        var installation = Installation(address: listen, configPath: path, dataPath: data)
        installation.mysqlMasterListen = NodeAddress(host: LocalNetwork.bindHost(for: listen), port: port).description
        installation.startsService = false
        text = installation.configuration(text, cluster: "ddb")
        text.set("authentication", "accounts")
        text.set("database.options", object: options)
        guard let secret = try? Digests.randomHex(32) else { throw CommandFailure("the system's random source is not readable") }
        try installation.write(text, secret: Array(secret.utf8)) { try TextFile.replace(data + "/" + StartFiles.firstStart, with: "") }
        return installation.startInstructions + ["", "Then ddbnode token create \(data) prints the command with which other machines join."]
    }

    // MARK: Undoing

    private func origin() throws(CommandFailure) -> [String] {
        guard let fields = (try? TextFile.read(saved + "/origin"))?.split(separator: "\0").map(String.init), fields.count >= 3 else {
            throw CommandFailure("\(data) was not created by ddbnode adopt", .usage)
        }
        return fields
    }

    package func undo() throws(CommandFailure) {
        let fields = try origin()
        guard !Self.isLocked(database + "/aria_log_control") else { throw CommandFailure("the node is running; stop all nodes first") }
        guard ((try? FileIO.entryNames(in: fields[0])) ?? []).isEmpty else {
            throw CommandFailure("\(fields[0]) is in use again; move it away first")
        }
        let names = (try? FileIO.entryNames(in: database)) ?? []
        let binlogs = names.filter { $0.contains(/^binlog\.\d+$/) }.sorted()
        if let reason = evidenceOfWrites(binlogs) {
            throw CommandFailure("the adoption can no longer be undone, because \(reason); use mariadb-dump to take the data out")
        }
        let options = Dictionary(fields.dropFirst(3).compactMap { $0.wholeMatch(of: /(?s)(.+?)=(.*)/) }.map { (String($0.1), String($0.2)) }) { $1 }
        try OfflineServer.run(on: database, options: options) { server throws(CommandFailure) in
            for table in Self.savedTables where FileIO.exists("\(saved)/\(table).sql") {
                try server.run("mariadb", "mysql", "-e", "DELETE FROM \(table);\nsource \(saved)/\(table).sql")
            }
            try server.run("mariadb", "-e", "DROP DATABASE IF EXISTS ddbnode")
        }
        for name in names where Self.isReplicationFile(name, among: names) || name.hasPrefix("ddbnode.") {
            FileIO.removeIfPresent("\(database)/\(name)")
        }
        try moveBack()
        terminal.result(["The data directory is back at \(fields[0]). \(data) is no longer needed."], json: .object([("datadir", .text(fields[0]))]))
    }

    /// The node's own transactions all concern its database `ddbnode`.
    private func evidenceOfWrites(_ binlogs: [String]) -> String? {
        guard ((try? FileIO.entryNames(in: data + "/journal")) ?? []).isEmpty else { return "this node has been a slave" }
        guard let first = binlogs.first else { return nil }
        guard first == "binlog.000001" else { return "the node has purged its first binlog" }
        let script = """
            set -o pipefail; mariadb-binlog --no-defaults --base64-output=decode-rows "$@" | \
            awk '/\\tGTID [0-9]/ { foreign += open; open = 1 } /ddbnode`?\\.|^FLUSH HOSTS/ { open = 0 } END { print foreign + open }'
            """
        let (code, output) = Subprocess.run(["bash", "-c", script, "bash"] + binlogs.map { "\(database)/\($0)" })
        guard code == 0, let count = output.split(separator: "\n").last.flatMap({ Int($0) }) else { return "its binlog cannot be read" }
        return count == 0 ? nil : "clients have committed \(count) transaction\(count == 1 ? "" : "s")"
    }

    private func moveBack() throws(CommandFailure) {
        let fields = try origin()
        guard rename(database, fields[0]) == 0 else { throw CommandFailure("\(SystemError("rename \(database) to \(fields[0])")); run this as root") }
        for name in (try? FileIO.entryNames(in: saved + "/files")) ?? [] { rename("\(saved)/files/\(name)", "\(fields[0])/\(name)") }
        Subprocess.run(["chown", "-R", fields[2], "--", fields[0]])
        // Without these files, a node that is started by mistake bootstraps nothing.
        for path in [fields[1], data + "/" + StartFiles.firstStart] { FileIO.removeIfPresent(path) }
        Subprocess.run(["rm", "-rf", "--", saved])
    }
}
