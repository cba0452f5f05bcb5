import AdminAPI
import BlockingClient
import ClusterModel
import SystemIO

/// Compares the source with the cluster at one binlog position, while both sides continue.
///
/// DDL outdates a part of the result. Each further round compares the definitions again, and the rows of the tables
/// that DDL has named.
final class Comparison {
    /// A checksum returns nothing until it has read its whole table.
    private static let timeoutSeconds: UInt32 = 6 * 3600
    private static let roundsMax: Int = 10
    private static let catchUpLimit: Duration = .seconds(60)
    private static let storedMax: Int = 200

    private let cluster: TargetCluster
    private let record: ImportRecord
    private let progress: ImportProgress
    /// Nil if the source is not followed.
    private let follower: BinlogFollower?
    private let server: ImportSource
    private let source: BlockingConnection
    private let allowed: [String]
    private let existing: Set<String>
    private var rowDifferences: RowComparison.Outcome = [:]
    private var definitionDifferences: [ImportDifference] = []
    private var accountDifferences: [ImportDifference] = []
    private var settingDifferences: [ImportDifference] = []
    /// The tables whose rows are still to be compared. Nil stands for all.
    private var pendingTables: Set<QualifiedName>?
    private var areDefinitionsPending: Bool = true
    /// The time that the rows of all tables took.
    private(set) var rowDuration: Duration = .zero
    /// Differences that the caller has found.
    var otherDifferences: [ImportDifference] = []

    /// - Parameter accepted: the names of the differences that the operator takes.
    init(
        _ cluster: TargetCluster,
        _ record: ImportRecord,
        _ progress: ImportProgress,
        _ follower: BinlogFollower?,
        accepted: [String]
    )
        throws(OperationFailure)
    {
        self.cluster = cluster
        self.record = record
        self.progress = progress
        self.follower = follower
        server = try record.source(cluster)
        source = try server.connect()
        allowed = accepted + record.list(.named)
        existing = Set(record.list(.existing))
    }

    var all: [ImportDifference] {
        definitionDifferences + rowDifferences.values.joined().sorted { $0.name < $1.name } + accountDifferences
            + settingDifferences
            + otherDifferences
    }

    /// The differences that neither the check nor the operator has named.
    var unexpected: [ImportDifference] { all.filter { !$0.isAmong(allowed) } }

    func store(as id: String) throws(OperationFailure) {
        try record.commit([
            .comparison: id, .differences: HexRows.encode(unexpected.prefix(Self.storedMax).map(\.row)),
        ])
    }

    /// Stores and throws any unexpected difference.
    func requireEquality() throws(OperationFailure) {
        let found: [ImportDifference] = unexpected
        guard !found.isEmpty else { return }
        try store(as: "")
        let names: String =
            found.prefix(10).map(\.name).joined(separator: ", ")
            + (found.count > 10 ? " and \(found.count - 10) more" : "")
        throw OperationFailure("the two sides differ in \(names)")
    }

    /// Compares everything.
    ///
    /// - Parameter isFinal: whether it is an error if DDL keeps a part of the result outdated.
    func run(isFinal: Bool) throws(OperationFailure) {
        try update(isFinal: isFinal)
        try compareAccounts()
        progress.describe("comparing the settings")
        let settings: SourceSettings = try SourceSettings(server, source, cluster)
        // The binlog does not have SET GLOBAL.
        let notes: [String] = try settings.copy(record)
        if !notes.isEmpty {
            try record.commit([.notes: record.notes(adding: notes)])
        }
        settingDifferences = try settings.differing().sorted(by: <).map(settings.difference)
    }

    /// Compares what has changed since `run`, on a source that is read-only.
    func finish(withAllRows: Bool) throws(OperationFailure) {
        if withAllRows { pendingTables?.formUnion(rowDifferences.keys.filter { $0.database != "mysql" }) }
        try update(isFinal: true)
        if follower?.changes.hasAccounts == true { try compareAccounts() }
    }

    private func update(isFinal: Bool) throws(OperationFailure) {
        for round in 0...Self.roundsMax {
            noteFollowedDDL()
            guard areDefinitionsPending || pendingTables?.isEmpty != true else { return }
            guard round < Self.roundsMax else { break }
            try completeCopy()
            try compareOnce()
        }
        // The next update compares the definitions again.
        guard isFinal else { return definitionDifferences = [] }
        let names: String = (pendingTables ?? []).map(\.quoted).sorted().prefix(10).joined(separator: ", ")
        throw OperationFailure(
            "DDL on the source keeps changing \(names.isEmpty ? "its programs" : names); pause that, and try again"
        )
    }

    private func noteFollowedDDL() {
        guard let follower else { return }
        pendingTables?.formUnion(follower.changes.tables)
        areDefinitionsPending =
            areDefinitionsPending || follower.changes.hasOtherDDL || !follower.changes.tables.isEmpty
        follower.changes.tables = []
        follower.changes.hasOtherDDL = false
    }

    private func completeCopy() throws(OperationFailure) {
        let deadline: ContinuousClock.Instant = .now + Self.catchUpLimit
        while !record[.needsCopy].isEmpty, .now < deadline {
            try Recopy(cluster: cluster, record: record, progress: progress, follower: follower).advance()
        }
        noteFollowedDDL()
    }

    // MARK: One round

    private func compareOnce() throws(OperationFailure) {
        progress.describe("comparing the definitions")
        let scope: Set<QualifiedName>? = pendingTables
        let readsDefinitions: Bool = areDefinitionsPending
        let image: SourceImage = try SourceImage.take(
            of: server,
            source,
            timeoutSeconds: Self.timeoutSeconds,
            definitions: readsDefinitions ? { _ in true } : nil
        ) { () throws(OperationFailure) in
            // The comparison of definitions reports a table that the source cannot open.
            try (scope == nil ? Table.imported(from: source) : Table.all(on: source)).filter {
                !$0.engine.isEmpty && scope?.contains($0.qualifiedName) ?? true
            }
        }
        var start: ContinuousClock.Instant = .now
        let rows: RowComparison = try RowComparison(image.tables, image.snapshot)
        let lockedDuration: Duration = start.duration(to: .now)
        if let follower, try !follower.follow(for: Self.catchUpLimit, until: image.snapshot.position) {
            throw OperationFailure(
                "the cluster did not catch up in 60 s; wait until ddbnode import status shows no lag"
            )
        }
        // DDL before the image is part of it, but it outdates an earlier round's result for its tables.
        let earlier: Set<QualifiedName> = follower?.changes.tables ?? []
        let unreliable: Set<QualifiedName> = image.changed.union(follower?.stale.tables ?? [])
        if readsDefinitions {
            follower?.changes.tables = []
            follower?.changes.hasOtherDDL = false
            try compareDefinitions(image, skipping: unreliable)
        }
        areDefinitionsPending = !unreliable.isEmpty || !record[.needsCopy].isEmpty
        start = .now
        let found: RowComparison.Outcome = try rows.run(on: cluster.connect(nil), progress) {
            () throws(OperationFailure) in
            if let follower { try follower.follow(for: .milliseconds(1)) } else { SystemThread.pause(milliseconds: 5) }
        }
        if scope == nil { rowDuration = lockedDuration + start.duration(to: .now) }
        pendingTables = unreliable.union(scope.map(earlier.subtracting) ?? [])
        rowDifferences = rowDifferences.filter { scope?.contains($0.key) == false }.merging(found) { $1 }
        // Unless DDL explains it, and a further round replaces it, a table that could not be read must not count as
        // equal.
        for table in image.tables
        where found[table.qualifiedName] == nil
            && !definitionDifferences.contains(where: { $0.name == "\(table.qualifiedName):table" })
        {
            rowDifferences[table.qualifiedName] = [
                ImportDifference("\(table.qualifiedName):rows", source: "its columns", cluster: "other columns")
            ]
        }
        // DDL that the source has logged since may be the reason for a result.
        if found.count < image.tables.count || found.values.contains(where: { !$0.isEmpty }) {
            _ = try follower?.catchUp(within: Self.catchUpLimit)
        }
        for name in (pendingTables ?? []).union(follower?.changes.tables ?? []) { rowDifferences[name] = nil }
    }

    private func compareDefinitions(_ image: SourceImage, skipping unreliable: Set<QualifiedName>)
        throws(OperationFailure)
    {
        func isReliable(_ definition: Definition) -> Bool { !(definition.owner.map(unreliable.contains) ?? false) }
        let databases: Set<String> = Set(image.definitions.map(\.database))
        let present: [Definition] = try Definition.all(on: cluster.connect(nil)) {
            isReliable($0)
                && ($0.kind != .database || databases.contains($0.database)
                    || !existing.contains("database " + $0.quotedName))
        }
        let catalogs: [Catalog] = [image.definitions.filter(isReliable), present].map {
            Catalog($0, isFromMySQL: !source.isMariaDB)
        }
        let losses: [Loss] = try image.losses + SourceCheck.lostObjects(from: source, to: record.connection)
        definitionDifferences = catalogs[0].differences(from: catalogs[1]) + losses.map(\.difference)
    }

    /// The follower copies accounts as the source has them now, so a change between the two readings causes another
    /// round.
    private func compareAccounts() throws(OperationFailure) {
        progress.describe("comparing the accounts")
        for _ in 0..<Self.roundsMax {
            _ = try follower?.catchUp(within: Self.catchUpLimit)
            follower?.changes.hasAccounts = false
            let wanted: [Account] = try Account.converted(from: source)
            let names: Set<String> = Set(wanted.map(\.quotedName))
            let all: [Account] = try Account.all(on: record.connection)
            let own: Set<String> = existing.union(
                try GatewayAccountList.copies(on: record.connection).map(ImportedObjects.key)
            )
            let present: [Account] = all.filter {
                names.contains($0.quotedName) || !own.contains(ImportedObjects.key(of: $0))
            }
            let found: [ImportDifference] = Catalog(wanted).differences(from: Catalog(present))
            accountDifferences =
                found + (try wanted.flatMap(\.losses) + Account.unlistedGrants(on: source)).map(\.difference)
            guard let follower, found.contains(where: { !$0.isAmong(allowed) }) else { return }
            _ = try follower.catchUp(within: Self.catchUpLimit)
            guard follower.changes.hasAccounts else { return }
        }
    }
}
