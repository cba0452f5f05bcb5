import BackupRepository
import BlockingClient
import ClusterModel
import Digests
import MariaDBServer
import StatementGate
import SystemIO

/// A scratch server on the files of a base backup, set up as the master was. It takes nothing from this machine's time
/// zone or from the shell.
struct ReplayServer {
    private static let user: String = "ddbnode_admin"

    let environment: ServerEnvironment
    /// The global variables that the server has been given.
    private(set) var globals: [String: String] = [:]
    private let server: ScratchServer
    private let password: String

    /// - Parameter work: a private directory for the relay log and other temporary files.
    init(_ programs: MariaDBPrograms, datadir: String, work: String, _ environment: ServerEnvironment)
        throws(OperationFailure)
    {
        self.environment = environment
        password = "DDb-0_" + (try OperationFailure.catching { try Digests.randomHex(16) })
        let account: String = """
            SET SESSION sql_mode='', autocommit=1;
            CREATE OR REPLACE USER \(Self.user)@localhost IDENTIFIED BY '\(password)' PASSWORD EXPIRE NEVER;
            GRANT ALL ON *.* TO \(Self.user)@localhost WITH GRANT OPTION;

            """
        let own: [String] = [
            "--init-file=\(work)/account.sql", "--relay-log=\(work)/relay", "--server-id=\(UInt32.max)",
            "--init-slave=\(SessionVariables.applierSetupSQL)", "--slave-parallel-threads=0", "--max-allowed-packet=1G",
            "--innodb-buffer-pool-size=256M", "--innodb-log-file-size=256M", "--innodb-flush-log-at-trx-commit=0",
            "--log-bin-trust-function-creators", "--innodb-buffer-pool-load-at-startup=0", "--general-log=0",
            "--slow-query-log=0", "--loose-server-audit-logging=0",
        ]
        do {
            try FileIO.write(Array(account.utf8), toFile: work + "/account.sql")
            server = try ScratchServer(
                programs,
                datadir: datadir,
                work: work,
                settings: environment.relocatedOptions.sorted(by: <).map(ServerSetting.init),
                options: own,
                variables: try Self.variables(for: environment.timeZone, work: work)
            )
        } catch {
            let secrets: String = environment.secretOptionNames.joined(separator: ", ")
            throw OperationFailure(
                "MariaDB does not start on the restored files: \(error)"
                    + (secrets.isEmpty ? "" : "; if it needs \(secrets), give that in DDBNODE_DATABASE_OPTIONS")
            )
        }
        try OperationFailure.catching { [server, password] () throws(MariaDBServerError) in
            try server.upgradeFiles(user: Self.user, password: password, logPath: work + "/upgrade.log")
        }
        try configure(try connect())
    }

    /// A backup of release 0.2.0 has no time zone, so this machine's stays.
    private static func variables(for zone: ServerEnvironment.TimeZone?, work: String) throws(SystemError) -> [String:
        String?]
    {
        var variables: [String: String?] = ["UMASK": nil, "UMASK_DIR": nil]
        switch zone {
        case nil: break
        case .variable(let value):
            variables["TZ"] = value
            // No zone file of this machine may take the value's place.
            variables["TZDIR"] = work
        case .rules(let bytes):
            try FileIO.write(bytes, toFile: work + "/zone")
            variables["TZ"] = ":\(work)/zone"
        }
        return variables
    }

    private mutating func configure(_ connection: BlockingConnection) throws(OperationFailure) {
        let loaded: [String] = try connection.pluginLibraries()
        for library in environment.plugins where !loaded.contains(library) {
            do throws(OperationFailure) { try connection.run("INSTALL SONAME \(Quoting.stringLiteral(library))") } catch
            {
                throw OperationFailure(
                    "the cluster had the MariaDB plugin \(library); install its package here: \(error)"
                )
            }
        }
        let known: [String: String] = try connection.variables()
        globals = try connection.replaySettings()
        for (name, value) in try connection.storedSettings() where globals[name] != nil && known[name] != nil {
            let isNumber: Bool = value.wholeMatch(of: /-?\d+(\.\d+)?/) != nil
            try connection.run(
                "SET GLOBAL \(Quoting.identifier(name)) = \(isNumber ? value : Quoting.stringLiteral(value))"
            )
        }
    }

    var logPath: String { server.logPath }

    func connect() throws(OperationFailure) -> BlockingConnection {
        try .forLoading(socket: server.socket, name: "the scratch server", user: Self.user, password: password)
    }

    /// Shuts the server down cleanly, which makes its files durable.
    func stop() throws(OperationFailure) { try OperationFailure.catching(server.stop) }
}

/// A restore can share its disk with a live database, so it stops while a reserve is left.
func requireFreeSpace(in directory: String, forBytes bytes: Int = 0) throws(OperationFailure) {
    let neededMiB: Int = bytes >> 20 + 1024
    guard let freeMiB = FileTree.freeBytes(in: directory).map({ $0 >> 20 }), freeMiB < neededMiB else { return }
    throw OperationFailure(
        "the restore needs \(neededMiB) MiB of free space in \(directory), whose disk has \(freeMiB) MiB"
    )
}
