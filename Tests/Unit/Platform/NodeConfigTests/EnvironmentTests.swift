import ClusterModel
import Testing

@testable import NodeConfig

struct EnvironmentTests {
    private func load(
        _ variables: [String: String],
        file: String = #"{"role": "master"}"#,
        flags: CommandLineFlags = CommandLineFlags()
    )
        -> Result<NodeSettings, ConfigProblems>
    {
        SettingsSource(file: "node.json", flags: flags, environment: EnvironmentVariables(variables)).load(
            Array(file.utf8)
        ).map(\.settings)
    }

    private func problems(_ variables: [String: String], file: String = #"{"role": "master"}"#) -> String {
        if case .failure(let problems) = load(variables, file: file) { problems.description } else { "" }
    }

    @Test func `every key has a variable of its own`() {
        #expect(Set(SettingKey.all.map(\.variableName)).count == SettingKey.all.count)
        for key in SettingKey.all
        where !["cluster.secretFile", "database.passwordFile", "gateway.keyFile"].contains(key.path) {
            #expect(
                problems([key.variableName + "_FILE": "/nowhere"]).contains(
                    "\(key.variableName)_FILE: \"/nowhere\" cannot be read"
                )
            )
        }
    }

    @Test func `values of every type are read`() throws {
        let settings = try load([
            "DDBNODE_LIMITS_IDLE_MS": "5", "DDBNODE_SESSION_MULTI_STATEMENTS": "true", "DDBNODE_CLUSTER_NAME": "2024",
            "DDBNODE_TLS_VERSION": "1.3", "DDBNODE_MYSQL_MASTER_LISTEN": "[::1]:3306,127.0.0.1:3306",
            "DDBNODE_DATABASE_OPTIONS": #"{"sql_mode": "ANSI_QUOTES"}"#, "DDBNODE_EVENTS_COMMAND": "logger a,b",
            "DDBNODE_CLUSTER_SECRET": "12345678901234567890", "DDBNODE_LOOPS": "", "DDBNODE_OTHER": "x",
        ]).get()
        #expect(
            settings.limits.idleTimeoutMs == 5 && settings.session.allowsMultiStatements
                && settings.cluster.name == "2024"
        )
        #expect(
            settings.mysql.masterListenMode
                == .addresses([NodeAddress(host: "::1", port: 3306), NodeAddress(host: "127.0.0.1", port: 3306)])
        )
        #expect(
            settings.database.options == [DatabaseOption(name: "sql_mode", value: "ANSI_QUOTES")]
                && settings.tls.minimumVersion == .tls13
        )
        #expect(
            settings.events.hookCommand == ["/bin/sh", "-c", "logger a,b"] && settings.cluster.secret?.bytes.count == 20
        )
        #expect(settings.warnings == [])
    }

    @Test func `flags override variables, which override the file`() throws {
        var flags = CommandLineFlags()
        flags.logLevel = "debug"
        let file = #"{"role": "master", "log": {"level": "error", "slowMs": 1}}"#
        let settings = try load(["DDBNODE_LOG_LEVEL": "info", "DDBNODE_LOG_SLOW_MS": "2"], file: file, flags: flags)
            .get()
        #expect(settings.log.level == .debug && settings.log.slowQueryThresholdMs == 2)
    }

    @Test func `a file form gives the value without its line ending`() throws {
        let file = try TemporaryFile("0123456789abcdef\r\n")
        #expect(
            try load(["DDBNODE_CLUSTER_SECRET_FILE": file.path]).get().cluster.secret?.bytes
                == Array("0123456789abcdef".utf8)
        )
        #expect(
            problems(["DDBNODE_CLUSTER_SECRET_FILE": file.path, "DDBNODE_CLUSTER_SECRET": "x"]).contains("not both")
        )
    }

    @Test func `errors name the variable and never a secret`() throws {
        #expect(problems(["DDBNODE_LOOPS": "many"]) == "DDBNODE_LOOPS: must be 1 to 256, is \"many\"")
        #expect(
            problems(["DDBNODE_CLUSTER_SECRET": "hunter2"])
                == "DDBNODE_CLUSTER_SECRET: must be a text of 16 to 1024 bytes"
        )
        #expect(
            try load(["DDBNODE_LISTNE": "x"]).get().warnings == [
                "DDBNODE_LISTNE: unknown variable; did you mean DDBNODE_LISTEN?"
            ]
        )
    }

    @Test func `peers replace the role, and need a secret beyond loopback`() throws {
        let peers = ["DDBNODE_PEERS": "a:7001, b:7001", "DDBNODE_DATA": "/d", "DDBNODE_LISTEN": "0.0.0.0:7001"]
        #expect(problems(peers, file: "{}").hasPrefix("DDBNODE_PEERS: these nodes need a secret"))
        let complete = peers.merging(["DDBNODE_CLUSTER_SECRET": "0123456789abcdef"]) { $1 }
        #expect(try load(complete, file: "{}").get().peers.count == 2)
        #expect(problems(complete).contains("role: follows from peers"))
        #expect(problems(["DDBNODE_PEERS": "a:1,a:1"], file: "{}").contains("different host:port"))
    }
}
