import ClusterModel
import Glibc

/// The arguments of the programs that the node runs.
enum Arguments {
    /// mariadbd's. The last of two options with one name wins, so the operator's come first.
    static func server(_ options: PrivateServerOptions, _ paths: ServerPaths) throws(ServerProblem) -> [String] {
        for setting in options.extra where !ServerPaths.isSpeakable(setting.name) || setting.value.utf8.contains(0) {
            throw .unwritable(what: "the database option \"\(setting.name)\"")
        }
        // --no-defaults counts only as the very first.
        return ["--no-defaults"] + tunable(options) + options.extra.flatMap(\.arguments) + owned(options, paths) + asRoot()
    }

    /// What an operator may not set.
    static func owned(_ options: PrivateServerOptions, _ paths: ServerPaths) -> [String] {
        placed(paths) + replicated(options) + encrypted(options, paths)
    }

    /// mariadb-install-db's, which runs in the directory it fills: it is a script that breaks a path with a space in it apart. What makes it durable is one sync of the whole when it is done, so it need not sync each step.
    static func installer(_ extra: [ServerSetting] = []) -> [String] {
        [
            // --force: no look at the machine's name, which a container may not resolve.
            "--no-defaults", "--force", "--skip-test-db", "--skip-name-resolve", "--datadir=.", "--tmpdir=../mariadb.tmp",
            // One root@localhost through the socket, and no account that is open until the first start closes it.
            "--auth-root-authentication-method=socket", "--auth-root-socket-user=root",
            "--innodb-log-file-size=4M", "--innodb-buffer-pool-size=32M", "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0",
            "--innodb-flush-method=nosync", "--sync-frm=0", "--skip-log-bin", "--loose-feedback=OFF",
        ] + extra.filter(\.shapesFiles).flatMap(\.arguments) + asRoot()
    }

    /// The defaults for the character set and the collation. mariadbd refuses a pair that does not match, so each follows the operator's other one.
    static func characterSetDefaults(for extra: [ServerSetting]) -> [String] {
        let collation = extra.last { $0.plainName == "collation_server" }?.value.lowercased()
        let ofCollation = collation.map { String($0.prefix { $0 != "_" }) }.flatMap { $0 == "uca1400" ? nil : $0 }
        let characterSet = extra.last { $0.plainName == "character_set_server" }?.value.lowercased() ?? ofCollation ?? "utf8mb4"
        return ["--character-set-server=\(characterSet)"] + (characterSet == "utf8mb4" ? ["--collation-server=utf8mb4_general_ci"] : [])
    }

    /// What an operator may set otherwise.
    private static func tunable(_ options: PrivateServerOptions) -> [String] {
        characterSetDefaults(for: options.extra) + [
            "--default-storage-engine=InnoDB",
            "--performance-schema=0", "--max-binlog-size=256M", "--max-allowed-packet=64M", "--loose-feedback=OFF",
            // One thread applies, as MariaDB does by itself. Four take twice the CPU for small transactions and reach half the speed, since each
            // is handed over between them.
            "--slave-parallel-threads=0",
            // For those who have more: in parallel runs what the master committed as a group. The optimistic mode would run more, but was seen to
            // stand still for good where a sequence was altered behind a statement that used it.
            "--slave-parallel-mode=conservative",
        ]
    }

    /// Where it lives, and that only this node reaches it.
    private static func placed(_ paths: ServerPaths) -> [String] {
        [
            "--datadir=\(paths.data)", "--tmpdir=\(paths.temporary)", "--socket=\(paths.socket)", "--pid-file=\(paths.pid)",
            "--init-file=\(paths.accounts)",
            "--secure-file-priv=\(paths.files)", "--skip-log-error", "--skip-networking", "--skip-grant-tables=0",
            // The gate says whose files statements may read: those that a driver hands over.
            "--local-infile=1",
            // Its socket is the node's, which tells where clients are. Without looking names up the server would take all of them for `localhost`.
            "--proxy-protocol-networks=localhost", "--skip-name-resolve=0",
            // What a client breaks off is no fault of the address that the node tells.
            "--max-connect-errors=4294967295",
        ]
    }

    private static func encrypted(_ options: PrivateServerOptions, _ paths: ServerPaths) -> [String] {
        guard options.encryption != nil else { return ["--skip-ssl"] }
        return ["--ssl-cert=\(paths.certificate)", "--ssl-key=\(paths.certificate)", "--ssl-ca=\(paths.authorities)"]
    }

    /// What replication rests on.
    private static func replicated(_ options: PrivateServerOptions) -> [String] {
        let durable = options.role == .master
        let recovery = options.rollsBack ? ["--init-rpl-role=SLAVE", "--rpl-semi-sync-slave-enabled=1"] : []
        return recovery + [
            "--server-id=\(options.serverID)", "--max-connections=\(options.connectionsMax)",
            "--log-bin=binlog", "--binlog-format=ROW", "--binlog-row-image=FULL", "--binlog-checksum=CRC32", "--expire-logs-days=0",
            "--gtid-strict-mode=1", "--gtid-domain-id=0", "--log-slave-updates=1", "--log-bin-trust-function-creators=1",
            "--sync-binlog=\(durable ? 1 : 0)", "--innodb-flush-log-at-trx-commit=\(durable ? 1 : 2)", "--read-only=\(durable ? 0 : 1)",
            // The node's journal is the durable copy of what the relay log holds.
            "--relay-log=relay", "--relay-log-recovery=1", "--relay-log-purge=1", "--sync-relay-log=0",
            "--skip-slave-start", "--slave-net-timeout=60", "--slave-max-allowed-packet=1G",
            "--event-scheduler=OFF",
            // From 11.4 on the server refuses to purge binlog files while no replica is connected. The node decides what to purge.
            "--loose-slave-connections-needed-for-purge=0",
        ]
    }

    /// Started as root, mariadbd insists on being told that it is meant.
    private static func asRoot() -> [String] {
        geteuid() == 0 ? ["--user=root"] : []
    }
}
