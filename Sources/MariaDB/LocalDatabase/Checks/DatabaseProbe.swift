package import ClusterModel
package import Consensus
import Dispatch
package import EventLoop
import Glibc
package import MariaDBConnector

/// Periodically pings the database over a dedicated connection, and checks that its disks complete a write and have
/// free space.
@LoopActor package final class DatabaseProbe {
    private static let diskCheckQueue = DispatchQueue(label: "ddbnode.disk-room")

    private let loop: EventLoop
    private let connection: ControlConnection
    private let watchedDirectories: [String]
    private var healthCheck: DatabaseHealthCheck
    private var timer: TimerID?
    private var isUp = false
    private var hasDatabase: Bool = false
    private var isPingAnswered = true
    private var pingSentMs = 0
    private var isCheckingDisk = false
    private var tickCount: Int = 0
    private let appliedPosition: AppliedPosition
    private var lastApplied: Position = .start
    private var probeFiles: [DiskProbeFile] = []
    /// The space on the fullest of the database's disks. Nil until the database has been up.
    package private(set) var diskSpace: DiskSpace?

    /// Called after each check, every half second while the database is up.
    package var onChecked: (@LoopActor () -> Void)?

    /// - Parameter paths: directories whose disks the database writes to; those that don't exist are left out.
    package init(_ loop: EventLoop, paths: [String], applied: AppliedPosition, silentAfterMs: Int?) {
        appliedPosition = applied
        self.loop = loop
        self.watchedDirectories = paths
        connection = ControlConnection(loop)
        healthCheck = DatabaseHealthCheck(silentAfterMs: silentAfterMs)
    }

    package var silentAfterMs: Int? {
        get { healthCheck.responseTimeoutMs }
        set { healthCheck.responseTimeoutMs = newValue }
    }

    /// The problem of a running database, or nil if it is healthy or down.
    package var healthProblem: DatabaseHealthCheck.Trouble? { isUp ? healthCheck.currentProblem : nil }

    package var isDiskStalled: Bool { if case .diskStalled? = healthProblem { true } else { false } }

    package var unansweredPingMs: Int { isPingAnswered ? 0 : EventLoop.nowMs() - pingSentMs }

    /// Sets the database to probe. Nil means that it is down.
    package func setTarget(_ target: DatabaseTarget?) { restart(isUp: target != nil, target) }

    /// A witness has no database, but cannot vote without its disk.
    package func watchOnlyDisk() { restart(isUp: true, nil) }

    private func restart(isUp: Bool, _ target: DatabaseTarget?) {
        self.isUp = isUp
        hasDatabase = target != nil
        isPingAnswered = true
        healthCheck = DatabaseHealthCheck(silentAfterMs: healthCheck.responseTimeoutMs)
        connection.setTarget(target)
        // A snapshot replaces the database's directory.
        probeFiles = isUp ? watchedDirectories.map(DiskProbeFile.init) : []
        loop.cancel(timer)
        if isUp { scheduleTick() }
    }

    private func scheduleTick() {
        timer = loop.after(milliseconds: DatabaseHealthCheck.tickMs) { [weak self] in self?.tick() }
    }

    private func tick() {
        let applied: Position = appliedPosition.value
        healthCheck.recordTick(
            isAnswered: isPingAnswered,
            freeBytes: diskSpace?.freeBytes,
            isDiskProgressing: !isCheckingDisk || applied != lastApplied
        )
        lastApplied = applied
        tickCount += 1
        sendPing()
        checkDiskSpace()
        onChecked?()
        if isUp { scheduleTick() }
    }

    private func sendPing() {
        guard hasDatabase, isPingAnswered else { return }
        isPingAnswered = false
        pingSentMs = EventLoop.nowMs()
        connection.query("DO 0") { [weak self] _ in self?.isPingAnswered = true }
    }

    /// Reads the free space, and writes every other time. That happens off the loop, because a file system can block
    /// too.
    private func checkDiskSpace() {
        guard !isCheckingDisk else { return }
        isCheckingDisk = true
        // A witness stores only a few bytes.
        let paths = hasDatabase ? watchedDirectories : []
        let files: [DiskProbeFile] = tickCount.isMultiple(of: 2) ? probeFiles : []
        loop.run(on: Self.diskCheckQueue) {
            for file in files { file.write() }
            return paths.compactMap(Self.diskSpace).min { $0.freeBytes < $1.freeBytes }
        } done: { [weak self] space in
            self?.isCheckingDisk = false
            self?.diskSpace = space
        }
    }

    private nonisolated static func diskSpace(_ path: String) -> DiskSpace? {
        var facts = statvfs()
        guard statvfs(path, &facts) == 0 else { return nil }
        return DiskSpace(
            freeBytes: UInt64(facts.f_bavail) * UInt64(facts.f_frsize),
            sizeBytes: UInt64(facts.f_blocks) * UInt64(facts.f_frsize)
        )
    }
}

extension DatabaseHealthCheck.Trouble {
    package var explanation: String {
        switch self {
        case .unresponsive(let ms): "the database has not answered for \(ms / 1000) s, although its process is running"
        case .diskFull(let bytes): "the disk of the database is full (\(bytes >> 10) KiB left); free up space on it"
        case .diskStalled(let ms): "the disk of the data directory has completed no write for \(ms / 1000) s"
        }
    }

    /// The state that a slave with this problem reports.
    package var memberState: MemberState {
        switch self {
        case .unresponsive: .databaseSilent
        case .diskFull: .diskFull
        case .diskStalled: .diskStalled
        }
    }
}
