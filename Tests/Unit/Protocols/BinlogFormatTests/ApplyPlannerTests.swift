import BinlogFormat
import ClusterModel
import Testing

struct ApplyPlannerTests {
    private struct Plan {
        /// The first and the last sequence number of each merge.
        var merges: [ClosedRange<UInt64>] = []
        var unapproved: BulkChange?
        /// The events that the planner made.
        var events: [[UInt8]] = []

        var switches: [String] {
            events.filter { $0[4] == EventType.query.rawValue }.map {
                String(decoding: $0.dropLast(4).suffix(13), as: UTF8.self)
            }
        }
    }

    /// Plans the golden binlog up to `limit`. Transactions 7 to 9 change an InnoDB table, and 10 a MyISAM table.
    private func plan(
        upTo limit: UInt64,
        rowLimits: [TableMap.Name: Int] = [:],
        _ configure: (inout ApplyPlanner.Options) -> Void
    ) throws -> Plan {
        let binlog = try Golden.binlog("rows")
        let groups = try Golden.groups("rows")
        var planner = ApplyPlanner(checksum: crc32)
        var result = Plan()
        var index = 1
        configure(&planner.options)
        while groups[index].gtid.sequence <= limit {
            planner.rowLimits = rowLimits
            let step = try binlog[groups[index - 1].end...].withUnsafeBytes {
                try planner.plan($0, upTo: limit) { result.events.append(Array($0)) }
            }
            if case .awaitsApproval(let change) = step {
                result.unapproved = change
                break
            }
            if case .merged(let last, _) = step {
                result.merges.append(groups[index].gtid.sequence...last.sequence)
                index = Int(last.sequence) - 1
            }
            index += 1
        }
        return result
    }

    @Test func `only transactional row changes are merged, and only they go unlogged`() throws {
        let plan = try plan(upTo: 10) { $0.omitsBinlog = true }
        #expect(plan.merges == [7...9])
        #expect(plan.switches == ["sql_log_bin=1", "sql_log_bin=0", "sql_log_bin=1"])
        #expect(plan.events.allSatisfy { $0.withUnsafeBytes { verifyChecksum(event: $0, crc32) } })
        let types = plan.events.map { EventType(rawValue: $0[4]) }.dropFirst(4).dropLast(2)
        #expect(types == [.gtid, .tableMap, .writeRowsV1, .tableMap, .updateRowsV1, .tableMap, .deleteRowsV1, .xid])
        // Every event is one of the master's, so each statement has kept its end.
        let binlog = try Golden.binlog("rows")
        #expect(plan.events.dropFirst(4).dropLast(2).allSatisfy { binlog.contains($0) })
    }

    @Test func `a merge ends at the limit, at its size, and before the transactions that follow a failure`() throws {
        #expect(try plan(upTo: 8) { $0.omitsBinlog = true }.merges == [7...8])
        #expect(
            try plan(upTo: 10) {
                $0.omitsBinlog = true
                $0.mergeCountMax = 2
            }.merges == [7...8]
        )
        #expect(
            try plan(upTo: 10) {
                $0.omitsBinlog = true
                $0.mergesAfter = 7
            }.merges == [8...9]
        )
    }

    @Test func `a complete binlog receives the original transactions`() throws {
        let plan = try plan(upTo: 10) { _ in }
        #expect(plan.merges.isEmpty && plan.events.isEmpty)
    }

    @Test func `a transaction that reaches a table's row limit waits for approval`() throws {
        let name = TableMap.Name(database: "shop", table: "plain")
        let plan = try plan(upTo: 10, rowLimits: [name: 1]) { $0.approvedSequence = 0 }
        #expect(plan.unapproved?.gtid.sequence == 8)
        #expect(plan.unapproved?.rowCounts == [name: 1])
    }

    @Test func `only DDL that names a table with a temporary index waits for it`() throws {
        func unapproved(_ table: String, after sequence: UInt64) throws -> BulkChange? {
            try plan(upTo: 10) {
                $0.approvedSequence = sequence
                $0.indexedTables = [TableMap.Name(database: "shop", table: table)]
            }.unapproved
        }
        #expect(try unapproved("PLAIN", after: 0)?.rowCounts == [:])
        #expect(try unapproved("plain", after: 6) == nil)
        #expect(try unapproved("elsewhere", after: 0) == nil)
        #expect(try unapproved("größe", after: 0)?.gtid.sequence == 2)
    }
}
