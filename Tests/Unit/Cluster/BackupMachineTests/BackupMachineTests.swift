import BackupMachine
import ClusterModel
import Testing

private func at(_ sequence: UInt64) -> Position { Position(GTID(domain: 0, server: 1, sequence: sequence)) }

/// A machine with a clock and a role. It takes a base backup every 1,000 s, and runs a drill every 5,000 s.
private struct Node {
    static let start = 1_000_000

    var machine = BackupMachine(now: Moment(seconds: start))
    var duty = BackupConditions.Duty.master
    var epoch = Epoch.first
    var seconds = start
    var hasRunningJob = false
    var storeTrouble: String?
    var lastStop: Position?
    var baseSeconds = 1000

    var now: Moment { Moment(seconds: seconds) }
    var end: ArchiveEnd { ArchiveEnd(position: Position(GTID(domain: 0, server: 1, sequence: 7)), time: now) }
    var health: String? { machine.healthProblem(conditions) }

    var conditions: BackupConditions {
        BackupConditions(
            duty: duty,
            epoch: epoch,
            nowMs: seconds * 1000,
            now: now,
            intervals: BackupIntervals(baseSeconds: baseSeconds, drillSeconds: 5000, keepSeconds: 604_800),
            hasRunningJob: hasRunningJob,
            storeTrouble: storeTrouble,
            lastStop: lastStop
        )
    }

    /// A master that archives, and has just taken a base backup, drilled it and compacted its log.
    static func archiving() -> Node {
        var node = Node()
        node.tick()
        node.open(bases: [node.now], drill: node.now)
        node.tick()
        node.machine.tidyingEnded(.done)
        return node
    }

    @discardableResult mutating func tick(after elapsed: Int = 0, wasForced: Bool = false) -> [BackupMachine.Action] {
        seconds += elapsed
        return machine.ticked(conditions, wasPromotedByForce: wasForced)
    }

    @discardableResult mutating func answer(_ answer: BackupMachine.Answer) -> [BackupMachine.Action] {
        machine.repositoryAnswered(answer, conditions)
    }

    @discardableResult mutating func open(
        _ id: String = "h",
        bases: [Moment] = [],
        drill: Moment? = nil,
        obstacle: String? = nil
    ) -> [BackupMachine
        .Action]
    {
        let contents = HistoryContents(baseTimes: bases, basePosition: bases.isEmpty ? nil : at(5), lastDrill: drill)
        return answer(.opened(history: id, end, contents, obstacle: obstacle))
    }

    mutating func review(isOutdated: Bool = false) {
        answer(
            .reviewed(
                history: "h",
                HistoryContents(baseTimes: [Moment(seconds: Node.start)], lastDrill: nil, isOutdated: isOutdated)
            )
        )
    }

    mutating func write(_ sequence: UInt64) {
        machine.archiveAdvanced(
            to: ArchiveEnd(position: Position(GTID(domain: 0, server: 1, sequence: sequence)), time: now)
        )
    }
}

struct BackupMachineTests {
    private static let firstRequests: [(BackupConditions.Duty, Bool, [BackupMachine.Action])] = [
        (.none, false, []),
        (.slave, false, [.send(.readEnd(toleratesFailure: true, checksRepository: true))]),
        (.slave, true, [.send(.readEnd(toleratesFailure: true, checksRepository: true))]),
        (.pausedMaster, false, []),
        (.master, false, [.send(.open(replacing: nil))]),
        (.master, true, [.send(.readHistoryID)]),
    ]

    @Test(arguments: firstRequests)
    func `the role decides the first request, and no second one is sent meanwhile`(
        duty: BackupConditions.Duty,
        wasForced: Bool,
        actions: [BackupMachine.Action]
    ) {
        var node = Node()
        node.duty = duty
        #expect(node.tick(wasForced: wasForced) == actions)
        #expect(node.tick(after: 100, wasForced: wasForced) == [])
    }

    @Test func `a new history gets a base backup and a drill at once, and later ones follow the schedule`() {
        var node = Node()
        node.tick()
        #expect(node.open() == [.startArchiver])
        #expect(node.tick(after: 1) == [.takeBase, .tidy(expires: false)])
        #expect(node.machine.summary == "There is no base backup yet.")
        #expect(node.machine.baseRequested() == [])
        node.machine.baseEnded(error: nil, node.conditions)
        #expect(node.tick(after: 1) == [.send(.review), .drill])
        #expect(node.tick(after: 998) == [])
        #expect(node.tick(after: 1) == [.takeBase])
    }

    @Test func `a failed base backup is reported, and repeated with backoff`() {
        var node = Node.archiving()
        _ = node.machine.baseRequested()
        let pauses = (1...4).map { _ in
            node.machine.baseEnded(error: "full", node.conditions)
            return (1...100).first { _ in node.tick(after: 1).contains(.takeBase) }
        }
        #expect(pauses == [2, 4, 8, 16])
        #expect(node.health == "The last base backup has failed: full.")
    }

    @Test(arguments: ["a job", "a base backup", "a drill"])
    func `retention waits while objects are in use`(user: String) {
        var node = user == "a drill" ? Node() : Node.archiving()
        switch user {
        case "a job": node.hasRunningJob = true
        case "a base backup": _ = node.machine.baseRequested()
        default:
            node.tick()
            node.open(bases: [node.now])
            #expect(node.tick().contains(.drill))
            node.machine.tidyingEnded(.done)
        }
        #expect(node.tick(after: 30) == [.send(.review)])
        node.review()
        #expect(node.tick(after: 1) == [])
        node.hasRunningJob = false
        node.machine.baseEnded(error: nil, node.conditions)
        node.machine.drillEnded(history: "h", error: nil, node.conditions)
        #expect(node.tick(after: 1).contains(.tidy(expires: true)))
    }

    @Test(arguments: ["lost transactions", "purged", "no longer has", "promoted by force"])
    func `a broken chain starts a new history, and is reported until that has a base backup`(cause: String) {
        var node = cause == "purged" || cause == "no longer has" ? Node.archiving() : Node()
        node.tick(after: 30, wasForced: cause == "promoted by force")
        switch cause {
        case "lost transactions": node.open(obstacle: "the cluster has lost transactions")
        case "promoted by force": node.answer(.historyID("h"))
        case "no longer has": #expect(node.answer(.reviewed(history: "h", nil)).first == .stopArchiver)
        default:
            node.answer(.reviewed(history: "h", HistoryContents(baseTimes: [], lastDrill: nil)))
            #expect(node.machine.archiverFoundGap(node.conditions).first == .stopArchiver)
        }
        #expect(node.health?.contains(cause) == true && node.machine.restorable == nil)
        #expect(node.tick() == [.send(.open(replacing: "h"))])
        node.open("new")
        #expect(node.tick() == [.takeBase, .tidy(expires: false)] && node.machine.isChainBroken)
        node.machine.baseEnded(error: nil, node.conditions)
        #expect(node.health == nil && node.machine.history == "new")
    }

    @Test(arguments: [true, false])
    func `an answer from an earlier term as master does not count`(ticksFirst: Bool) {
        var node = Node()
        node.tick()
        node.epoch = Epoch(rawValue: 2)
        if ticksFirst { #expect(node.tick() == []) }
        #expect(node.open() == [])
        #expect(node.tick() == [.send(.open(replacing: nil))])
    }

    @Test func `a former master stops archiving, forgets its problems, and keeps its log from the archive's end`() {
        var node = Node.archiving()
        let end = ArchiveEnd(position: Position(GTID(domain: 0, server: 1, sequence: 9)), time: node.now)
        node.machine.archiveAdvanced(to: end)
        _ = node.machine.baseRequested()
        node.duty = .none
        #expect(node.tick() == [.stopArchiver])
        node.machine.baseEnded(error: BackupMachine.interruptedBaseReason, node.conditions)
        #expect(node.machine.state == .observing(stalledAt: nil) && node.machine.end == end)
        node.duty = .master
        node.tick()
        #expect(node.health == nil)
    }

    @Test func `a failure is logged once, and retried after two seconds`() {
        var node = Node.archiving()
        #expect(node.machine.archiverFailed("down", node.conditions) == [.stopArchiver, .reportFailure("down")])
        #expect(node.tick(after: 1) == [])
        #expect(node.tick(after: 1) == [.send(.open(replacing: nil))])
        #expect(node.answer(.failed("down")) == [])
        #expect(node.health == "Backups do not work: down.")
    }

    @Test func `an archiver that ends with its node's term as master is no failure of the repository`() {
        var node = Node.archiving()
        node.duty = .slave
        #expect(node.machine.archiverFailed("the log is closed", node.conditions) == [.stopArchiver])
        #expect(node.health == nil)
    }

    @Test func `health reports an archive that does not advance, on the master and on a slave`() {
        var master = Node.archiving()
        var silent = Node()
        var slave = Node()
        master.tick(after: 30)
        #expect(master.health == nil)
        master.tick(after: 1)
        #expect(master.health == "The archive is complete only up to 1970-01-12T13:46:40Z.")
        silent.tick(after: 31)
        #expect(silent.health == "Nothing is archived, because the repository does not answer.")
        slave.duty = .slave
        let end = slave.end
        slave.tick(after: 76)
        slave.answer(.end(end))
        #expect(slave.health?.hasSuffix("check that the master has the same backup settings.") == true)
        #expect(slave.tick(after: 5) == [.send(.readEnd(toleratesFailure: false, checksRepository: false))])
    }

    @Test func `an operator's drill clears a failed one`() {
        var node = Node.archiving()
        node.tick(after: 500)
        node.machine.archiveAdvanced(to: node.end)
        node.machine.drillEnded(history: "h", error: "damaged", node.conditions)
        #expect(node.health == "The last restore drill has failed: damaged.")
        node.answer(
            .reviewed(history: "h", HistoryContents(baseTimes: [Moment(seconds: Node.start)], lastDrill: node.now))
        )
        #expect(node.health == nil)
    }

    @Test func `a failed drill is followed by one new base backup`() {
        var node = Node.archiving()
        let takesBase = (1...2).map { _ in
            node.machine.drillEnded(history: "h", error: "damaged", node.conditions)
            defer { node.machine.baseEnded(error: nil, node.conditions) }
            return node.tick(after: 1).contains(.takeBase)
        }
        #expect(takesBase == [true, false])
    }

    @Test func `a changed environment is followed by a base backup`() {
        var node = Node.archiving()
        node.tick(after: 30)
        node.review(isOutdated: true)
        #expect(node.tick(after: 1) == [.takeBase])
        node.machine.baseEnded(error: nil, node.conditions)
        #expect(!node.tick(after: 1).contains(.takeBase))
    }

    @Test func `only a moment that the store knows to be complete is reported as restorable`() {
        var node = Node()
        node.tick()
        node.open()
        node.tick(after: 5)
        node.machine.baseEnded(error: nil, node.conditions)
        let based = node.now
        #expect(node.machine.restorable == nil)
        node.seconds += 50
        node.machine.archiveAdvanced(to: ArchiveEnd(position: node.end.position, time: based, checkedAt: node.now))
        #expect(node.machine.restorable == based...based && node.health == nil)
    }

    @Test func `compaction follows every 32 segments, one run at a time`() {
        var node = Node.archiving()
        for sequence: UInt64 in 8...38 { node.write(sequence) }
        #expect(node.tick() == [])
        node.write(39)
        #expect(node.tick() == [.tidy(expires: false)])
        for sequence: UInt64 in 40...80 { node.write(sequence) }
        #expect(node.tick() == [])
        node.machine.tidyingEnded(.failed("broken"))
        #expect(
            node.health == "Old backups cannot be compacted or deleted: broken."
                && node.tick() == [.tidy(expires: false)]
        )
    }

    @Test func `damage that the retention finds is followed by one base backup`() {
        var node = Node.archiving()
        node.machine.tidyingEnded(.failed("missing", isDamage: true))
        #expect(node.tick() == [.takeBase])
        node.machine.baseEnded(error: nil, node.conditions)
        node.machine.tidyingEnded(.failed("missing", isDamage: true))
        #expect(!node.tick().contains(.takeBase))
    }

    @Test(arguments: [(BackupConditions.Duty.master, false, 25), (.master, true, 2880), (.slave, false, 24)])
    func `a node looks at its store once an hour, and a master every 30 seconds under writes`(
        duty: BackupConditions.Duty,
        hasWrites: Bool,
        count: Int
    ) {
        var node = duty == .master ? Node.archiving() : Node()
        node.duty = duty
        node.baseSeconds = 100_000
        var looks = 0
        for second in 1...86_400 {
            node.write(hasWrites ? UInt64(7 + second) : 7)
            for case .send(let request) in node.tick(after: 1) {
                if request == .review { node.review() } else { node.answer(.end(node.end)) }
                if request != .readEnd(toleratesFailure: false, checksRepository: false) { looks += 1 }
            }
        }
        #expect(abs(looks - count) <= 1)
    }

    @Test func `health reports a store whose requests are being repeated`() {
        var node = Node.archiving()
        node.storeTrouble = "status 503"
        #expect(node.health == "Backups do not work: status 503.")
    }

    @Test func `a slave's stop needs a base backup past it, also on the next master`() {
        var node = Node.archiving()
        node.lastStop = at(4)
        #expect(!node.tick(after: 1).contains(.takeBase) && node.health == nil)
        node.lastStop = at(5)
        #expect(node.tick(after: 1).contains(.takeBase))
        let doubt = "The archive may be wrong, because a slave could not apply a transaction"
        #expect(node.health == "\(doubt); a new base backup is being taken.")
        node.machine.baseEnded(error: nil, at: at(5), node.conditions)
        #expect(!node.tick(after: 9).contains(.takeBase))
        #expect(node.health?.hasSuffix("at once with ddbnode backup create.") == true)

        var next = Node.archiving()
        next.lastStop = at(5)
        #expect(next.tick(after: 1).contains(.takeBase))
        next.machine.baseEnded(error: nil, at: at(6), next.conditions)
        #expect(!next.tick(after: 20).contains(.takeBase) && next.health == nil)
    }

    @Test func `an operator's drill begins after the base backup that a stop needs, and waits for no backoff`() {
        var node = Node.archiving()
        node.lastStop = at(8)
        node.tick(after: 1)
        node.machine.baseEnded(error: nil, at: at(8), node.conditions)
        node.machine.drillRequested()
        let actions = node.tick(after: 1)
        #expect(actions.contains(.takeBase) && !actions.contains(.drill))
        node.machine.baseEnded(error: nil, at: at(9), node.conditions)
        #expect(node.tick(after: 1).contains(.drill))
    }

    @Test func `recurring stops cause four base backups a day, and one at once after a quiet time`() {
        var node = Node.archiving()
        node.baseSeconds = 10_000_000
        func stop(after seconds: Int) -> Bool {
            node.lastStop = at(UInt64(node.seconds))
            guard node.tick(after: seconds).contains(.takeBase) else { return false }
            node.machine.baseEnded(error: nil, at: at(UInt64(node.seconds)), node.conditions)
            return true
        }
        let bases = (1...3).map { _ in (1...1440).count { _ in stop(after: 60) } }
        #expect(bases == [15, 4, 4])
        #expect([13 * 3600, 10, 10].map(stop) == [true, true, false])
    }
}
