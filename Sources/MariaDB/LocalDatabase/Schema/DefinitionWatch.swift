import ByteCoding
import ClusterModel
import Dispatch
package import EventLoop
package import MariaDBConnector
package import NodeLogging
import SchemaCatalog
import SystemIO

/// Records the changes of definitions that no log shows: those of failed statements, and those on the database's
/// socket.
///
/// Each table has a definition file, and each database a directory, so the kernel names what has changed. Routines and
/// events are rows of system tables, and the options of a database or a sequence change in place. For those, the server
/// only counts statements.
@LoopActor package final class DefinitionWatch {
    private static let countersSQL: String = "SHOW GLOBAL STATUS LIKE 'Com\\_%'"
    private static let kindsBySuffix: [String: DefinitionScope.Kind] = [".frm": .tables, ".TRG": .triggers]
    private static let queue: DispatchQueue = DispatchQueue(label: "ddbnode.files")

    package let connection: ControlConnection
    private let loop: EventLoop
    private let log: NodeLog
    private let changes: DefinitionChanges
    /// Nil for an external database.
    private let directory: String?

    private var watch: DirectoryWatch?
    /// The name of each watched directory. That of the data directory itself is empty.
    private var directoryNames: [Int32: String] = [:]
    private var isBusy: Bool = false

    private var privilegeChangeCount: Int = 0
    private var statementCounts: [DefinitionScope.Kind: Int] = [:]
    /// The cursors at the last three checks, oldest first, and the kinds whose counts had grown at the last one.
    private var recentCursors: [DefinitionCursor] = []
    private var countedKinds: [DefinitionScope.Kind] = []

    package init(_ loop: EventLoop, _ changes: DefinitionChanges, directory: String?, log: NodeLog) {
        self.loop = loop
        self.changes = changes
        self.directory = directory
        self.log = log
        connection = ControlConnection(loop, isLogged: false)
    }

    /// The files may have been replaced since the last run.
    package func databaseStarted() {
        changes.databaseStarted()
        statementCounts = [:]
        recentCursors = []
        countedKinds = []
        watchDirectories()
    }

    /// Call this once a second while the database is up.
    ///
    /// - Parameter privilegeChangeCount: a number that changes with the grant tables.
    package func tick(privilegeChangeCount: Int) {
        if exchange(&self.privilegeChangeCount, with: privilegeChangeCount) != privilegeChangeCount {
            changes.record([.accounts])
        }
        guard !isBusy else { return }
        isBusy = true
        Task {
            await recordChangedFiles()
            await recordCountedStatements()
            isBusy = false
        }
    }

    // MARK: Files

    private func watchDirectories() {
        watch = nil
        guard let directory else { return }
        loop.run(on: Self.queue) {
            Result { () throws(SystemError) -> (DirectoryWatch, [Int32: String]) in
                let watch: DirectoryWatch = try DirectoryWatch()
                var names: [Int32: String] = [:]
                if let id = try watch.add(directory) { names[id] = "" }
                for name in try FileIO.entryNames(in: directory) {
                    if let id = try watch.add("\(directory)/\(name)") { names[id] = name }
                }
                return (watch, names)
            }
        } done: { [self] result in
            do throws(SystemError) { (watch, directoryNames) = try result.get() } catch { reportUnwatched(error) }
        }
    }

    private func reportUnwatched(_ error: SystemError) {
        log.warning(
            """
            DDL that is in no log may stay unnoticed until the next verification; raise the kernel's fs.inotify limits
            """,
            ["why": "\(error)"]
        )
    }

    private func recordChangedFiles() async {
        guard let watch else { return }
        guard let changed = watch.takeChanges() else {
            watchDirectories()
            return changes.record(DefinitionScope.everything)
        }
        var encoded: Set<DefinitionScope> = []
        for change in changed where !change.name.hasPrefix("#") {
            guard let parent = directoryNames[change.watchID] else { continue }
            if parent.isEmpty, change.isDirectory {
                watchDatabase(change.name, with: watch)
                encoded.formUnion(DefinitionScope.contents(of: change.name))
            } else if let kind = Self.kindsBySuffix[String(change.name.suffix(4))], !parent.isEmpty {
                encoded.insert(DefinitionScope(kind, database: parent, name: String(change.name.dropLast(4))))
            }
        }
        for scope in encoded {
            changes.record([
                DefinitionScope(scope.kind, database: await decoded(scope.database), name: await decoded(scope.name))
            ])
        }
    }

    private func watchDatabase(_ name: String, with watch: DirectoryWatch) {
        directoryNames = directoryNames.filter { $0.value != name }
        do throws(SystemError) {
            if let id = try watch.add("\(directory ?? "")/\(name)") { directoryNames[id] = name }
        } catch {
            reportUnwatched(error)
        }
    }

    /// Returns the name of a file's object, or nil, which widens the scope, if the server does not decode it.
    private func decoded(_ fileName: String?) async -> String? {
        guard let fileName, fileName.contains("@") else { return fileName }
        // The server appends this to names that Windows reserves.
        let name: Substring = fileName.hasSuffix("@@@") ? fileName.dropLast(3) : fileName[...]
        return try? await connection.result(
            of: "SELECT CONVERT(CONVERT(x'\(Hex.encode(name))' USING filename) USING utf8mb4)"
        )
        .firstField
    }

    // MARK: Counters

    /// A statement is counted when it begins and logged when it ends, so the log gets one more check to name its
    /// object. That does not apply to databases, whose options are compared all at once in any case.
    private func recordCountedStatements() async {
        guard let rows = try? await connection.result(of: Self.countersSQL).rows else { return }
        let unnamed: [DefinitionScope] = countedKinds.map { DefinitionScope($0) }.filter { scope in
            guard scope.kind != .databases, let cursor = recentCursors.first else { return true }
            return !changes.hasChanged(scope, after: cursor)
        }
        changes.record(unnamed)
        var counts: [DefinitionScope.Kind: Int] = [:]
        for counter in rows.namedValues {
            guard let kind = Self.kind(ofCounter: counter.name) else { continue }
            counts[kind, default: 0] += counter.value.flatMap { Int($0) } ?? 0
        }
        countedKinds = statementCounts.filter { counts[$0.key] != $0.value }.map(\.key)
        statementCounts = counts
        // The record of an unnamed change must not explain the next one.
        recentCursors = (unnamed.isEmpty ? recentCursors.suffix(2) : []) + [changes.cursor]
    }

    private static func kind(ofCounter name: String) -> DefinitionScope.Kind? {
        if name == "Com_alter_db" { return .databases }
        if name == "Com_alter_sequence" { return .tables }
        let words: [Substring] = name.split(separator: "_")
        guard words.count >= 3, ["create", "alter", "drop"].contains(words[1]) else { return nil }
        return ["procedure", "function", "package"].contains(words[2]) ? .routines : words[2] == "event" ? .events : nil
    }
}
