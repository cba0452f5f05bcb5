import DequeModule
import EventLoop
import MySQLProtocol

/// The lanes (connections that pipeline the statements of several sessions) of one account and database.
final class LaneGroup {
    /// A connection on which the statements of several sessions are pipelined.
    private final class Lane {
        let connection: MariaDBConnection
        /// Stall detection compares this count between two checks.
        var completedCount = 0
        var completedCountAtTick = 0
        var wasBusyAtTick = false
        var wasUsedSinceTrim = true
        var isStalled = false
        var blockingJob: LaneJob?

        init(_ connection: MariaDBConnection) { self.connection = connection }
    }

    private let loop: EventLoop
    private let pool: ConnectionPool
    private let limits: LaneLimits
    private let budget: PoolBudget
    private let account: DatabaseAccount?
    private let database: [UInt8]?
    private var lanes: [Lane] = []
    private var stalledLanes: [Lane] = []
    private var waitingJobs: Deque<LaneJob> = []
    private var isOpeningLane = false
    private var isStallCheckScheduled = false
    private var isRetired = false

    init(_ loop: EventLoop, _ pool: ConnectionPool, _ limits: LaneLimits, _ budget: PoolBudget, account: DatabaseAccount?, database: [UInt8]?) {
        self.loop = loop
        self.pool = pool
        self.limits = limits
        self.budget = budget
        self.account = account
        self.database = database
    }

    var hasLane: Bool { isOpeningLane || !lanes.isEmpty }

    // MARK: Statements

    func add(_ job: LaneJob) {
        guard let lane = leastBusyLane(), lane.connection.inFlightCount < limits.inFlightPerLaneMax else {
            waitingJobs.append(job)
            return openLaneIfAllowed()
        }
        if lane.connection.inFlightCount >= (lanes.count < limits.preferredLaneCount ? 1 : limits.crowdedInFlightCount) { openLaneIfAllowed() }
        run(job, on: lane)
    }

    /// Returns the least busy of the preferred lanes, or of all lanes if the preferred ones are crowded.
    private func leastBusyLane() -> Lane? {
        var found: Lane?
        var seen = 0
        for lane in lanes where lane.connection.isOpen && !lane.connection.residue.needsReset {
            if seen == limits.preferredLaneCount, let found, found.connection.inFlightCount < limits.crowdedInFlightCount { return found }
            seen += 1
            let load = lane.connection.inFlightCount
            if load == 0 { return lane }
            if found.map({ load < $0.connection.inFlightCount }) ?? true { found = lane }
        }
        return found
    }

    private func run(_ job: LaneJob, on lane: Lane) {
        lane.wasUsedSinceTrim = true
        job.startedOnIdleLane = lane.connection.inFlightCount == 0
        job.connection = lane.connection
        job.onStatementCompleted = { [self] in statementCompleted(lane) }
        for statement in job.statements { lane.connection.execute(statement.sql, as: statement.form, job) }
        scheduleStallCheck()
    }

    /// Called when a statement on the lane has completed or its reply was dropped.
    private func statementCompleted(_ lane: Lane) {
        lane.completedCount += 1
        guard !lane.isStalled, lane.connection.isOpen, lane.connection.inFlightCount < limits.inFlightPerLaneMax, let job = waitingJobs.first else {
            return
        }
        waitingJobs.removeFirst()
        run(job, on: lane)
    }

    /// Dispatches waiting jobs while the lanes have capacity.
    private func dispatchWaiting() {
        while !waitingJobs.isEmpty, let lane = leastBusyLane(), lane.connection.inFlightCount < limits.inFlightPerLaneMax {
            run(waitingJobs.removeFirst(), on: lane)
        }
        if !waitingJobs.isEmpty { openLaneIfAllowed() }
    }

    // MARK: Lanes

    private func openLaneIfAllowed() {
        guard !isOpeningLane, lanes.count < limits.lanesMax, !isRetired || !waitingJobs.isEmpty else { return }
        // If the group has no lane and jobs are waiting, open one even beyond the lane budget.
        guard budget.hasRoomForLane || lanes.isEmpty && !waitingJobs.isEmpty else { return }
        isOpeningLane = true
        budget.adjustLaneCount(1)
        _ = pool.acquire(account: account, database: database, preferred: nil) { [self] result in
            switch result {
            case .success(let connection): resetIfTainted(connection)
            case .failure(let error): handleOpenFailure(error)
            }
        }
    }

    private func resetIfTainted(_ connection: MariaDBConnection) {
        guard connection.residue.needsReset else { return selectDatabase(connection) }
        connection.resetSession { [self] result in
            switch result {
            case .success: selectDatabase(connection)
            case .failure(let error):
                pool.discard(connection)
                handleOpenFailure(.databaseDown(error))
            }
        }
    }

    private func selectDatabase(_ connection: MariaDBConnection) {
        guard let database, connection.session.database != database else { return addLane(connection) }
        connection.use(database: database) { [self] result in
            switch result {
            case .success: addLane(connection)
            case .failure(let error):
                pool.release(connection)
                handleOpenFailure(.refused(error))
            }
        }
    }

    private func addLane(_ connection: MariaDBConnection) {
        isOpeningLane = false
        // The connection's next user must not inherit anything from the previous session.
        connection.residue.lastSessionID = 0
        let lane = Lane(connection)
        connection.onLostWhileIdle = { [weak self, weak lane] in if let lane { self?.removeLostLane(lane) } }
        lanes.append(lane)
        while !waitingJobs.isEmpty, connection.inFlightCount < limits.inFlightPerLaneMax { run(waitingJobs.removeFirst(), on: lane) }
        if !waitingJobs.isEmpty { openLaneIfAllowed() }
        if isRetired { scheduleStallCheck() }
    }

    private func handleOpenFailure(_ error: PoolError) {
        isOpeningLane = false
        budget.adjustLaneCount(-1)
        guard lanes.isEmpty else { return dispatchWaiting() }
        let jobs = waitingJobs
        waitingJobs = []
        for job in jobs { job.onNoConnection(error) }
    }

    private func removeLostLane(_ lane: Lane) {
        guard let index = lanes.firstIndex(where: { $0 === lane }) else { return }
        lanes.remove(at: index)
        returnToPool(lane)
        dispatchWaiting()
    }

    // MARK: Stalls

    private func scheduleStallCheck() {
        guard !isStallCheckScheduled else { return }
        isStallCheckScheduled = true
        loop.after(milliseconds: limits.stallTimeoutMs) { [self] in
            isStallCheckScheduled = false
            checkForStalls()
        }
    }

    private func checkForStalls() {
        for lane in lanes {
            let isBusy = lane.connection.inFlightCount > 0
            if isBusy, lane.wasBusyAtTick, lane.completedCount == lane.completedCountAtTick { markStalled(lane) }
            lane.wasBusyAtTick = isBusy
            lane.completedCountAtTick = lane.completedCount
        }
        releaseIdleLanes { !$0.connection.isOpen || $0.connection.residue.needsReset }
        lanes.removeAll { $0.isStalled }
        let over = stalledLanes.filter { $0.connection.inFlightCount == 0 }
        stalledLanes.removeAll { $0.connection.inFlightCount == 0 }
        for lane in over { returnToPool(lane) }
        killAbandonedJobs()
        dispatchWaiting()
        if isRetired { releaseAllIdleLanes() }
        if lanes.contains(where: { $0.connection.inFlightCount > 0 }) || !stalledLanes.isEmpty || !waitingJobs.isEmpty { scheduleStallCheck() }
    }

    /// Leaves the blocking statement on this lane, and requeues the jobs behind it for other lanes.
    private func markStalled(_ lane: Lane) {
        lane.isStalled = true
        stalledLanes.append(lane)
        let (first, others) = lane.connection.redirectQueuedReplies { DroppedReply { [weak lane] in lane?.completedCount += 1 } }
        lane.blockingJob = first as? LaneJob
        lane.blockingJob?.recordStall()
        for case let job as LaneJob in others where job !== waitingJobs.last {
            job.onStatementCompleted = nil
            waitingJobs.append(job)
        }
    }

    private func killAbandonedJobs() {
        let going = stalledLanes.filter { $0.blockingJob?.isAbandoned ?? false }
        stalledLanes.removeAll { $0.blockingJob?.isAbandoned ?? false }
        for lane in going {
            pool.kill(lane.connection.connectionID)
            // Never reuse the connection: the KILL may arrive late and hit its next user.
            lane.connection.close()
            returnToPool(lane)
        }
    }

    private func returnToPool(_ lane: Lane) {
        budget.adjustLaneCount(-1)
        lane.connection.onLostWhileIdle = nil
        if lane.connection.isOpen { pool.release(lane.connection) } else { pool.discard(lane.connection) }
    }

    // MARK: Closing

    /// Releases the lanes that were not used since the last call. Returns true if the group is now empty.
    func releaseUnusedLanes() -> Bool {
        releaseIdleLanes { !$0.wasUsedSinceTrim || $0.connection.residue.needsReset }
        for lane in lanes { lane.wasUsedSinceTrim = false }
        return lanes.isEmpty && stalledLanes.isEmpty && waitingJobs.isEmpty && !isOpeningLane && !isStallCheckScheduled
    }

    /// Releases the matching idle lanes. They leave `lanes` first, because a released connection can immediately become a lane of this group again.
    private func releaseIdleLanes(_ shouldRelease: (Lane) -> Bool) {
        var going: [Lane] = []
        lanes.removeAll { lane in
            guard lane.connection.inFlightCount == 0, shouldRelease(lane) else { return false }
            going.append(lane)
            return true
        }
        for lane in going { returnToPool(lane) }
    }

    /// Releases each lane as soon as it is idle.
    func retire() {
        isRetired = true
        releaseAllIdleLanes()
        if !lanes.isEmpty || !stalledLanes.isEmpty { scheduleStallCheck() }
    }

    private func releaseAllIdleLanes() {
        if waitingJobs.isEmpty { releaseIdleLanes { _ in true } }
    }
}
