import BackupRepository
import BinlogFormat
package import BlockingClient
package import ClusterModel
import Glibc
import LocalDatabase
package import MariaDBServer
import SchemaCatalog
import StatementGate
import SystemIO

/// The work that `ddbnode adopt` does on a stopped server's files, each step on a scratch server.
package struct AdoptedFiles {
    package struct Findings {
        /// The accounts whose passwords stop working.
        package let rootLogins: [String]
        /// The objects whose definers a node drops.
        package let orphans: [String]
        package let accounts: [(user: String, host: String)]
    }

    private static let timeoutSeconds: Int = 86_400
    private static let dumpBytesMax: Int = 1 << 30
    /// A node changes these tables when it starts.
    private static let savedTables: [String] = [
        "global_priv", "db", "tables_priv", "columns_priv", "procs_priv", "proxies_priv", "roles_mapping",
        "gtid_slave_pos",
    ]
    private static let rootLoginsSQL: String = """
        SELECT CONCAT('root@', Host) FROM mysql.global_priv \
        WHERE User = 'root' AND Host IN ('localhost', '127.0.0.1', '::1') \
        AND JSON_VALUE(Priv, '$.authentication_string') NOT IN ('', 'invalid')
        """
    private static let orphansSQL: String = """
        SELECT CONCAT(kind, ' ', db, '.', name, ' runs as ', definer) FROM (\
        SELECT 'event' kind, db, name, definer FROM mysql.event \
        UNION SELECT 'routine', db, name, definer FROM mysql.proc WHERE security_type = 'DEFINER' \
        UNION SELECT 'trigger', TRIGGER_SCHEMA, TRIGGER_NAME, DEFINER FROM information_schema.TRIGGERS \
        UNION SELECT 'view', TABLE_SCHEMA, TABLE_NAME, DEFINER FROM information_schema.VIEWS \
        WHERE SECURITY_TYPE = 'DEFINER') objects WHERE definer IN ('root@127.0.0.1', 'root@::1')
        """

    private let programs: MariaDBPrograms
    private let datadir: String
    private let settings: [ServerSetting]
    private let savedDirectory: String

    package init(_ programs: MariaDBPrograms, datadir: String, options: [String: String], savingIn directory: String) {
        self.programs = programs
        self.datadir = datadir
        settings = options.sorted(by: <).map(ServerSetting.init)
        savedDirectory = directory
    }

    /// The upgrade needs a server of its own, because it ends with FLUSH PRIVILEGES, which turns passwords on.
    package func upgrade(to series: ServerSeries) throws(OperationFailure) {
        try OperationFailure.catching { () throws(MariaDBServerError) in
            _ = try SeriesRecord.prepare(datadir, for: series)
        }
        try withServer { server throws(OperationFailure) in
            try OperationFailure.catching { () throws(MariaDBServerError) in
                try server.upgradeFiles(
                    user: "root",
                    password: "",
                    logPath: savedDirectory + ".upgrade.log",
                    isForced: true
                )
            }
        }
        FileIO.removeIfPresent(savedDirectory + ".upgrade.log")
    }

    /// Saves the tables that a node changes, and removes the replication position.
    package func prepareForNode() throws(OperationFailure) -> Findings {
        try withServer { server throws(OperationFailure) in
            let connection: BlockingConnection = try connect(to: server)
            guard try connection.rows("SELECT 1 FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = 'ddbnode'").isEmpty
            else {
                throw OperationFailure(
                    "the server has a database named ddbnode, which is reserved for the node; drop or rename it"
                )
            }
            let findings: Findings = Findings(
                rootLogins: try connection.textColumn(Self.rootLoginsSQL),
                orphans: try connection.textColumn(Self.orphansSQL),
                accounts: try connection.textRows(
                    "SELECT User, Host FROM mysql.global_priv WHERE User NOT IN ('', 'root')"
                ).decode { (user: $0.text(), host: $0.text()) }
            )
            for table in Self.savedTables {
                let arguments: [String] = [
                    "--no-create-info", "--skip-triggers", "--result-file=\(dumpPath(table))", "mysql", table,
                ]
                try run(programs.dump, arguments, on: server)
            }
            let memoryTables: [String] = try Table.all(on: connection).filter { $0.engine == "MEMORY" }.map {
                $0.database + "." + $0.name
            }
            try OperationFailure.catching { () throws(SystemError) in
                try FileIO.write(Array(memoryTables.joined(separator: "\0").utf8), toFile: memoryTablesPath)
            }
            try connection.run("DELETE FROM mysql.gtid_slave_pos", "COMMIT")
            return findings
        }
    }

    /// Undoes `prepareForNode`, and what a node has added since.
    package func restoreSavedTables() throws(OperationFailure) {
        try withServer { server throws(OperationFailure) in
            let connection: BlockingConnection = try connect(to: server)
            try connection.run("USE mysql")
            for table in Self.savedTables {
                let dump: [UInt8]?
                do throws(SystemError) { dump = try FileIO.readAll(dumpPath(table), bytesMax: Self.dumpBytesMax) } catch
                {
                    throw OperationFailure("\(error)")
                }
                if let dump { try connection.runScript(Array("DELETE FROM \(table);\n".utf8) + dump) }
            }
            try connection.run(ConnectionIDProcedure.checkRemovalSQL, "DROP DATABASE IF EXISTS ddbnode")
        }
    }

    /// Counts the transactions that are not the node's own, which change nothing but its database `ddbnode`.
    /// Returns nil if the files cannot be read.
    package func clientTransactionCount(in binlogs: [String]) -> Int? {
        let names: [UInt8] = (try? FileIO.readAll(memoryTablesPath, bytesMax: Self.dumpBytesMax)) ?? []
        let memoryTables: [String] = names.split(separator: 0).map { String(decoding: $0, as: UTF8.self) }
        var count: Int = 0
        var isCounted: Bool = false
        for name in binlogs {
            let descriptor: Int32 = open("\(datadir)/\(name)", O_RDONLY | O_CLOEXEC)
            guard descriptor >= 0 else { return nil }
            defer { close(descriptor) }
            var splitter: EventSplitter = EventSplitter()
            guard var offset = Self.endOfFormatDescription(in: descriptor) else { return nil }
            while true {
                guard let bytes = try? FileIO.read(descriptor, from: offset, count: 1 << 20) else { return nil }
                if bytes.isEmpty { break }
                offset += bytes.count
                let result: Void? = try? splitter.feed(bytes) { event in
                    if EventHeader(event)?.type == .gtid { isCounted = false }
                    guard !isCounted, Self.isFromClient(event, memoryTables: memoryTables) else { return }
                    count += 1
                    isCounted = true
                }
                guard result != nil else { return nil }
            }
        }
        return count
    }

    /// Whether no transaction precedes a binlog file. Its second event lists those that do.
    package func beginsWithoutHistory(_ name: String) -> Bool {
        let descriptor: Int32 = open("\(datadir)/\(name)", O_RDONLY | O_CLOEXEC)
        defer { close(descriptor) }
        guard let offset = Self.endOfFormatDescription(in: descriptor),
            let bytes = try? FileIO.read(descriptor, from: offset, count: 4096)
        else { return false }
        return bytes.withUnsafeBytes { EventHeader($0)?.type == .gtidList && (try? GTIDList(event: $0))?.gtids == [] }
    }

    /// That event's checksum does not cover the flag of a file that is in use.
    private static func endOfFormatDescription(in descriptor: Int32) -> Int? {
        (try? FileIO.read(descriptor, from: 4, count: EventHeader.byteCount))?.withUnsafeBytes { EventHeader($0) }.map {
            4 + $0.eventBytes
        }
    }

    /// - Parameter memoryTables: the node and its server empty these at every start.
    private static func isFromClient(_ event: UnsafeRawBufferPointer, memoryTables: [String]) -> Bool {
        switch EventHeader(event)?.type {
        case .tableMap: return TableMap(event)?.name.database != "ddbnode"
        case .query:
            guard let query = QueryEvent(event) else { return true }
            let statement: LoggedStatement = LoggedStatement(query.sql, database: query.database, mode: .standard)
            let objects: [LoggedStatement.Object] = statement.effect.objects
            let isOwnDDL: Bool =
                !objects.isEmpty
                && objects.allSatisfy {
                    $0.database == "ddbnode"
                        || statement.verb == "truncate" && memoryTables.contains("\($0.database).\($0.table ?? "")")
                }
            let swapsMemoryTable: Bool = objects.contains {
                $0.database == "ddbnode" && $0.table == MemoryTableCopy.spare.name
            }
            return !isOwnDDL && !swapsMemoryTable && statement.summary != "FLUSH HOSTS"
                && ![.begin, .commit].contains(statement.kind)
        case .queryCompressed, .executeLoadQuery, .incident: return true
        default: return false
        }
    }

    /// Returns the index of a binlog whose server has crashed, and the name of its files without their numbers.
    ///
    /// - Parameter indexes: the paths of files that may be the index of a binlog.
    package func unclosedBinlog(among indexes: [String]) -> (index: String, base: String)? {
        for index in indexes {
            let names: String = String(
                decoding: (try? FileIO.readAll(index, bytesMax: Self.dumpBytesMax)) ?? [],
                as: UTF8.self
            )
            guard let last = names.split(separator: "\n").last, let dot = last.lastIndex(of: ".") else { continue }
            let descriptor: Int32 = open(
                last.hasPrefix("/") ? String(last) : "\(datadir)/\(last)",
                O_RDONLY | O_CLOEXEC
            )
            guard descriptor >= 0 else { continue }
            defer { close(descriptor) }
            // The first event's lowest flag says that the file is in use.
            let flags: UInt8 = (try? FileIO.read(descriptor, from: 4 + 17, count: 1))?.first ?? 0
            if flags & 1 == 1 { return (index, String(last[..<dot].trimmingPrefix("./"))) }
        }
        return nil
    }

    /// Starts and stops the server with its binlog, which alone says which of the last transactions were committed.
    package func recover(index: String, base: String) throws(OperationFailure) {
        try withServer(adding: ["--log-bin=\(base)", "--log-bin-index=\(index)"]) { _ in }
    }

    private var memoryTablesPath: String { savedDirectory + "/memory-tables" }

    private func dumpPath(_ table: String) -> String { "\(savedDirectory)/\(table).sql" }

    private func withServer<Value>(
        adding further: [String] = [],
        _ body: (ScratchServer) throws(OperationFailure) -> Value
    ) throws(OperationFailure)
        -> Value
    {
        let options: [String] =
            ["--skip-grant-tables", "--innodb-buffer-pool-size=128M", "--max-allowed-packet=1G"] + further
        let server: ScratchServer = try OperationFailure.catching { () throws(MariaDBServerError) in
            try ScratchServer(programs, datadir: datadir, work: savedDirectory, settings: settings, options: options)
        }
        defer { try? server.stop() }
        return try body(server)
    }

    private func connect(to server: ScratchServer) throws(OperationFailure) -> BlockingConnection {
        try BlockingConnection(
            .socket(server.socket),
            name: "the adopted database",
            user: "root",
            password: "",
            timeoutSeconds: UInt32(Self.timeoutSeconds),
            usesTLS: false
        )
    }

    private func run(_ find: () throws(MariaDBServerError) -> String, _ arguments: [String], on server: ScratchServer)
        throws(OperationFailure)
    {
        let program: String = try OperationFailure.catching(find)
        let login: [String] = ["--no-defaults", "--socket=\(server.socket)", "--user=root"]
        let output: ProcessCommand.Output = ProcessCommand(program, login + arguments).run(
            timeoutSeconds: Self.timeoutSeconds
        )
        guard output.code == 0 else {
            throw OperationFailure("\(program) failed with exit code \(output.code): \(output.text.suffix(600))")
        }
    }
}
