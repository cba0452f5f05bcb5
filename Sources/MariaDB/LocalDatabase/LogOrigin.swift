import DataDirectory
package import EventLoop
package import MariaDBConnector
import SchemaCatalog

/// Records whether the database was empty when its binlog began.
///
/// Only then can a replay of the binlog rebuild the database. Otherwise the earlier data, called the base, must reach
/// an empty slave by snapshot. A database without this record, such as an adopted one or one of release 0.1.0, counts
/// as having a base.
@LoopActor package struct LogOrigin {
    /// The contents of a database before its first logged transaction.
    package enum Contents {
        case nothing
        /// Accounts, empty databases, plugins or time zone tables, but no application tables.
        case settings
        case tables
    }

    private static let notSystemSchemaSQL = "NOT IN \(SchemaScope.reservedDatabasesSQL)"

    private let control: ControlConnection
    private let isPrivate: Bool
    /// For a private database, the record is stored among the database's files, so that replacing those files removes
    /// it.
    private let recordPath: String

    init(_ control: ControlConnection, directory: String, isPrivate: Bool) {
        self.control = control
        self.isPrivate = isPrivate
        recordPath = directory + (isPrivate ? "/mariadb/ddbnode.log-origin" : "/external.log-origin")
    }

    package var logCoversAllData: Bool { (try? TextFile.read(recordPath)) == "empty\n" }

    /// Durably records whether the database was empty before its first logged transaction.
    package func record(_ contents: Contents) throws {
        if logCoversAllData != (contents == .nothing) {
            try TextFile.replace(recordPath, with: contents == .nothing ? "empty\n" : "base\n")
        }
    }

    /// Examines a database that has logged nothing yet.
    package func examineContents(_ done: @escaping @LoopActor (Result<Contents, DatabaseError>) -> Void) {
        var settings = ["information_schema.SCHEMATA WHERE SCHEMA_NAME \(Self.notSystemSchemaSQL)"]
        // A snapshot of an external server leaves the mysql database out.
        if isPrivate {
            settings += [
                """
                mysql.global_priv WHERE User NOT IN ('mariadb.sys','PUBLIC','') AND (User, Host) <> \
                ('root','localhost')
                """
                    + " AND LEFT(User, 8) <> 'ddbnode_'",
                "mysql.time_zone", "mysql.plugin", "mysql.func", "mysql.servers",
            ]
        }
        let hasTables = "EXISTS (SELECT 1 FROM information_schema.TABLES WHERE TABLE_SCHEMA \(Self.notSystemSchemaSQL))"
        let hasSettings = settings.map { "EXISTS (SELECT 1 FROM \($0))" }.joined(separator: " OR ")
        control.query("SELECT \(hasTables) AS has_tables, \(hasSettings) AS has_settings") { result in
            done(result.map { $0["has_tables"] == "1" ? .tables : $0["has_settings"] == "1" ? .settings : .nothing })
        }
    }

    /// Logs one transaction that changes no data, so that the data from before the binlog began has a position in this
    /// cluster. A snapshot needs that position, and elections compare logs by it.
    package func logBaseTransaction(
        serverID: UInt32,
        _ done: @escaping @LoopActor (Result<Void, DatabaseError>) -> Void
    ) {
        // An adopted database may have been a replica, and its old position would be mistaken for one in this cluster's
        // log. Its binlog may also have gaps, so the cluster's log begins with a new file.
        let forgetSource = isPrivate ? ["RESET SLAVE ALL", "SET GLOBAL gtid_slave_pos=@@GLOBAL.gtid_binlog_pos"] : []
        control.runInOrder(
            ["SET GLOBAL server_id=\(serverID)", "FLUSH HOSTS", "FLUSH LOCAL BINARY LOGS"] + forgetSource,
            done: done
        )
    }
}
