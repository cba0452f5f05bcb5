import AdminAPI
import BlockingClient
import CSystem
import ClusterModel
import ImportMachine
import LocalDatabase

/// Copies the source as of one binlog position. After any interruption, it starts again on a cluster that
/// `ImportedObjects` has emptied.
final class InitialCopy {
    private let server: ImportSource
    private let cluster: TargetCluster
    private let record: ImportRecord
    private let progress: ImportProgress
    private let source: BlockingConnection
    private let target: BlockingConnection
    private var notes: [String] = []

    init(_ cluster: TargetCluster, _ record: ImportRecord, _ progress: ImportProgress) throws(OperationFailure) {
        self.cluster = cluster
        self.record = record
        self.progress = progress
        server = try record.source(cluster)
        source = try server.connect()
        target = try cluster.connect(.definitions)
    }

    func run() throws(OperationFailure) {
        progress.describe("creating the schema")
        let definitions = try Definition.all(on: source)
        let accounts = try Account.all(on: source)
        let tables = try Table.all(on: source)
        try create([.database, .sequence, .table], definitions)
        let zones = try Table.timeZoneTables(on: source)
        let hasZones = try source.textValue("SELECT COUNT(*) FROM mysql.time_zone") != "0"
        let snapshot = try SourceSnapshot(server, tables: tables + (hasZones ? zones : []), timeoutSeconds: 120)
        // DDL is not part of a snapshot. If the definitions are the same before and after it, they are the snapshot's.
        func comparable(_ all: [Definition]) -> [[UInt8]] {
            all.map { $0.quotedName.utf8 + Definition.withoutCounter($0.sql) }
        }
        guard try comparable(Definition.all(on: source)) == comparable(definitions),
            try Account.all(on: source) == accounts
        else {
            throw .transient("the source's schema or accounts changed while the copy began")
        }
        try copySequences(definitions)
        if hasZones { for table in zones { try target.run("TRUNCATE TABLE \(table.quotedName)") } }
        try copyRows(of: tables + (hasZones ? zones : []), snapshot)
        progress.describe("creating routines, views, triggers, events and accounts")
        try create([.package, .packageBody, .function, .procedure], definitions)
        try createViews(definitions.filter { $0.kind == .view })
        try create([.trigger, .event], definitions)
        try create(accounts)
        try copySettings()
        for (engine, converted) in Dictionary(grouping: tables.filter { !$0.isTransactional }, by: \.engine).sorted(
            by: { $0.key < $1.key })
        {
            let names = converted.prefix(20).map(\.quotedName).joined(separator: ", ")
            notes.append(
                "These tables were converted from \(engine) to InnoDB: \(names)\(converted.count > 20 ? " and \(converted.count - 20) more" : "")."
            )
        }
        try noteWhatIsLeftOut()
        let phase: ImportPhase = source.isMariaDB ? .following : .copied
        try record.commit([
            .phase: phase.rawValue, .position: snapshot.position?.description ?? "", .notes: ImportRecord.encode(notes),
        ])
    }

    private func create(_ kinds: [Definition.Kind], _ definitions: [Definition]) throws(OperationFailure) {
        for definition in definitions where kinds.contains(definition.kind) {
            try progress.checkInterruption()
            do throws(OperationFailure) { try definition.create(on: target) } catch {
                throw error.isTransient
                    ? error
                    : OperationFailure("the \(definition.label) cannot be created: \(error); change it on the source")
            }
        }
    }

    /// A view needs the views that it reads, so failed ones are repeated while any other succeeds.
    private func createViews(_ views: [Definition]) throws(OperationFailure) {
        var failed: [(view: Definition, error: OperationFailure)] = []
        for view in views {
            do throws(OperationFailure) { try view.create(on: target) } catch {
                if error.isTransient { throw error }
                failed.append((view, error))
            }
        }
        guard failed.count == views.count else { return try createViews(failed.map(\.view)) }
        notes += failed.map { "The \($0.view.label) was left out: \($0.error)." }
    }

    /// The values are read after the snapshot. Any change since then is in the binlog, and sets the whole state again.
    private func copySequences(_ definitions: [Definition]) throws(OperationFailure) {
        for sequence in definitions where sequence.kind == .sequence {
            let numbers = try source.textRows("SELECT next_not_cached_value, cycle_count FROM \(sequence.quotedName)")
                .joined().compactMap {
                    Int128($0)
                }
            if numbers.count == 2 {
                try target.run("DO SETVAL(\(sequence.quotedName), \(numbers[0]), 0, \(numbers[1]))")
            }
        }
    }

    private func copyRows(of tables: [Table], _ snapshot: SourceSnapshot) throws(OperationFailure) {
        // More connections than cores only interleave the rows, which leaves pages half full.
        let count = min(TargetCluster.loaderCount, max(2, Int(ddb_core_count())))
        let connections = try (0..<count).map { index throws(OperationFailure) in try cluster.connect(.loader(index)) }
        let loader = try RowLoader(connections)
        let start = ContinuousClock.now
        let total = tables.reduce(0) { $0 + $1.bytes }
        var finishedBytes = 0
        progress.send { $0.copyBegan(totalBytes: total) }
        func copy(_ table: Table) throws(OperationFailure) {
            progress.describe("copying \(table.quotedName)")
            try progress.checkInterruption()
            try loader.copy(table, from: snapshot.connection(for: table), into: table.quotedName) {
                rowCount throws(OperationFailure) in
                try progress.checkInterruption()
                let bytes =
                    finishedBytes + Int(Double(table.bytes) * min(1, Double(rowCount) / Double(max(1, table.rowCount))))
                progress.send {
                    $0.copyAdvanced(toBytes: bytes, elapsedSeconds: start.duration(to: .now) / .seconds(1))
                }
            }
            try snapshot.releaseTables()
            finishedBytes += table.bytes
        }
        // The connections must be idle before an error lets the worker drop the tables.
        defer { try? loader.finish() }
        for table in tables where !table.isTransactional { try copy(table) }
        try snapshot.unlock()
        for table in tables where table.isTransactional { try copy(table) }
        try loader.finish()
    }

    private func create(_ accounts: [Account]) throws(OperationFailure) {
        let target = try cluster.connectForAccounts(creatingOn: record.connection)
        let existing = record.list(.existing)
        var created: [Account] = []
        for account in accounts {
            if account.isPublic {
                created.append(account)
            } else if existing.contains(ImportedObjects.key(of: account)) {
                notes.append(
                    "The account \(account.quotedName) was left out, because the cluster has one of that name.")
            } else if let reason = try refusal(of: account.createSQL, on: target) {
                notes.append("The account \(account.quotedName) was left out: \(reason).")
            } else {
                created.append(account)
                if !source.isMariaDB, account.plugin != "mysql_native_password" {
                    notes.append(
                        "The account \(account.quotedName) is locked, because its password (\(account.plugin)) cannot move."
                    )
                }
            }
        }
        // A default role can be set only after all roles have been granted.
        let grants = created.flatMap { account in account.grants.map { (account, $0) } }
        for (account, grant) in grants.filter({ $0.1.hasPrefix("GRANT") }) + grants.filter({ !$0.1.hasPrefix("GRANT") })
        {
            guard let reason = try refusal(of: grant, on: target) else { continue }
            let privileges = grant.prefixMatch(of: /(.*?) (?:TO|FOR|USER)\s/)?.1 ?? ""
            notes.append("A grant of \(account.quotedName) was left out (\(privileges.prefix(120))): \(reason).")
        }
    }

    /// Runs a statement. The server's message is not returned, because it can quote a password hash.
    private func refusal(of sql: String, on target: BlockingConnection) throws(OperationFailure) -> String? {
        do throws(OperationFailure) { try target.run(sql) } catch {
            if error.isTransient { throw error }
            return "the cluster refuses it with error \(error.number)"
        }
        return nil
    }

    private func copySettings() throws(OperationFailure) {
        let theirs = try source.variables()
        let ours = try target.variables()
        let existing = record.list(.existing)
        let differing = SourceCheck.copiedVariables.filter { theirs[$0] != nil && theirs[$0] != ours[$0] }
        for name in differing {
            let text = theirs[name] ?? ""
            let value = source.isMariaDB ? text : Definition.withMariaDBCollations(text)
            let literal = Double(value) != nil && name != "time_zone" ? value : Quoting.stringLiteral(value)
            if existing.contains(ImportedObjects.key(ofSetting: name)) {
                notes.append("The source's \(name) (\(value)) was left out, because the cluster has that setting.")
            } else if name != "interactive_timeout",
                let reason = try refusal(of: "SET SESSION \(name)=\(literal)", on: cluster.connect(nil))
            {
                notes.append("The source's \(name) (\(value)) was left out: \(reason).")
            } else {
                for sql in StoredSettings.storingSQL(name: name, value: value) { try record.connection.run(sql) }
                notes.append("The source's \(name) (\(value)) became a cluster setting.")
            }
        }
    }

    private func noteWhatIsLeftOut() throws(OperationFailure) {
        let reserved = try Account.list(on: source).filter(\.isReserved).map(\.quotedName)
        notes.append(
            "These accounts belong to the source's installation, and were left out: \(reserved.joined(separator: ", "))."
        )
        for (label, sql) in [
            ("loadable function", "SELECT name FROM mysql.func"),
            ("foreign server", "SELECT Server_name FROM mysql.servers"),
        ] {
            notes += try source.textColumn(sql).map { "The \(label) \($0) was left out." }
        }
        let objects = """
            SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) FROM information_schema.TABLES WHERE TABLE_SCHEMA IN ('mysql', 'sys') \
            UNION SELECT CONCAT(ROUTINE_SCHEMA, '.', ROUTINE_NAME) FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA IN ('mysql', 'sys')
            """
        let foreign = Set(try source.textColumn(objects)).subtracting(try cluster.connect(nil).textColumn(objects))
            .sorted()
        if !foreign.isEmpty {
            notes.append("These objects of the system databases were left out: \(foreign.joined(separator: ", ")).")
        }
        if try !source.rows("SHOW DATABASES LIKE 'ddbnode'").isEmpty {
            notes.append("The database ddbnode was left out, because the cluster reserves that name.")
        }
    }
}
