import MariaDBConnector
import MariaDBServer

/// The node's accounts in a private database. Their privileges are a second line of defense after the statement gate:
/// clients' dynamic SQL, routines and views run with the privileges of their account and no more.
enum NodeAccounts {
    package static func all(
        administrator: DatabaseAccount,
        client: DatabaseAccount,
        granting: DatabaseAccount,
        files: Bool
    ) -> [ServerAccount] {
        [
            ServerAccount(
                name: administrator.user,
                password: administrator.password,
                privileges: ["ALL PRIVILEGES ON *.*", "GRANT OPTION ON *.*"]
            ),
            ServerAccount(
                name: client.user,
                password: client.password,
                privileges: clientPrivileges + (files ? ["FILE ON *.*"] : [])
            ),
            ServerAccount(name: granting.user, password: granting.password, privileges: grantingPrivileges),
        ]
    }

    /// The privileges for clients' statements. A grant on a specific database overrides the `%` pattern.
    ///
    /// These are withheld: RELOAD, which allows RESET MASTER; SET USER, which lets a routine run as any account; CREATE
    /// USER; GRANT OPTION; CONNECTION ADMIN, which is not needed to kill the same account's connections; and writes to
    /// `mysql`, which could grant any privilege.
    private static let clientPrivileges =
        [
            "PROCESS, SHOW DATABASES, BINLOG MONITOR, SLAVE MONITOR, REPLICATION SLAVE ON *.*",
            """
            SELECT, INSERT, UPDATE, DELETE, CREATE, DROP, REFERENCES, INDEX, ALTER, CREATE TEMPORARY TABLES, LOCK \
            TABLES, EXECUTE, CREATE VIEW, SHOW VIEW, CREATE ROUTINE, ALTER ROUTINE, EVENT, TRIGGER, DELETE \
            HISTORY\(showCreateRoutineSQL) ON `%`.*
            """,
            "SELECT, SHOW VIEW, EXECUTE, LOCK TABLES ON mysql.*", "SELECT, LOCK TABLES ON ddbnode.*",
        ] + timeZoneTables.map { "INSERT, UPDATE, DELETE, CREATE, DROP, ALTER ON mysql.\($0)" }

    /// The script that mariadb-tzinfo-to-sql prints truncates, fills and sorts these tables.
    private static let timeZoneTables = [
        "time_zone", "time_zone_leap_second", "time_zone_name", "time_zone_transition", "time_zone_transition_type",
    ]

    /// From MariaDB 11.3 on, `GRANT ALL` on a database includes this privilege.
    private static let showCreateRoutineSQL = " /*M!110301 , SHOW CREATE ROUTINE */"

    /// The privileges for account management statements, which limit what clients can grant.
    private static let grantingPrivileges = [
        """
        SELECT, INSERT, UPDATE, DELETE, CREATE, DROP, RELOAD, PROCESS, REFERENCES, INDEX, ALTER, SHOW DATABASES, \
        CREATE TEMPORARY TABLES, LOCK TABLES, EXECUTE, CREATE VIEW, SHOW VIEW, CREATE ROUTINE, ALTER ROUTINE, CREATE \
        USER, EVENT, TRIGGER, DELETE HISTORY, BINLOG MONITOR, SLAVE MONITOR, SET USER, CONNECTION ADMIN, GRANT \
        OPTION\(showCreateRoutineSQL) ON *.*
        """
    ]
}
