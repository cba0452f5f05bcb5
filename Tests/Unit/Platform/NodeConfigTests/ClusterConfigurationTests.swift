import ClusterModel
import SystemIO
import Testing

@testable import ClusterConfig
@testable import NodeConfig

private func change(_ changes: [String: String?], _ version: Int, by author: String = "a") -> ClusterConfiguration {
    ClusterConfiguration(entries: changes.mapValues { .init(value: $0, revision: version, author: author) })
}

private func inDirectory(_ body: (String) throws -> Void) throws {
    let directory = try FileTree.createTemporary(prefix: "ddbnode-config")
    defer { try? FileTree.remove(directory) }
    try body(directory)
}

struct ClusterConfigurationTests {
    private func load(_ members: String, environment: [String: String] = [:], cluster: [String: String]) throws
        -> LoadedSettings
    {
        try SettingsSource(file: nil, flags: CommandLineFlags(), environment: EnvironmentVariables(environment))
            .load(Array("{\(members)}".utf8), isOpenToOthers: false, cluster: cluster).get()
    }

    @Test func `copies of release 0_3_0 converge in any order, and the latest change of each key wins`() throws {
        for _ in 0..<200 {
            let values: [String?] = [nil, "", " x y ", "é"]
            let writes = (1...8).map {
                (key: "k\(Int.random(in: 0..<3))", value: values.randomElement() ?? nil, version: $0)
            }
            let merged = writes.shuffled().reduce(ClusterConfiguration()) {
                $0.merging(change([$1.key: $1.value], $1.version))
            }
            var expected: [String: String] = [:]
            for write in writes { expected[write.key] = write.value }
            #expect(
                merged.values == expected
                    && ClusterConfiguration(entriesText: merged.entriesText)?.entries == merged.entries
            )
        }
        let a = change(["x": "1", "y": "9"], 1, by: "a")
        let b = change(["x": "2", "y": nil], 1, by: "b")
        #expect(a.merging(b).entries == b.entries && b.merging(a) == b)
        #expect(
            ["k", "k 0 a", "k x a", "k 1 a \u{1B}", "k 9223372036854775807 a"].allSatisfy {
                ClusterConfiguration(entriesText: $0) == nil
            }
        )
    }

    @Test func `the file and the environment override the cluster, which overrides the defaults`() throws {
        let loaded = try load(
            """
            "role": "master", "limits": {"idleMs": 1}, "database": {"options": {"loose_a_b": 1}},
            "defaults": {"limits": {"idleMs": 2, "statementMs": 2}, "log": {"slowMs": 2}, "database": {"options": \
            {"a_b": 2, "c_d": 2, "e_f": 2}}}
            """,
            environment: ["DDBNODE_POOL_CONNECTIONS_MAX": "4"],
            cluster: [
                "limits.idleMs": "3", "limits.statementMs": "3", "pool.connectionsMax": "3",
                "database.options.a_b": "3", "database.options.c_d": "3",
            ]
        )
        let keys =
            ["limits.idleMs", "limits.statementMs", "log.slowMs", "pool.connectionsMax"]
            + ["a_b", "c_d", "e_f"].map { "database.options." + $0 }
        #expect(keys.map { loaded.settings.displayValues[$0] } == ["1", "3", "2", "4", "1", "3", "2"])
        #expect(
            keys.map { loaded.origins[$0] } == [.file, .cluster, .defaults, .environment, .file, .cluster, .defaults]
        )
        #expect(
            masterProblems(#""defaults": {"limits": {"idleMs": "x"}}"#).count == 1
                && masterProblems(#""defaults": 1"#).count == 1
        )
    }

    @Test func `no copy of the configuration can set an identity, an address, a path or a program`() throws {
        let local = SettingKey.all.filter {
            !ClusterKeys.isSettable($0.path) && !ClusterKeys.backupAccess.contains($0.path)
                && $0.path != "failover.votes"
        }
        let cluster = Dictionary(
            uniqueKeysWithValues: (local.map(\.path) + ["backup.keyFile", "of.a.later.release"]).map { ($0, "/x") }
        )
        #expect(try load(#""role": "master""#, cluster: cluster).settings == NodeSettings(role: .master))
        for key in SettingKey.all where key.validValuesDescription.contains(/path|host|program/) {
            #expect(!ClusterKeys.isSettable(key.path))
        }
        for (name, value) in [
            ("general_log_file", "1"), ("slow_query_log_file", "ibdata1"), ("plugin_dir", "/tmp"),
            ("plugin_load_add", "x"), ("plugin_load", "1"), ("innodb_buffer_pool_filename", "x"),
            ("loose_innodb_tmpdir", "/tmp"), ("lower_case_table_names", "1"), ("init_file", "1"),
            ("sql_mode", "ansi,no_backslash_escapes"), ("long_query_time", "1\n--init-file=x"),
        ] {
            #expect(ClusterKeys.refusal(of: "database.options." + name, value: value) != nil, "\(name)")
            #expect(throws: ConfigProblems.self) {
                try load(#""role": "master""#, cluster: ["database.options." + name: value])
            }
        }
        for (name, value) in [
            ("innodb_log_file_size", "1G"), ("long_query_time", "0.5"), ("slow_query_log", "on"), ("sql_mode", ""),
        ] {
            #expect(ClusterKeys.refusal(of: "database.options." + name, value: value) == nil, "\(name)")
        }
    }

    @Test func `the keys of a repository apply together, and a witness gets no database settings`() throws {
        let cluster = [
            "backup.repository": "/new", "backup.keyFile": "/key", "database.options.a_b": "1",
            "mysql.multiStatements": "false",
        ]
        let old = #"{"backup": {"repository": "s3://old", "region": "x"}}"#
        var backup = try load(#""role": "master", "defaults": \#(old)"#, cluster: cluster).settings.backup
        #expect([backup.repository, backup.keyFile, backup.region] == ["/new", "/key", nil])
        backup = try load(#""role": "master", "backup": {"repository": "/own"}"#, cluster: cluster).settings.backup
        #expect([backup.repository, backup.keyFile] == ["/own", nil])
        #expect(
            try load(#""role": "witness", "master": "127.0.0.1:1""#, cluster: cluster).settings.database.options == []
        )
    }

    @Test func `a value that is invalid on a node leaves the others in effect`() throws {
        try inDirectory { directory in
            let environment = EnvironmentVariables([
                "DDBNODE_ROLE": "master", "DDBNODE_REPLICATION_JOURNAL_BYTES_MAX": "134217728",
            ])
            let resolver = SettingsResolver(
                SettingsSource(file: nil, flags: CommandLineFlags(), environment: environment),
                directory: directory
            )
            let configuration = change(
                ["replication.heartbeatMs": "9000", "replication.journalSegmentBytes": "134217728"],
                1
            )
            .merging(change(["replication.peerTimeoutMs": "20000", "tls.clients": "require"], 2))
            let resolved = try resolver.resolve(configuration, node: nil) { _ in nil }
            #expect(Array(resolved.refusals.keys) == ["replication.journalSegmentBytes"])
            #expect(
                resolved.settings.replication.heartbeatMs == 9000 && resolved.settings.tls.clientEncryption == .require
            )
        }
    }

    @Test func `a start that fails or crashes returns to the proven values, and a stop does not`() throws {
        try inDirectory { directory in
            let first = change(["loops": "1", "log.slowMs": "1"], 1)
            let second = first.merging(change(["loops": "2", "log.slowMs": "2"], 2))
            var trial = StartTrial(first, directory: directory)
            trial.succeeded()
            trial = StartTrial(second, directory: directory)
            trial.cancelled()
            #expect(StartTrial(second, directory: directory).usable(second) == second)
            #expect(
                StartTrial(second, directory: directory).usable(second).values == ["loops": "1", "log.slowMs": "2"],
                "after a crash"
            )
            trial = StartTrial(second, directory: directory)
            let retries = trial.failed("no\nmemory")
            trial = StartTrial(second, directory: directory)
            #expect(retries && trial.failure(in: second)?.reason == "no memory" && trial.failure(in: first) == nil)
            let retriesAgain = trial.failed("the disk is damaged")
            #expect(!retriesAgain && trial.failure(in: second) == nil)
        }
    }

    @Test func `a replaced backup key is kept, and a damaged copy is an error`() throws {
        try inDirectory { directory in
            let file = ConfigurationFile(in: directory)
            try file.store(change(["backup.keyFile": "b2xk"], 1))
            try file.store(change(["backup.keyFile": "bmV3"], 2))
            let keys = try FileIO.entryNames(in: directory).filter { $0.hasPrefix("backup.key") }.sorted()
            #expect(
                try keys.map { try FileIO.readAll(directory + "/" + $0, bytesMax: 9) } == [
                    Array("new".utf8), Array("old".utf8),
                ]
            )
            try FileIO.write(Array("x 1 a\n".utf8), toFile: directory + "/cluster.config", appending: true)
            #expect(throws: ConfigurationFailure.self) { try file.read() }
        }
    }

    @Test func `interleaved and interrupted rotations never cut a node off`() throws {
        let old = Secret(bytes: [0])
        for _ in 0..<2000 {
            var nodes = [RotatedSecret](repeating: RotatedSecret(configured: old, stored: nil), count: 3)
            // Each rotation has three steps on three nodes, and ends at its first refusal.
            var next = [0, 0, 0]
            while let rotation = next.indices.filter({ next[$0] < 9 }).randomElement() {
                let step = next[rotation] / 3
                let node = (next[rotation] + rotation) % 3
                let new = Secret(bytes: [UInt8(rotation + 1)])
                if step == 0 { nodes[node].accept(new) }
                let goesOn = step == 0 || (step == 1 ? nodes[node].use(new) : nodes[node].retire(allBut: new))
                next[rotation] = goesOn && Int.random(in: 0..<30) > 0 ? next[rotation] + 1 : 9
                let known = nodes.map { state -> [Secret] in
                    var cluster = ClusterSettings()
                    cluster.secret = old
                    state.apply(to: &cluster)
                    return [cluster.secret].compactMap(\.self) + cluster.acceptedSecrets
                }
                try #require(known.allSatisfy { a in known.allSatisfy { b in a.contains(where: b.contains) } })
            }
        }
    }
}
