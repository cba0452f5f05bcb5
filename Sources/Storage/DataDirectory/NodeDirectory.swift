import CSystem
package import ClusterModel
package import Consensus
import Digests
package import EventLoop
import Glibc
package import SystemIO

/// The node's data directory, locked by one process at a time, and the node state stored in it.
@LoopActor package final class NodeDirectory {
    /// The reason the data directory cannot be used.
    package enum Problem: Error, CustomStringConvertible {
        case inUse(String), exported(String)
        case settingMismatch(path: String, what: String, is: String, wanted: String)
        case unreadable(String, String)
        case system(SystemError)

        package var description: String {
            switch self {
            case .inUse(let path):
                "the data directory \(path) is used by another running ddbnode; stop it, or choose another with --data"
            case .exported(let path):
                """
                ddbnode export has given the database of \(path) to a stock server; a new node needs an empty data \
                directory
                """
            case .settingMismatch(let path, let what, let found, let wanted):
                """
                the data directory \(path) belongs to a node whose \(what) is \(found), not \(wanted); start it with \
                that value, or choose another with --data
                """
            case .unreadable(let path, let why):
                """
                \(path) is damaged, or not a ddbnode file: \(why). This node's vote and acknowledged position can't be \
                recovered. In a cluster run .remove with its id on the master, empty the data directory and start it: \
                it joins as a new node and takes a snapshot. A node that was always alone: remove node.state and \
                members, its database stays
                """
            case .system(let error):
                """
                the data directory can't be used: \(error); check that it exists, has space and belongs to the user \
                that runs ddbnode
                """
            }
        }

        /// Whether the cause is the command line or the configuration rather than the machine.
        package var isUsageError: Bool {
            switch self {
            case .settingMismatch, .inUse, .exported: true
            case .unreadable, .system: false
            }
        }
    }

    /// The absolute path.
    package let path: String
    package private(set) var state: State
    private let lockDescriptor: Int32

    private init(path: String, state: State, lock: Int32) {
        self.path = path
        self.state = state
        self.lockDescriptor = lock
    }

    /// The first master's ID defaults to 1.
    private static func defaultID(_ role: NodeKind) -> NodeID? { role == .master ? NodeID(rawValue: 1) : nil }

    /// This file stays after a process has released its lock.
    package nonisolated static let lockName: String = "node.lock"
    /// The file with which `ddbnode export` keeps a node from starting again.
    package nonisolated static let exportMarker: String = "exported"

    private nonisolated static func statePath(_ path: String) -> String { path + "/node.state" }

    /// Opens or creates the directory, and locks it until the process exits.
    package static func open(_ path: String, role: NodeKind, id: NodeID?, cluster: String) throws(Problem)
        -> NodeDirectory
    {
        let path = try createAndResolve(path)
        let lock = try acquireLock(path)
        guard !FileIO.exists(path + "/" + exportMarker) else { throw .exported(path) }
        guard let (state, isChecked) = try readStoredState(in: path) else {
            let uuid: String
            do { uuid = try Digests.randomHex(16) } catch { throw .system(SystemError("getrandom", EIO)) }
            let directory = NodeDirectory(
                path: path,
                state: State(uuid: uuid, id: id ?? defaultID(role), role: role, clusterName: cluster),
                lock: lock
            )
            do throws(SystemError) { try directory.save() } catch { throw .system(error) }
            return directory
        }
        guard (state.role == .witness) == (role == .witness) else {
            throw .settingMismatch(path: path, what: "role", is: state.role.rawValue, wanted: role.rawValue)
        }
        guard state.clusterName == cluster else {
            throw .settingMismatch(path: path, what: "cluster", is: state.clusterName, wanted: cluster)
        }
        if let id, let kept = state.id, id != kept {
            throw .settingMismatch(path: path, what: "id", is: "\(kept)", wanted: "\(id)")
        }
        // The node may have no ID yet, for example if it first ran as a slave that found no master and is now the first
        // master.
        var named = state
        if role == .master, state.id == nil { named.role = .master }
        if role == .master { named.id = state.id ?? id ?? defaultID(role) }
        let directory = NodeDirectory(path: path, state: named, lock: lock)
        if !isChecked || named.id != state.id {
            do throws(SystemError) { try directory.save() } catch { throw .system(error) }
        }
        return directory
    }

    /// Returns the stored state and whether it has a checksum, or nil if the directory is new.
    package nonisolated static func readStoredState(in path: String) throws(Problem) -> (State, isChecked: Bool)? {
        let file = statePath(path)
        let content: TextFile.Content?
        do throws(TextFile.Problem) { content = try TextFile.readChecksummed(file) } catch {
            if case .system(let failure) = error { throw .system(failure) }
            throw .unreadable(file, "\(error)")
        }
        switch content {
        case .checked(let text)?: return (try state(text, of: file), true)
        case .unchecked(let text)?:
            // Earlier versions wrote no checksum, so truncation shows only as an incomplete last line.
            guard text.last == "\n" else { throw .unreadable(file, "its last line is incomplete") }
            return (try state(text, of: file), false)
        case nil:
            // Starting as a new node would lose this node's vote and its acknowledged position.
            for name in ["members", "journal", "journal.mark"] where access("\(path)/\(name)", F_OK) == 0 {
                throw .unreadable(file, "it is gone, while \(path)/\(name) is there")
            }
            return nil
        }
    }

    private nonisolated static func state(_ text: String, of file: String) throws(Problem) -> State {
        do throws(NodeStateFault) { return try State(text) } catch { throw .unreadable(file, "\(error)") }
    }

    private static func createAndResolve(_ path: String) throws(Problem) -> String {
        var made = ""
        for part in path.split(separator: "/", omittingEmptySubsequences: false) {
            made += made.isEmpty && part.isEmpty ? "/" : (made.isEmpty || made == "/" ? "" : "/") + part
            guard !part.isEmpty, mkdir(made, 0o700) != 0, errno != EEXIST else { continue }
            throw .system(SystemError("mkdir \(made)"))
        }
        guard let resolved = realpath(path, nil) else { throw .system(SystemError("realpath \(path)")) }
        defer { free(resolved) }
        return String(cString: resolved)
    }

    /// Returns a descriptor that holds the directory's lock until it is closed.
    package nonisolated static func acquireLock(_ path: String) throws(Problem) -> Int32 {
        let file = path + "/" + lockName
        let descriptor = Glibc.open(file, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw .system(SystemError("open \(file)")) }
        // A child process of a node that was just killed may still hold the lock.
        for _ in 0..<20 {
            if flock(descriptor, LOCK_EX | LOCK_NB) == 0 { return descriptor }
            guard errno == EWOULDBLOCK || errno == EINTR else { break }
            pauseForLock()
        }
        let code = errno
        close(descriptor)
        if code == EWOULDBLOCK { throw .inUse(path) }
        throw .system(SystemError("flock \(file)", code))
    }

    private nonisolated static func pauseForLock() {
        var pause = timespec(tv_sec: 0, tv_nsec: 10_000_000)
        nanosleep(&pause, nil)
    }

    /// Stores the ID that the master assigned.
    package func store(id: NodeID) throws(SystemError) { try store { $0.id = id } }

    /// The election state must be durable before a vote is granted.
    package func store(_ hardState: HardState) throws(SystemError) { try store { $0.hardState = hardState } }

    /// The in-sync record must be durable before the witness responds to its leader.
    package func store(_ record: InSyncRecord) throws(SystemError) { try store { $0.inSyncRecord = record } }

    /// The flag must be durable before the node steps down for a rival master.
    package func store(gaveWay: Bool) throws(SystemError) {
        if state.yieldedToRival != gaveWay { try store { $0.yieldedToRival = gaveWay } }
    }

    /// Records in one step that this node gives way after a split, which promotion it leaves, and which writes it gives
    /// up.
    package func storeGivingWay(undoing promotion: WriterID?, _ writes: CutOffWrites?) throws(SystemError) {
        try store {
            $0.yieldedToRival = true
            $0.undonePromotion = promotion ?? $0.undonePromotion
            $0.cutOffWrites = $0.cutOffWrites ?? writes
        }
    }

    package func store(unwrittenThrough position: Position) throws(SystemError) {
        try store { $0.unwrittenThrough = position }
    }

    /// The record must be durable before the writes are removed. Nil clears it.
    package func store(cutOff writes: CutOffWrites?) throws(SystemError) {
        if state.cutOffWrites != writes { try store { $0.cutOffWrites = writes } }
    }

    /// Must be called before the database accepts its first write.
    package func storeWasMaster() throws(SystemError) {
        guard !state.wasMaster else { return }
        try store { $0.wasMaster = true }
    }

    /// Call this only after the `JournalMark` file is durable.
    package func storeHasJournalMark() throws(SystemError) {
        if !state.hasJournalMark { try store { $0.hasJournalMark = true } }
    }

    package func store(pausedFor master: NodeID?) throws(SystemError) {
        if state.failoverPausedFor != master { try store { $0.failoverPausedFor = master } }
    }

    /// Store true before the database omits a transaction from its binlog, and false after the binlog has been
    /// replaced.
    package func store(hasPartialBinlog: Bool) throws(SystemError) {
        if state.hasPartialBinlog != hasPartialBinlog { try store { $0.hasPartialBinlog = hasPartialBinlog } }
    }

    /// A limit must be lifted on disk before the slave receives anything beyond it.
    package func store(_ limits: SentLimits) throws(SystemError) {
        if state.sentLimits != limits { try store { $0.sentLimits = limits } }
    }

    package func store(stoppedAfter position: Position) throws(SystemError) {
        if state.stoppedAfter != position { try store { $0.stoppedAfter = position } }
    }

    package func storeIsCopy() throws(SystemError) { try store { $0.isCopy = true } }

    package func storeRemoved(_ isRemoved: Bool) throws(SystemError) { try store { $0.isRemoved = isRemoved } }

    /// Records that a member list exists, so that a missing file is an error from now on.
    package func storeHasMemberList() throws(SystemError) {
        if !state.hasMemberList { try store { $0.hasMemberList = true } }
    }

    /// Records whether other nodes may still hold elections. The caller must set it before it stores a member list that
    /// disables them.
    package func store(othersMayElect: Bool) throws(SystemError) {
        if state.othersMayElect != othersMayElect { try store { $0.othersMayElect = othersMayElect } }
    }

    /// Must be called before another node receives a transaction that may not be durable here.
    package func storeSentUnsyncedWrites() throws(SystemError) {
        guard let boot = Self.currentBootID else { throw SystemError("read the machine's boot_id", ENOENT) }
        guard !state.sentUnsyncedWrites || state.bootID != boot else { return }
        try store {
            $0.sentUnsyncedWrites = true
            $0.bootID = boot
        }
    }

    /// Records that everything another node may have received is durable here.
    package func clearSentUnsyncedWrites() throws(SystemError) {
        if state.sentUnsyncedWrites { try store { $0.sentUnsyncedWrites = false } }
    }

    /// Whether a power failure may have lost transactions here that other nodes have. New writes would then reuse those
    /// GTIDs.
    package var mayHaveLostSentWrites: Bool { state.sentUnsyncedWrites && machineRestarted }

    /// Records that the journal holds all of the former master's writes, up to `position`. Nil means that the database
    /// matches the cluster's log.
    package func store(unsettled position: Position?) throws(SystemError) {
        guard state.wasMaster || state.inDoubtWritesEnd != position else { return }
        try store {
            $0.wasMaster = false
            $0.sentUnsyncedWrites = false
            $0.inDoubtWritesEnd = position
        }
    }

    /// Applies and saves a change. If saving fails, the in-memory state is unchanged.
    private func store(_ change: (inout State) -> Void) throws(SystemError) {
        let before = state
        change(&state)
        do throws(SystemError) { try save() } catch {
            state = before
            throw error
        }
    }

    /// Whether the machine has rebooted since the database last ran, so that unsynced data may be lost.
    package var machineRestarted: Bool { state.bootID != nil && state.bootID != Self.currentBootID }

    /// Records that the database runs during the current boot.
    package func storeBootID() throws(SystemError) {
        guard state.bootID != Self.currentBootID else { return }
        try store { $0.bootID = Self.currentBootID }
    }

    /// Keeps the position stored until the in-doubt DDL statement after it is applied, because the database may crash
    /// again before that.
    package func store(doubtAfter position: Position?) throws(SystemError) {
        guard state.inDoubtDDLAfter != position else { return }
        try store { $0.inDoubtDDLAfter = position }
    }

    package func store(inDoubtXIDs: String?) throws(SystemError) {
        guard state.inDoubtXIDs != inDoubtXIDs else { return }
        try store { $0.inDoubtXIDs = inDoubtXIDs }
    }

    private static var currentBootID: String? { MachineBoot.id }

    private func save() throws(SystemError) { try TextFile.replaceChecksummed(Self.statePath(path), with: state.text) }
}
