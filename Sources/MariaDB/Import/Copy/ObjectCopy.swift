import AdminAPI
import BlockingClient
import CSystem
import ClusterModel
import ImportMachine

/// Copies tables from an image of the source, and makes the cluster's programs and accounts equal to the source's.
final class ObjectCopy {
    struct Outcome {
        /// The tables that DDL has kept from being copied.
        let spoiled: Set<QualifiedName>
        /// The source's position after the rows of each table were read, if it had advanced.
        let readPositions: [QualifiedName: SourcePosition]
        let notes: [String]
    }

    private var spoiled: Set<QualifiedName>
    private var readPositions: [QualifiedName: SourcePosition] = [:]
    private var notes: [String] = []
    private let image: SourceImage
    private let cluster: TargetCluster
    private let accounts: AccountCopy
    private let progress: ImportProgress
    private let source: BlockingConnection
    private let target: BlockingConnection

    init(
        _ image: SourceImage,
        spoiled: Set<QualifiedName>,
        from source: BlockingConnection,
        _ cluster: TargetCluster,
        _ record: ImportRecord,
        _ progress: ImportProgress
    ) throws(OperationFailure) {
        self.image = image
        self.spoiled = spoiled
        self.source = source
        self.cluster = cluster
        accounts = AccountCopy(cluster, record)
        self.progress = progress
        target = try cluster.connect(.definitions)
        try target.adoptDDLDefaults(from: source.variables())
    }

    /// - Parameter replaced: the tables and sequences that the cluster may have. They are dropped first.
    func run(replacing replaced: Set<QualifiedName>) throws(OperationFailure) -> Outcome {
        let present: [Definition] = try Definition.list(on: target)
        for old in present where [.table, .sequence, .view].contains(old.kind) && replaced.contains(old.qualifiedName) {
            try target.run("DROP \(old.kind.rawValue) \(old.quotedName)")
        }
        let databases: Set<String> = Set(present.filter { $0.kind == .database }.map(\.database))
        for database in image.definitions where database.kind == .database && !databases.contains(database.database) {
            try create(database)
        }
        // A table cannot be created without the sequences in its defaults, so they arrive even if they are spoiled.
        let sequences: [Definition] = image.definitions.filter { $0.kind == .sequence }
        for sequence in sequences { try create(sequence) }
        try copySequences(sequences.map(\.qualifiedName))
        try copyTables()
        progress.describe("creating accounts, routines, views, triggers and events")
        // A program needs its definer, and a grant needs its program.
        _ = try accounts.run(from: source)
        try renewPrograms()
        notes += try accounts.run(from: source)
        return Outcome(spoiled: spoiled, readPositions: readPositions, notes: notes)
    }

    private func create(_ definition: Definition) throws(OperationFailure) {
        try progress.checkInterruption()
        do throws(OperationFailure) { try definition.create(on: target) } catch {
            throw error.isTransient
                ? error
                : error.explaining("the \(definition.label) cannot be created").adding("change it on the source")
        }
    }

    // MARK: Tables

    /// The values are read after the snapshot. Any change since then is in the binlog, and sets the whole state again.
    private func copySequences(_ names: [QualifiedName]) throws(OperationFailure) {
        for name in names {
            try read(name) { () throws(OperationFailure) in try Counters.copySequence(name, from: source, to: target) }
        }
    }

    private func read(_ name: QualifiedName, _ body: () throws(OperationFailure) -> Void) throws(OperationFailure) {
        do throws(OperationFailure) { try body() } catch {
            guard error.isFromChangedTable, source.isMariaDB else { throw error }
            spoiled.insert(name)
        }
        guard let start = image.snapshot.position else { return }
        let position: SourcePosition = try SourcePosition(endOf: source)
        if position > start { readPositions[name] = position }
    }

    private func copyTables() throws(OperationFailure) {
        let tables: [Table] = image.tables.filter { !spoiled.contains($0.qualifiedName) }
        let definitions: [QualifiedName: Definition] = Dictionary(
            image.definitions.filter { $0.kind == .table }.map { ($0.qualifiedName, $0) }
        ) {
            $1
        }
        // More connections than cores only interleave the rows, which leaves pages half full.
        let count: Int = min(TargetCluster.loaderCount, max(2, Int(ddb_core_count())))
        let loader: RowLoader = try RowLoader(
            (0..<count).map { index throws(OperationFailure) in try cluster.connect(.loader(index)) }
        )
        let start: ContinuousClock.Instant = .now
        var finishedBytes: Int = 0
        progress.send { $0.copyBegan(totalBytes: tables.reduce(0) { $0 + $1.bytes }) }
        func copy(_ table: Table) throws(OperationFailure) {
            progress.describe("copying \(table.quotedName)")
            guard try prepare(table, definitions[table.qualifiedName]) else {
                return _ = spoiled.insert(table.qualifiedName)
            }
            try read(table.qualifiedName) { () throws(OperationFailure) in
                try loader.copy(table, from: image.snapshot.connection(for: table), into: table.quotedName) {
                    rowCount throws(OperationFailure) in
                    try progress.checkInterruption()
                    let bytes: Int =
                        finishedBytes
                        + Int(Double(table.bytes) * min(1, Double(rowCount) / Double(max(1, table.rowCount))))
                    progress.send {
                        $0.copyAdvanced(toBytes: bytes, elapsedSeconds: start.duration(to: .now) / .seconds(1))
                    }
                }
            }
            try image.snapshot.releaseTables()
            finishedBytes += table.bytes
        }
        // The connections must be idle before an error lets the worker drop the tables.
        defer { try? loader.finish() }
        for table in tables where !table.isTransactional { try copy(table) }
        try image.snapshot.unlock()
        for table in tables where table.isTransactional { try copy(table) }
        try loader.finish()
        let converted: [Table] = tables.filter { !$0.isTransactional && $0.database != "mysql" }
        for (engine, group) in Dictionary(grouping: converted, by: \.engine).sorted(by: { $0.key < $1.key }) {
            let names: String =
                group.prefix(20).map(\.quotedName).joined(separator: ", ")
                + (group.count > 20 ? " and \(group.count - 20) more" : "")
            notes.append("These tables were converted from \(engine) to InnoDB: \(names).")
        }
    }

    /// Returns false if DDL is in the way.
    private func prepare(_ table: Table, _ definition: Definition?) throws(OperationFailure) -> Bool {
        guard table.database != "mysql" else {
            try target.run("TRUNCATE TABLE \(table.quotedName)")
            return true
        }
        guard let definition else { return false }
        if let finding = SchemaCheck.obstacle(for: table) {
            throw OperationFailure("\(finding.message) Fix it on the source: \(finding.fix.prefix { $0 != ";" })")
        }
        try create(definition)
        return true
    }

    // MARK: Programs

    private func renewPrograms() throws(OperationFailure) {
        func isSettled(_ definition: Definition) -> Bool {
            definition.kind.isProgram
                && !(definition.owner.map { spoiled.contains($0) || image.changed.contains($0) } ?? false)
        }
        let wanted: [Definition] = image.definitions.filter(isSettled)
        let present: [Definition] = try Definition.all(on: cluster.connect(nil), where: isSettled)
        let catalogs: [Catalog] = [wanted, present].map { Catalog($0, isFromMySQL: !source.isMariaDB) }
        let differing: [Definition] = (wanted + present).filter {
            !catalogs[0].differences(in: Catalog.Object($0), from: catalogs[1]).isEmpty
        }
        let objects: Set<Catalog.Object> = Set(differing.map(Catalog.Object.init))
        // The order of a table's triggers is that of their creation, and the removal of a package takes its body along.
        let tables: Set<QualifiedName?> = Set(differing.filter { $0.kind == .trigger }.map(\.owner))
        func isRenewed(_ program: Definition) -> Bool {
            objects.contains(Catalog.Object(program)) || program.kind == .trigger && tables.contains(program.owner)
                || program.kind == .packageBody
                    && objects.contains(Catalog.Object(name: program.plainName, kind: Definition.Kind.package.word))
        }
        for old in present.reversed() where isRenewed(old) {
            let mode: String = old.kind == .package || old.kind == .packageBody ? "ORACLE" : ""
            try target.run("SET SESSION sql_mode='\(mode)'", "DROP \(old.kind.rawValue) IF EXISTS \(old.quotedName)")
        }
        let new: [Definition] = wanted.filter(isRenewed)
        for program in new where program.kind != .view { try create(program) }
        try createViews(new.filter { $0.kind == .view })
    }

    /// A view needs the views that it reads and its definer's privileges on them, so failed ones are repeated while any
    /// other succeeds.
    private func createViews(_ views: [Definition]) throws(OperationFailure) {
        guard !views.isEmpty else { return }
        _ = try accounts.run(from: source)
        var failed: [(view: Definition, error: OperationFailure)] = []
        for view in views {
            do throws(OperationFailure) { try view.create(on: target) } catch {
                if error.isTransient { throw error }
                failed.append((view, error))
            }
        }
        guard failed.count == views.count else { return try createViews(failed.map(\.view)) }
        if spoiled.isEmpty { notes += failed.map { "The \($0.view.label) was left out: \($0.error)." } }
    }
}
