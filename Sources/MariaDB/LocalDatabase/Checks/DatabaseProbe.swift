package import ClusterModel
package import Consensus
import Dispatch
package import EventLoop
import Glibc
package import MariaDBConnector

/// Periodically pings the database over a dedicated connection, and checks its free disk space.
@LoopActor package final class DatabaseProbe {
    private static let queue = DispatchQueue(label: "ddbnode.disk-room")

    private let loop: EventLoop
    private let connection: ControlConnection
    private let paths: [String]
    private var fitness: DatabaseHealthCheck
    private var timer: TimerID?
    private var isUp = false
    private var isAnswered = true
    private var askedMs = 0
    private var isLooking = false
    /// The space on the fullest of the database's disks. Nil until the database has been up.
    package private(set) var space: DiskSpace?

    /// Called after each check, every half second while the database is up.
    package var looked: (@LoopActor () -> Void)?

    /// - Parameter paths: directories whose disks the database writes to; those that don't exist are left out.
    package init(_ loop: EventLoop, paths: [String], silentAfterMs: Int?) {
        self.loop = loop
        self.paths = paths
        connection = ControlConnection(loop)
        fitness = DatabaseHealthCheck(silentAfterMs: silentAfterMs)
    }

    package var silentAfterMs: Int? {
        get { fitness.silentAfterMs }
        set { fitness.silentAfterMs = newValue }
    }

    /// The problem of a running database, or nil if it is healthy or down.
    package var trouble: DatabaseHealthCheck.Trouble? { isUp ? fitness.trouble : nil }

    package var silentMs: Int { isAnswered ? 0 : EventLoop.nowMs() - askedMs }

    /// Sets the database to probe. Nil means that it is down.
    package func use(_ target: DatabaseTarget?) {
        isUp = target != nil
        isAnswered = true
        fitness = DatabaseHealthCheck(silentAfterMs: fitness.silentAfterMs)
        connection.use(target)
        loop.cancel(timer)
        if isUp { tickLater() }
    }

    private func tickLater() { timer = loop.after(milliseconds: DatabaseHealthCheck.tickMs) { [weak self] in self?.tick() } }

    private func tick() {
        fitness.ticked(isAnswered: isAnswered, freeBytes: space?.freeBytes)
        ask()
        look()
        looked?()
        if isUp { tickLater() }
    }

    private func ask() {
        guard isUp, isAnswered else { return }
        (isAnswered, askedMs) = (false, EventLoop.nowMs())
        connection.query("DO 0") { [weak self] _ in self?.isAnswered = true }
    }

    /// Reads the free space off the loop, because a file system can block too.
    private func look() {
        guard !isLooking else { return }
        isLooking = true
        let paths = paths
        loop.run(on: Self.queue) {
            paths.compactMap(Self.space).min { $0.freeBytes < $1.freeBytes }
        } done: { [weak self] space in
            self?.isLooking = false
            self?.space = space
        }
    }

    private nonisolated static func space(_ path: String) -> DiskSpace? {
        var facts = statvfs()
        guard statvfs(path, &facts) == 0 else { return nil }
        return DiskSpace(freeBytes: UInt64(facts.f_bavail) * UInt64(facts.f_frsize), sizeBytes: UInt64(facts.f_blocks) * UInt64(facts.f_frsize))
    }
}

extension DatabaseHealthCheck.Trouble {
    package var explanation: String {
        switch self {
        case .silent(let ms): "the database has not answered for \(ms / 1000) s, although its process is running"
        case .full(let bytes): "the disk of the database is full (\(bytes >> 10) KiB left); free up space on it"
        }
    }

    /// The state that a slave with this problem reports.
    package var state: MemberState {
        switch self {
        case .silent: .databaseSilent
        case .full: .diskFull
        }
    }
}
