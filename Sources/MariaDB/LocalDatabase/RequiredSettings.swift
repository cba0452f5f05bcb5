package import ClusterModel
package import MariaDBServer
import StatementGate

/// The one table of server settings that the cluster depends on.
///
/// A private server is started with them, and an external server is checked against them. `DatabaseWatch` corrects them
/// on a running server.
package struct RequiredSettings: Equatable {
    package var isMaster: Bool
    package var serverID: UInt32 = 0
    /// Whether commits wait for the node's semi-sync acknowledgement. Nil while that setting is being changed.
    package var delaysCommits: Bool?
    /// Whether the node starts the server itself, and so controls all of its settings.
    package var isPrivate: Bool
    /// The number of connections that the node and its pool may need.
    package var connectionsMin = 0
    package var skipsRowErrors = false

    package init(
        isMaster: Bool,
        serverID: UInt32 = 0,
        holdsCommits: Bool? = nil,
        isPrivate: Bool,
        connectionsMin: Int = 0
    ) {
        self.isMaster = isMaster
        self.serverID = serverID
        self.delaysCommits = holdsCommits
        self.isPrivate = isPrivate
        self.connectionsMin = connectionsMin
    }

    struct Enforcement: OptionSet {
        let rawValue: UInt8

        /// The setting is an option on a private server's command line.
        static let setAtStart = Enforcement(rawValue: 1)
        /// The node refuses an external server without the setting.
        static let checkedIfExternal = Enforcement(rawValue: 2)
        static let correctedAtRuntime = Enforcement(rawValue: 4)
        static let always: Enforcement = [.setAtStart, .checkedIfExternal, .correctedAtRuntime]
    }

    package struct Setting: Equatable {
        enum Value: Equatable {
            case exactly(String)
            case atLeast(Int)
        }

        package let variable: String
        let value: Value
        let enforcement: Enforcement
        let reason: String
        /// The value in an option file, if it differs from the variable's.
        var optionValue: String?

        init(_ variable: String, _ value: String, _ enforcement: Enforcement, _ reason: String, option: String? = nil) {
            self.variable = variable
            self.value = .exactly(value)
            self.enforcement = enforcement
            self.reason = reason
            optionValue = option
        }

        init(_ variable: String, atLeast least: Int, _ enforcement: Enforcement, _ reason: String) {
            self.variable = variable
            value = .atLeast(least)
            self.enforcement = enforcement
            self.reason = reason
        }

        func isMet(by found: String?) -> Bool {
            guard let found else { return false }
            return switch value {
            // The server reports some numbers with decimals.
            case .exactly(let wanted):
                Self.canonical(found) == Self.canonical(wanted)
                    || Double(found) != nil && Double(found) == Double(wanted)
            case .atLeast(let least): Int(found).map { $0 >= least } == true
            }
        }

        /// MariaDB 12 reports `read_only` as OFF or ON.
        private static func canonical(_ value: String) -> String {
            ["OFF": "0", "ON": "1"][value.uppercased()] ?? value.uppercased()
        }

        private var requiredValueText: String {
            switch value {
            case .exactly(let wanted): wanted
            case .atLeast(let least): "\(least)"
            }
        }

        var serverOption: ServerSetting { ServerSetting(name: variable, value: optionValue ?? requiredValueText) }
        package var setGlobalSQL: String {
            """
            SET GLOBAL \
            \(variable)=\(!requiredValueText.isEmpty && requiredValueText.allSatisfy(\.isNumber) ? requiredValueText : "'\(requiredValueText)'")
            """
        }

        /// Whether changing this setting disturbs the binlog reader whose acknowledgements commits wait for.
        package var affectsCommitGate: Bool { variable.hasPrefix("rpl_semi_sync_") || variable == "binlog_checksum" }

        package func mismatchMessage(found: String?) -> String {
            """
            \(variable) was \(found.map { $0.isEmpty ? "''" : $0 } ?? "NULL") in place of \
            \(requiredValueText.isEmpty ? "''" : requiredValueText) (\(reason))
            """
        }
    }

    // MARK: The table

    /// Settings are corrected in this order, so that semi-sync is enabled only after it has been configured.
    private var allSettings: [Setting] {
        let ifPrivate: Enforcement = isPrivate ? .correctedAtRuntime : []
        let general: [Setting] = [
            Setting("server_id", "\(serverID)", .correctedAtRuntime, "it identifies the writer of a transaction"),
            Setting(
                "log_bin",
                "1",
                [.setAtStart, .checkedIfExternal],
                "the binlog is the replication log",
                option: "binlog"
            ),
            Setting("binlog_format", "ROW", .always, "slaves apply rows"),
            Setting("binlog_row_image", "FULL", .always, "slaves need whole rows"),
            Setting("binlog_checksum", "CRC32", .always, "corruption must be detected"),
            Setting("gtid_strict_mode", "1", .always, "the log must have one order"),
            Setting("gtid_domain_id", "0", .always, "the log must have one order"),
            Setting("log_slave_updates", "1", .checkedIfExternal, "a promoted slave ships its own binlog"),
            Setting("encrypt_binlog", "0", .checkedIfExternal, "the node reads binlog files"),
            Setting(
                "slave_exec_mode",
                skipsRowErrors ? "IDEMPOTENT" : "STRICT",
                .correctedAtRuntime,
                "nodes must not diverge silently"
            ),
        ]
        let own: [Setting] = [
            Setting("max_connections", atLeast: connectionsMin, ifPrivate, "the node and its clients need that many"),
            Setting("init_connect", "", ifPrivate, "it would run on clients' connections"),
            Setting(
                "init_slave",
                SessionVariables.applierSetupSQL,
                ifPrivate,
                "a slave must apply whatever its master accepted"
            ),
            Setting(
                "expire_logs_days",
                "0",
                ifPrivate.union(.setAtStart),
                "the node purges binlogs that no other node needs"
            ),
            Setting(
                "log_bin_trust_function_creators",
                "1",
                ifPrivate.union(.setAtStart),
                "the client account creates functions"
            ),
            Setting(
                "read_only",
                isMaster ? "0" : "1",
                [.setAtStart, .correctedAtRuntime],
                isMaster ? "a master takes writes" : "a slave's data is its master's"
            ),
        ]
        return general + Self.durabilitySettings(isMaster: isMaster) + own
            + (isMaster || isPrivate ? delaysCommits.map(Self.semiSyncSettings) ?? [] : [])
    }

    /// A slave does not sync each commit, because its journal can replay them.
    static func durabilitySettings(isMaster: Bool) -> [Setting] {
        let enforcement: Enforcement = isMaster ? .always : .setAtStart
        let reason: String = "an acknowledged write must be on disk"
        return [
            Setting("sync_binlog", isMaster ? "1" : "0", enforcement, reason),
            Setting("innodb_flush_log_at_trx_commit", isMaster ? "1" : "2", enforcement, reason),
        ]
    }

    static func semiSyncSettings(isEnabled: Bool) -> [Setting] {
        guard isEnabled else {
            return [Setting("rpl_semi_sync_master_enabled", "0", .correctedAtRuntime, "no node would release a commit")]
        }
        return [
            Setting(
                "rpl_semi_sync_master_wait_point",
                "AFTER_SYNC",
                .correctedAtRuntime,
                "nothing may be visible before a quorum has it"
            ),
            Setting(
                "rpl_semi_sync_master_timeout",
                "4294967295",
                .correctedAtRuntime,
                "no commit may complete without a quorum"
            ),
            Setting(
                "rpl_semi_sync_master_wait_no_slave",
                "1",
                .correctedAtRuntime,
                "no commit may complete without a quorum"
            ),
            Setting("rpl_semi_sync_master_enabled", "1", .correctedAtRuntime, "commits wait for other nodes"),
        ]
    }

    // MARK: Uses

    func settings(_ enforcement: Enforcement) -> [Setting] {
        allSettings.filter { $0.enforcement.contains(enforcement) }
    }

    /// The select list that reads the settings, each under its own name.
    func selectList(_ enforcement: Enforcement) -> String {
        settings(enforcement).map { "@@GLOBAL.\($0.variable) AS `\($0.variable)`" }.joined(separator: ", ")
    }

    func unmetSettings(_ enforcement: Enforcement, _ found: (String) -> String?) -> [Setting] {
        settings(enforcement).filter { !$0.isMet(by: found($0.variable)) }
    }
}

extension PrivateServerOptions {
    /// Creates the options of a server that has the required settings of its role.
    package init(directory: String, serverID: UInt32, role: Role) {
        let required = RequiredSettings(isMaster: role == .master, isPrivate: true).settings(.setAtStart).map(
            \.serverOption
        )
        self.init(directory: directory, serverID: serverID, required: required)
    }
}
