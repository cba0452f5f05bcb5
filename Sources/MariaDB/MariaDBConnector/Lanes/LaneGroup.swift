import DequeModule
import EventLoop
import MySQLProtocol

/// The lanes (connections that pipeline the statements of several sessions) of one account and database.
final class LaneGroup {
    /// A connection on which the statements of several sessions are pipelined.
    private final class Lane {
        let connection: MariaDBConnection
        /// Stall detection compares this count between two checks.
        var progress = 0
        var progressAtTick = 0
        var wasBusyAtTick = false
        var isUsed = true
        var isStalled = false
        var first: LaneJob?

        init(_ connection: MariaDBConnection) { self.connection = connection }
    }

    private let loop: EventLoop
    private let pool: ConnectionPool
    private let limits: LaneLimits
    private let budget: PoolBudget
    private let account: DatabaseAccount?
    private let database: [UInt8]?
    private var lanes: [Lane] = []
    private var stalled: [Lane] = []
    private var waiting: Deque<LaneJob> = []
    private var isOpening = false
    private var isTicking = false
    private var isRetired = false

    init(_ loop: EventLoop, _ pool: ConnectionPool, _ limits: LaneLimits, _ budget: PoolBudget, account: DatabaseAccount?, database: [UInt8]?) {
        self.loop = loop
        self.pool = pool
        self.limits = limits
        self.budget = budget
        self.account = account
        self.database = database
    }

    var hasLane: Bool { isOpening || !lanes.isEmpty }

    // MARK: Statements

    func add(_ job: LaneJob) {
        guard let lane = leastBusy(), lane.connection.inFlight < limits.depthMax else {
            waiting.append(job)
            return openAnother()
        }
        if lane.connection.inFlight >= (lanes.count < limits.lanesPreferred ? 1 : limits.crowdedAt) { openAnother() }
        run(job, on: lane)
    }

    /// Returns the least busy of the preferred lanes, or of all lanes if the preferred ones are crowded.
    private func leastBusy() -> Lane? {
        var found: Lane?
        var seen = 0
        for lane in lanes where lane.connection.isOpen && !lane.connection.isTainted {
            if seen == limits.lanesPreferred, let found, found.connection.inFlight < limits.crowdedAt { return found }
            seen += 1
            let load = lane.connection.inFlight
            if load == 0 { return lane }
            if found.map({ load < $0.connection.inFlight }) ?? true { found = lane }
        }
        return found
    }

    private func run(_ job: LaneJob, on lane: Lane) {
        lane.isUsed = true
        job.startedOnIdleLane = lane.connection.inFlight == 0
        job.connection = lane.connection
        job.whenOver = { [self] in statementCompleted(lane) }
        for statement in job.statements { lane.connection.execute(statement.sql, as: statement.form, job) }
        tickLater()
    }

    /// Called when a statement on the lane has completed or its reply was dropped.
    private func statementCompleted(_ lane: Lane) {
        lane.progress += 1
        guard !lane.isStalled, lane.connection.isOpen, lane.connection.inFlight < limits.depthMax, let job = waiting.first else { return }
        waiting.removeFirst()
        run(job, on: lane)
    }

    /// Dispatches waiting jobs while the lanes have capacity.
    private func dispatchWaiting() {
        while !waiting.isEmpty, let lane = leastBusy(), lane.connection.inFlight < limits.depthMax { run(waiting.removeFirst(), on: lane) }
        if !waiting.isEmpty { openAnother() }
    }

    // MARK: Lanes

    private func openAnother() {
        guard !isOpening, lanes.count < limits.lanesMax, !isRetired || !waiting.isEmpty else { return }
        // If the group has no lane and jobs are waiting, open one even beyond the lane budget.
        guard budget.hasRoomForLane || lanes.isEmpty && !waiting.isEmpty else { return }
        isOpening = true
        budget.lane(1)
        _ = pool.acquire(account: account, database: database, preferred: nil) { [self] result in
            switch result {
            case .success(let connection): renewed(connection)
            case .failure(let error): couldNotOpen(error)
            }
        }
    }

    private func renewed(_ connection: MariaDBConnection) {
        guard connection.isTainted else { return enterDatabase(connection) }
        connection.renew { [self] result in
            switch result {
            case .success: enterDatabase(connection)
            case .failure(let error):
                pool.discard(connection)
                couldNotOpen(.databaseDown(error))
            }
        }
    }

    private func enterDatabase(_ connection: MariaDBConnection) {
        guard let database, connection.database != database else { return opened(connection) }
        connection.query(SQLText.use(database)) { [self] result in
            switch result {
            case .success: opened(connection)
            case .failure(let error):
                pool.release(connection)
                couldNotOpen(.refused(error))
            }
        }
    }

    private func opened(_ connection: MariaDBConnection) {
        isOpening = false
        // The connection's next user must not inherit anything from the previous session.
        connection.lastUser = 0
        let lane = Lane(connection)
        connection.lostWhileIdle = { [weak self, weak lane] in if let lane { self?.lost(lane) } }
        lanes.append(lane)
        while !waiting.isEmpty, connection.inFlight < limits.depthMax { run(waiting.removeFirst(), on: lane) }
        if !waiting.isEmpty { openAnother() }
        if isRetired { tickLater() }
    }

    private func couldNotOpen(_ error: PoolError) {
        isOpening = false
        budget.lane(-1)
        guard lanes.isEmpty else { return dispatchWaiting() }
        let jobs = waiting
        waiting = []
        for job in jobs { job.refused(error) }
    }

    private func lost(_ lane: Lane) {
        guard let index = lanes.firstIndex(where: { $0 === lane }) else { return }
        lanes.remove(at: index)
        giveBack(lane)
        dispatchWaiting()
    }

    // MARK: Stalls

    private func tickLater() {
        guard !isTicking else { return }
        isTicking = true
        loop.after(milliseconds: limits.stallMs) { [self] in
            isTicking = false
            tick()
        }
    }

    private func tick() {
        for lane in lanes {
            let isBusy = lane.connection.inFlight > 0
            if isBusy, lane.wasBusyAtTick, lane.progress == lane.progressAtTick { stall(lane) }
            lane.wasBusyAtTick = isBusy
            lane.progressAtTick = lane.progress
        }
        releaseIdleLanes { !$0.connection.isOpen || $0.connection.isTainted }
        lanes.removeAll { $0.isStalled }
        let over = stalled.filter { $0.connection.inFlight == 0 }
        stalled.removeAll { $0.connection.inFlight == 0 }
        for lane in over { giveBack(lane) }
        endAbandoned()
        dispatchWaiting()
        if isRetired { releaseAllIdleLanes() }
        if lanes.contains(where: { $0.connection.inFlight > 0 }) || !stalled.isEmpty || !waiting.isEmpty { tickLater() }
    }

    /// Leaves the blocking statement on this lane, and requeues the jobs behind it for other lanes.
    private func stall(_ lane: Lane) {
        lane.isStalled = true
        stalled.append(lane)
        let (first, others) = lane.connection.redirectQueuedReplies { DroppedReply { [weak lane] in lane?.progress += 1 } }
        lane.first = first as? LaneJob
        lane.first?.hasStalled()
        for case let job as LaneJob in others where job !== waiting.last {
            job.whenOver = nil
            waiting.append(job)
        }
    }

    private func endAbandoned() {
        let going = stalled.filter { $0.first?.isAbandoned ?? false }
        stalled.removeAll { $0.first?.isAbandoned ?? false }
        for lane in going {
            pool.kill(lane.connection.connectionID)
            // Never reuse the connection: the KILL may arrive late and hit its next user.
            lane.connection.close()
            giveBack(lane)
        }
    }

    private func giveBack(_ lane: Lane) {
        budget.lane(-1)
        lane.connection.lostWhileIdle = nil
        if lane.connection.isOpen { pool.release(lane.connection) } else { pool.discard(lane.connection) }
    }

    // MARK: Closing

    /// Releases the lanes that were not used since the last call. Returns true if the group is now empty.
    func trim() -> Bool {
        releaseIdleLanes { !$0.isUsed || $0.connection.isTainted }
        for lane in lanes { lane.isUsed = false }
        return lanes.isEmpty && stalled.isEmpty && waiting.isEmpty && !isOpening && !isTicking
    }

    /// Releases the matching idle lanes. They leave `lanes` first, because a released connection can immediately become a lane of this group again.
    private func releaseIdleLanes(_ shouldRelease: (Lane) -> Bool) {
        var going: [Lane] = []
        lanes.removeAll { lane in
            guard lane.connection.inFlight == 0, shouldRelease(lane) else { return false }
            going.append(lane)
            return true
        }
        for lane in going { giveBack(lane) }
    }

    /// Releases each lane as soon as it is idle.
    func retire() {
        isRetired = true
        releaseAllIdleLanes()
        if !lanes.isEmpty || !stalled.isEmpty { tickLater() }
    }

    private func releaseAllIdleLanes() {
        if waiting.isEmpty { releaseIdleLanes { _ in true } }
    }
}
