import Dispatch
package import EventLoop
import Glibc
import Synchronization
package import SystemIO

/// Records on disk whether the database may have run DDL that its binlog lacks. All loops share it.
///
/// DDL and account statements take effect before they are logged, and may wait long for the binlog behind a commit that
/// has no quorum. If the database dies meanwhile, nothing in its files shows the difference.
package final class PendingDDL: Sendable {
    /// One statement. If it is released while `isInFlight` is true, the statement stays pending for the rest of the
    /// database's run.
    package final class Entry {
        package var isInFlight: Bool = false
        private var owner: PendingDDL?
        private let databaseRun: Int

        fileprivate init(_ owner: PendingDDL, databaseRun: Int) {
            self.owner = owner
            self.databaseRun = databaseRun
        }

        deinit { if !isInFlight { end() } }

        /// Whether the run of the database that got the statement is over.
        package var isExpired: Bool { owner?.state.withLock(\.databaseRun) != databaseRun }

        /// Call this once the statement is known to be in the binlog, or to have had no effect.
        package func end() {
            owner?.statementEnded(in: databaseRun)
            owner = nil
        }
    }

    private enum Mark: UInt8 {
        case none = 0x30, pending, inDoubt
    }

    private struct State {
        var descriptor: Int32 = -1
        var count: Int = 0
        var databaseRun: Int = 0
        var isDatabaseUp: Bool = false
        var isInDoubt: Bool = false

        var mark: Mark { isInDoubt ? .inDoubt : count > 0 ? .pending : .none }
    }

    private static let queue: DispatchQueue = DispatchQueue(label: "ddbnode.pending-ddl")

    private let directory: String
    private let state: Mutex<State> = Mutex(State())

    init(directory: String) {
        self.directory = directory
        let mark: Mark
        do throws(SystemError) {
            mark = try FileIO.readAll(path, bytesMax: 1)?.first.map { Mark(rawValue: $0) ?? .pending } ?? .none
        } catch {
            mark = .pending
        }
        state.withLock { $0 = State(count: mark == .pending ? 1 : 0, isInDoubt: mark == .inDoubt) }
    }

    deinit { state.withLock { if $0.descriptor >= 0 { close($0.descriptor) } } }

    private var path: String { directory + "/pending-ddl" }

    /// Whether an earlier run of the database has ended with such a statement.
    package var isInDoubt: Bool { state.withLock(\.isInDoubt) }

    /// Calls `done` once the record is durable. The statement must not be sent before.
    package func begin(on loop: EventLoop, done: @escaping (Result<Entry, SystemError>) -> Void) {
        let entry: Entry = state.withLock { state in
            state.count += 1
            return Entry(self, databaseRun: state.databaseRun)
        }
        loop.run(on: Self.queue) { [self] in
            Result { () throws(SystemError) in try storeDurably() }
        } done: {
            done($0.map { entry })
        }
    }

    /// A failure to clear the record costs only a needless rebuild, so the write is not synced.
    private func statementEnded(in databaseRun: Int) {
        state.withLock { state in
            guard state.databaseRun == databaseRun else { return }
            state.count -= 1
            if state.count == 0 { try? store(&state) }
        }
    }

    /// The statements that are still pending belong to an earlier run. This also creates the file, so that a full disk
    /// cannot refuse it later.
    package func databaseStarted() {
        state.withLock { state in
            state.isInDoubt = state.isInDoubt || state.count > 0
            state.count = 0
            state.databaseRun += 1
            state.isDatabaseUp = true
            try? store(&state)
        }
    }

    /// A clean shutdown aborts or logs every statement. It says nothing about an earlier run that has crashed.
    package func databaseEnded(cleanly: Bool) {
        state.withLock { state in
            state.databaseRun += 1
            if cleanly, state.isDatabaseUp {
                state.count = 0
                try? store(&state)
            }
            state.isDatabaseUp = false
        }
    }

    package func recordDoubt() throws(SystemError) {
        state.withLock { $0.isInDoubt = true }
        try storeDurably()
    }

    /// Call this when the database is known to match the log, or its operator has been told.
    package func clearDoubt() {
        state.withLock { state in
            state.isInDoubt = false
            try? store(&state)
        }
    }

    private func storeDurably() throws(SystemError) {
        let descriptor: Int32 = try state.withLock { (state) throws(SystemError) in
            try store(&state)
            return state.descriptor
        }
        guard fdatasync(descriptor) == 0 else { throw SystemError("fdatasync \(path)") }
    }

    private func store(_ state: inout State) throws(SystemError) {
        if state.descriptor < 0 {
            let descriptor: Int32 = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
            guard descriptor >= 0 else { throw SystemError("open \(path)") }
            do throws(SystemError) { try FileIO.syncDirectory(directory) } catch {
                close(descriptor)
                throw error
            }
            state.descriptor = descriptor
        }
        var byte: UInt8 = state.mark.rawValue
        guard pwrite(state.descriptor, &byte, 1, 0) == 1 else { throw SystemError("write \(path)") }
    }
}
