import BinlogFormat
import ClusterModel
import DataDirectory
import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeCore
import NodeLogging
import SystemIO
import Telemetry

/// Creates a slave's temporary indexes, and drops each as soon as no reader holds its table. The slave applies the log
/// meanwhile.
@LoopActor final class TemporaryIndexes {
    typealias Table = (name: TableMap.Name, keys: TableKeys)

    private static let retryMs: Int = 500
    /// ER_LOCK_WAIT_TIMEOUT
    private static let lockTimeoutErrorNumber: UInt32 = 1205

    private let context: NodeContext
    private let scope: RoleScope
    private let window: ApplyWindow
    /// The tables that may have an index. The file at `listPath` has at least these.
    private var names: [TableMap.Name] = [] {
        didSet {
            window.options.indexedTables = names
            context.database.mayHaveTemporaryIndex.set(!names.isEmpty)
        }
    }
    /// Called once no index is left. While it is set, a drop waits for its lock.
    private var onAllDropped: (@LoopActor (Bool) -> Void)?
    private var timer: RoleScope.Timer?
    /// Increases whenever the steps in progress become obsolete.
    private var generation: Int = 0

    init(_ context: NodeContext, _ scope: RoleScope, _ window: ApplyWindow) {
        self.context = context
        self.scope = scope
        self.window = window
    }

    var mayExist: Bool { !names.isEmpty }
    private var admin: TemporaryIndexAdmin { context.database.temporaryIndexes }
    private var listPath: String { context.directory.path + "/temporary-indexes" }

    /// Called when the database has gone down.
    func cancel() {
        interrupt()
        onAllDropped.take()?(false)
    }

    private func interrupt() {
        generation += 1
        scope.cancel(timer.take())
    }

    /// Takes over the indexes that a crash has left. Call this before the database applies anything.
    func recover(_ done: @escaping @LoopActor (StepResult) -> Void) {
        do throws(SystemError) {
            names = try TextFile.read(listPath)?.split(separator: "\n").compactMap(TableMap.Name.init(fileText:)) ?? []
        } catch {
            return done(.failure("\(listPath) can't be read: \(error)"))
        }
        dropAll(waitSeconds: 1) { done(.succeeded) }
    }

    /// Adds those indexes that the database can add at once. They stay until `dropAll` is called.
    func create(on tables: [Table], _ done: @escaping @LoopActor (_ isBlockedByLock: Bool) -> Void) {
        interrupt()
        let all = Array(Set(names + tables.map(\.name)))
        do throws(SystemError) {
            try TextFile.replace(listPath, with: all.map { "\($0.fileText)\n" }.joined())
        } catch {
            context.log.warning("a bulk change is applied without an index, which may take long", ["error": "\(error)"])
            return done(false)
        }
        let earlier = names
        names = all
        create(tables[...], earlier: earlier, done)
    }

    private func create(
        _ tables: ArraySlice<Table>,
        earlier: [TableMap.Name],
        isBlocked: Bool = false,
        _ done: @escaping @LoopActor (Bool) -> Void
    ) {
        guard let (name, keys) = tables.first else { return done(isBlocked) }
        let table = "\(name.database).\(name.table)"
        let beganMs = EventLoop.nowMs()
        admin.create(on: name, keys) { [self, generation] result in
            guard self.generation == generation else { return }
            var isBlocked = isBlocked
            switch result {
            case .success:
                context.counters.temporaryIndexCount += 1
                context.log.notice(
                    "a table without a key has an index for one bulk change",
                    ["table": table, "took_ms": "\(EventLoop.nowMs() - beganMs)"]
                )
            case .failure(let error):
                guard !earlier.contains(name) else { break }
                context.log.warning(
                    "a bulk change is applied without an index, which may take long",
                    ["table": table, "error": "\(error)"]
                )
                if error.number == Self.lockTimeoutErrorNumber { isBlocked = true }
                if !error.lostConnection { names.removeAll { $0 == name } }
            }
            create(tables.dropFirst(), earlier: earlier, isBlocked: isBlocked, done)
        }
    }

    /// Calls `done` with true once no index exists, or with false if the database goes down. The readers that prevent a
    /// drop are ended as those that block the log are.
    func dropUrgently(_ done: @escaping @LoopActor (Bool) -> Void) {
        guard mayExist else { return done(true) }
        onAllDropped = done
        dropAll(waitSeconds: 0)
    }

    /// Tries to drop each index, calls `done`, and keeps trying in the background.
    func dropAll(waitSeconds: Int, _ done: @escaping @LoopActor () -> Void = {}) {
        interrupt()
        drop(names[...], waitSeconds: waitSeconds) { [self] in
            if names.isEmpty {
                // A list that stays is harmless, because dropping is idempotent.
                FileIO.removeIfPresent(listPath)
                onAllDropped.take()?(true)
            } else {
                timer = scope.after(milliseconds: Self.retryMs) { [self] in dropAll(waitSeconds: 0) }
            }
            done()
        }
    }

    private func drop(_ rest: ArraySlice<TableMap.Name>, waitSeconds: Int, _ done: @escaping @LoopActor () -> Void) {
        guard let name = rest.first else { return done() }
        let isUrgent = onAllDropped != nil
        admin.drop(on: name, waitSeconds: isUrgent ? TemporaryIndexAdmin.urgentWaitSeconds : waitSeconds) {
            [self, generation] result in
            guard self.generation == generation else { return }
            if case .failure(let error) = result, !error.isAccessDenied {
                if error.number != Self.lockTimeoutErrorNumber {
                    context.log.error("a temporary index can't be dropped; trying again", ["error": "\(error)"])
                }
            } else {
                names.removeAll { $0 == name }
            }
            drop(rest.dropFirst(), waitSeconds: waitSeconds, done)
        }
    }
}

extension TableMap.Name {
    /// The names in hexadecimal, because they may contain any character.
    fileprivate var fileText: String {
        [database, table].map { $0.utf8.map { String($0, radix: 16) }.joined(separator: ",") }.joined(separator: " ")
    }

    fileprivate init?(fileText: Substring) {
        let names = fileText.split(separator: " ").map {
            String(decoding: $0.split(separator: ",").compactMap { UInt8($0, radix: 16) }, as: UTF8.self)
        }
        guard names.count == 2 else { return nil }
        self.init(database: names[0], table: names[1])
    }
}
