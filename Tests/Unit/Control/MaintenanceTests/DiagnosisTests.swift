import AdminAPI
import Maintenance
import Telemetry
import Testing

struct DiagnosisTests {
    /// Returns each finding's check and nodes, after `change` has altered the facts of one node.
    private func checks(
        node: Int = 2,
        _ cluster: ClusterOverview = .healthy,
        offsetMs: Int = 0,
        _ change: (inout Inspection) -> Void
    ) -> [String] {
        var facts = Inspection()
        facts[.memoryBytes] = 8 << 30
        facts[.fsyncMicroseconds] = 900
        facts[.certificateDaysLeft] = 300
        facts[.keylessTableCount] = 0
        facts[.variable, "innodb_buffer_pool_size"] = "\(4 << 30)"
        facts[.variable, "sql_mode"] = ""
        facts[.setting, "tls.nodes"] = "require"
        var all = [1: facts, 2: facts, 3: facts]
        change(&facts)
        all[node] = facts
        let diagnosis = Diagnosis(
            cluster,
            inspections: all,
            clockOffsetsMs: [1: 0, 2: offsetMs],
            sharedKeys: ["tls.nodes"]
        )
        #expect(diagnosis.findings.allSatisfy { !$0.fix.isEmpty })
        return diagnosis.findings.map { "\($0.check) \($0.nodes)" }
    }

    @Test func `a sound cluster has no findings`() { #expect(checks { _ in } == []) }

    @Test func `each condition is found on its node`() {
        #expect(checks { $0[.variable, "innodb_buffer_pool_size"] = "\(128 << 20)" } == [])
        #expect(
            checks {
                $0[.variable, "innodb_buffer_pool_size"] = "\(128 << 20)"
                $0[.tableBytes] = 200 << 20
            } == [
                "buffer-pool [2]"
            ]
        )
        #expect(
            checks {
                $0[.variable, "innodb_buffer_pool_size"] = "\(256 << 20)"
                $0[.tableBytes] = 9 << 30
                $0[.memoryBytes] = 1 << 30
            } == []
        )
        #expect(checks { $0[.unreachable, "3"] = "timed out" } == ["connection [3, 2]"])
        #expect(
            checks {
                $0[.variable, "innodb_buffer_pool_size"] = "\(1 << 30)"
                $0[.tableBytes] = 2 << 30
            } == [
                "buffer-pool [2]"
            ]
        )
        #expect(checks { $0[.variable, "innodb_buffer_pool_size"] = "\(1 << 30)" } == [])
        #expect(checks { $0[.isDiskLow] = 1 } == ["disk-space [2]"])
        #expect(checks { $0[.fileBytes] = 60 << 30 } == ["disk-space [2]"])
        #expect(checks { $0[.fsyncMicroseconds] = 25_000 } == ["slow-fsync [2]"])
        #expect(checks { $0[.certificateDaysLeft] = 12 } == ["certificate [2]"])
        #expect(checks { $0[.error, "database"] = "the database is down" } == ["inspection [2]"])
        #expect(checks(offsetMs: 9000) { _ in } == ["clocks [1, 2]"])
    }

    @Test func `a closed port is reported with the address that each node has tried`() throws {
        var moved = Inspection()
        var released = Inspection()
        (moved[.unreachable, "3"], moved[.unreachableAddress, "3"], released[.unreachable, "3"]) = (
            "refused", "moved:7001", "timed out"
        )
        let diagnosis = Diagnosis(
            .healthy,
            inspections: [1: moved, 2: released, 3: Inspection()],
            clockOffsetsMs: [:],
            sharedKeys: []
        )
        let messages = diagnosis.findings.map(\.message)
        let listed = try #require(ClusterOverview.healthy.member(3)).address
        #expect(messages.count == 2)
        #expect(
            messages.contains { $0.hasPrefix("Node 3 runs, but moved:7001 cannot be reached from node 1 (refused).") }
        )
        #expect(
            messages.contains { $0.hasPrefix("Node 3 runs, but \(listed) cannot be reached from node 2 (timed out).") }
        )
    }

    @Test func `differences between nodes are found`() {
        #expect(checks { $0[.variable, "sql_mode"] = "ANSI_QUOTES" } == ["differing-variable [1, 2, 3]"])
        #expect(checks { $0[.setting, "tls.nodes"] = "prefer" } == ["differing-setting [1, 2, 3]"])
        var mixed = ClusterOverview.healthy
        mixed.members[0].version = "0.3.0"
        mixed.members[1].databaseVersion = "11.8.2-MariaDB"
        #expect(checks(mixed) { _ in } == ["differing-version [1, 2, 3]", "differing-database-version [1, 2, 3]"])
    }

    @Test func `tables that were not listed are counted`() {
        #expect(
            checks(node: 1) {
                $0[.keyless, "`d`.`t`"] = "InnoDB"
                $0[.keylessTableCount] = 70
            } == [
                "table-without-key []", "more-tables []",
            ]
        )
    }

    @Test func `variables that can hold secrets are hidden`() {
        for name in [
            "file_key_management_filekey", "report_password", "init_connect", "hashicorp_key_management_token",
            "s3_secret_key",
        ] {
            #expect(Inspection.redacted("x", ofVariable: name) == "(hidden)")
        }
        #expect(Inspection.redacted("1G", ofVariable: "key_buffer_size") == "1G")
    }

    @Test(arguments: [
        (256 << 20, "128M", "96M"), (2 << 30, "512M", "128M"), (8 << 30, "4G", "1G"), (256 << 30, "128G", "2G"),
    ])
    func `the database is sized from the memory`(memory: Int, pool: String, log: String) {
        #expect(
            DatabaseSizing(memoryBytes: memory).options == [
                "innodb_buffer_pool_size": pool, "innodb_log_file_size": log,
            ]
        )
    }

    @Test func `sizes are read and written`() {
        #expect(
            ["512M", "8g", "8GiB", "8", "G", "-1G", "8Gx", "99999999999T"].map(ByteSize.parse) == [
                512 << 20, 8 << 30, 8 << 30, nil, nil, nil, nil, nil,
            ]
        )
        #expect([0, 1536 << 20, 300 << 20].map(ByteSize.text) == ["0 KiB", "1.5 GiB", "300 MiB"])
    }
}
