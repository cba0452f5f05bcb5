import Glibc

/// Builds the command lines of the MariaDB programs that the node runs.
enum Arguments {
    /// A server that may not call `chown` replaces a view, and then reports and logs error 35 (EE_CANT_COPY_OWNERSHIP).
    /// The statement has its whole effect with or without that error, so a replica must accept both. Every other error
    /// still stops it.
    static let ignoreOwnershipError: String = "--slave-skip-errors=35"

    /// The arguments for mariadbd. The last occurrence of an option wins, so the operator's options precede the
    /// enforced ones.
    static func forServer(_ options: PrivateServerOptions, _ paths: ServerPaths) throws(MariaDBServerError) -> [String]
    {
        for setting in options.operatorSettings
        where !ServerPaths.isSafeSingleLine(setting.name) || setting.value.utf8.contains(0) {
            throw .unwritable(what: "the database option \"\(setting.name)\"")
        }
        return overridableDefaults(options.operatorSettings) + options.operatorSettings.flatMap(\.arguments)
            + enforcedOptions(options, paths)
    }

    static func enforcedOptions(_ options: PrivateServerOptions, _ paths: ServerPaths) -> [String] {
        pathAndAccessOptions(paths) + replicationOptions(options) + tlsOptions(options, paths)
    }

    /// The arguments for mariadb-install-db. The script splits paths at spaces, so it runs inside the target directory.
    /// Its own syncs are disabled because the node syncs the file system once at the end.
    static func forInstaller(_ extra: [ServerSetting] = []) -> [String] {
        [
            // --force skips the host name check, which can fail in a container.
            "--no-defaults", "--force", "--skip-test-db", "--skip-name-resolve", "--datadir=.",
            "--tmpdir=../mariadb.tmp",
            // Create only root@localhost with socket authentication, so that no account is open before the first start.
            "--auth-root-authentication-method=socket", "--auth-root-socket-user=root",
            "--innodb-log-file-size=4M", "--innodb-buffer-pool-size=32M", "--innodb-flush-log-at-trx-commit=0",
            "--innodb-doublewrite=0", "--innodb-flush-method=nosync", "--sync-frm=0", "--skip-log-bin",
            "--loose-feedback=OFF",
        ] + extra.filter(\.affectsFileFormat).flatMap(\.arguments) + runAsRootOption()
    }

    /// The default character set and collation. mariadbd refuses a mismatched pair, so if the operator sets only one,
    /// the default adapts to it.
    static func characterSetDefaults(for extra: [ServerSetting]) -> [String] {
        let collation = extra.last { $0.normalizedName == "collation_server" }?.value.lowercased()
        let ofCollation = collation.map { String($0.prefix { $0 != "_" }) }.flatMap { $0 == "uca1400" ? nil : $0 }
        let characterSet =
            extra.last { $0.normalizedName == "character_set_server" }?.value.lowercased() ?? ofCollation ?? "utf8mb4"
        return ["--character-set-server=\(characterSet)"]
            + (characterSet == "utf8mb4" ? ["--collation-server=utf8mb4_general_ci"] : [])
    }

    static func overridableDefaults(_ settings: [ServerSetting]) -> [String] {
        characterSetDefaults(for: settings) + ServerSetting.applicationDefaults.flatMap(\.arguments) + [
            "--performance-schema=0", "--max-binlog-size=256M", "--loose-feedback=OFF",
            // Snapshots and base backups copy the system tablespace whole, and by default a little undo extends it by
            // 64 MiB.
            "--innodb-autoextend-increment=8",
            // A planned restart reloads the whole cache, instead of a quarter.
            "--innodb-buffer-pool-dump-pct=100",
            // Apply with one thread, MariaDB's default. For small transactions, four threads use twice the CPU and
            // reach half the speed because of the handoffs between them.
            "--slave-parallel-threads=0",
            // With more threads, only the master's group commits run in parallel. Optimistic mode allows more, but was
            // seen to hang permanently when a sequence was altered after a statement that used it.
            "--slave-parallel-mode=conservative",
        ]
    }

    /// The server's file locations, and the options that make it reachable only by this node.
    private static func pathAndAccessOptions(_ paths: ServerPaths) -> [String] {
        [
            "--datadir=\(paths.dataDirectory)", "--tmpdir=\(paths.temporaryDirectory)", "--socket=\(paths.socket)",
            "--pid-file=\(paths.pidFile)", "--init-file=\(paths.accountScriptFile)",
            "--secure-file-priv=\(paths.secureFileDirectory)", "--skip-log-error", "--skip-networking",
            "--skip-grant-tables=0",
            // The node's statement gate restricts file reads to the files that the client's driver sends.
            "--local-infile=1",
            // The node passes on client addresses in PROXY headers. Without name resolution the server would treat
            // every client as `localhost`.
            "--proxy-protocol-networks=localhost", "--skip-name-resolve=0",
            // Without this, aborted client connections would make the server block the client address given in the
            // PROXY header.
            "--max-connect-errors=4294967295",
        ]
    }

    private static func tlsOptions(_ options: PrivateServerOptions, _ paths: ServerPaths) -> [String] {
        guard options.tlsCredentials != nil else { return ["--skip-ssl"] }
        return [
            "--ssl-cert=\(paths.certificateFile)", "--ssl-key=\(paths.certificateFile)",
            "--ssl-ca=\(paths.trustedCAsFile)",
        ]
    }

    private static func replicationOptions(_ options: PrivateServerOptions) -> [String] {

        let recovery =
            options.rollsBackWaitingCommits ? ["--init-rpl-role=SLAVE", "--rpl-semi-sync-slave-enabled=1"] : []
        return recovery + options.requiredSettings.map { "--\($0.name.replacing("_", with: "-"))=\($0.value)" } + [
            "--server-id=\(options.serverID)", "--max-connections=\(options.connectionsMax)",

            // The node's journal is the durable copy of the relay log.
            "--relay-log=relay", "--relay-log-recovery=1", "--relay-log-purge=1", "--sync-relay-log=0",
            "--skip-slave-start", "--slave-net-timeout=60", "--slave-max-allowed-packet=1G", ignoreOwnershipError,
            "--event-scheduler=OFF",
            // From 11.4 on the server refuses to purge binlog files while no replica is connected. The node decides
            // what to purge.
            "--loose-slave-connections-needed-for-purge=0",
        ]
    }

    /// mariadbd runs as root only if `--user=root` is given explicitly.
    static func runAsRootOption() -> [String] {
        geteuid() == 0 ? ["--user=root"] : []
    }
}
