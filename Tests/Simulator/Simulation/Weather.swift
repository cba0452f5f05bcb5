import Consensus

/// How often what goes wrong in one run: no two seeds try the same mixture.
struct Weather {
    var datagramLossPercent: Int
    var datagramTwicePercent: Int
    var delayUs: Range<Int>
    var syncUs: Range<Int>
    var persistUs: Range<Int>
    var applyUs: Range<Int>
    var openUs: Range<Int>
    var openFailsPercent: Int
    var restartUs: Range<Int>
    var faultGapUs: Range<Int>
    var clientGapUs: Range<Int>
    var crashWeight: Int
    var pauseWeight: Int
    var partitionWeight: Int
    var clockWeight: Int
    var linkWeight: Int
    var handOverWeight: Int
    var reconfigureWeight: Int
    var suspendWeight: Int
    /// How often an operator rebuilds a slave, and copies or reverts a witness's machine.
    var rebuildWeight: Int
    var revertWeight: Int
    var gatewayRestartWeight: Int
    /// How often a node purges its log, with each heartbeat.
    var purgePercent: Int
    /// An empty slave takes a snapshot if its master has more entries than this.
    var replaysMax: Int
    var snapshotUs: Range<Int>
    /// How often the transfer of a snapshot breaks off, and how often a database does not start on one.
    var snapshotFailsPercent: Int
    /// A leader sends a little with each heartbeat, not all at once.
    var isThrottled: Bool
    /// How many entries it sends at once.
    var batch: Range<Int>
    /// How many times slower the disks of lame nodes are, and how many nodes are lame.
    var lameFactor: Int
    var lamePercent: Int
    /// How often a leader changes the members, with each heartbeat.
    var churnPercent: Int
    /// How often a leader dies soon after its election.
    var leaderDiesPercent: Int
    var leaderLivesUs: Range<Int>
    /// How often a leader dies at a tender moment: its marker is on its own disk only, or its tail on others' but not
    /// yet the marker, or it has just changed the members.
    var spitePercent: Int
    /// How often a node dies while it writes to its folder.
    var diesStoringPercent: Int
    /// How often a crash takes what was confirmed to be on disk.
    var tailLostPercent: Int
    /// A few writes take a link longer than an election timeout.
    var hasLargeWrites: Bool
    /// After a crash.
    var downUs: Range<Int>

    init(_ random: inout SplitMix64) {
        func pick(_ choices: [Int]) -> Int { choices[random.number(in: 0..<choices.count)] }
        datagramLossPercent = pick([0, 0, 5, 20])
        datagramTwicePercent = pick([0, 5, 20])
        delayUs = 100..<pick([500, 2000, 5000, 20_000])
        syncUs = 200..<pick([1000, 5000, 20_000, 60_000])
        persistUs = 100..<pick([500, 3000, 10_000])
        applyUs = 100..<pick([2000, 20_000, 100_000])
        openUs = 1000..<pick([10_000, 100_000])
        openFailsPercent = pick([0, 5, 30])
        restartUs = 5000..<pick([20_000, 300_000, 1_000_000])
        faultGapUs = 10_000..<pick([100_000, 400_000, 1_000_000])
        clientGapUs = 1000..<pick([8000, 20_000, 60_000])
        crashWeight = pick([0, 1, 4])
        pauseWeight = pick([0, 1, 3])
        partitionWeight = pick([0, 1, 3])
        clockWeight = pick([0, 1])
        linkWeight = pick([0, 1, 3])
        handOverWeight = pick([0, 1, 3])
        reconfigureWeight = pick([0, 0, 1, 4])
        suspendWeight = pick([0, 0, 1])
        rebuildWeight = pick([0, 0, 1])
        revertWeight = pick([0, 3])
        gatewayRestartWeight = crashWeight
        purgePercent = pick([0, 0, 10, 60])
        replaysMax = pick([20, 1_000_000])
        snapshotUs = 1000..<pick([20_000, 400_000])
        snapshotFailsPercent = pick([0, 30])
        isThrottled = pick([0, 0, 1]) == 1
        batch = 1..<9
        lameFactor = pick([3, 20])
        lamePercent = pick([0, 0, 50])
        churnPercent = pick([0, 0, 0, 30, 80])
        leaderDiesPercent = pick([0, 0, 20, 60])
        leaderLivesUs = 500..<pick([20_000, 200_000])
        spitePercent = pick([0, 0, 5])
        diesStoringPercent = pick([0, 0, 2, 10])
        tailLostPercent = pick([0, 0, 30])
        hasLargeWrites = pick([0, 0, 0, 0, 1]) == 1
        downUs = 1000..<pick([30_000, 300_000, 1_500_000])
        if random.number(in: 0..<3) == 0 { beRestless() }
    }

    /// Leaders die one after the other while little of their logs is sent: so entries of several epochs, each on few
    /// nodes, contend.
    private mutating func beRestless() {
        isThrottled = true
        batch = 1..<2
        leaderDiesPercent = 60
        spitePercent = 30
        leaderLivesUs = 500..<120_000
        downUs = 1000..<200_000
        clientGapUs = 20_000..<200_000
        pauseWeight = 0
        suspendWeight = 0
        partitionWeight = 0
        clockWeight = 0
        handOverWeight = 0
        delayUs = 100..<50_000
        syncUs = 200..<4000
        persistUs = 100..<500
    }

    /// Some broken rules show only after a rare sequence of faults, so their runs have more of those faults.
    mutating func favour(_ rule: BrokenRule) {
        switch rule {
        case .snapshotWithoutFloor:
            rebuildWeight = 6
            purgePercent = 60
        case .snapshotAcrossSplit: rebuildWeight = 3

        case .witnessNotReminded:
            stopFaults()
            revertWeight = 6
            crashWeight = 3
            faultGapUs = 10_000..<400_000
            downUs = 1000..<4_000_000
            clientGapUs = 20_000..<200_000
        case .gatewayForgetsMaster:
            stopFaults()
            suspendWeight = 2
            partitionWeight = 2
            gatewayRestartWeight = 8
            faultGapUs = 10_000..<100_000
        default: break
        }
    }

    mutating func stopFaults() {
        calm()
        suspendWeight = 0
        rebuildWeight = 0
        revertWeight = 0
        gatewayRestartWeight = 0
        crashWeight = 0
        pauseWeight = 0
        partitionWeight = 0
        clockWeight = 0
        linkWeight = 0
        handOverWeight = 0
    }

    /// At the end: nothing fails any more.
    mutating func calm() {
        datagramLossPercent = 0
        datagramTwicePercent = 0
        openFailsPercent = 0
        leaderDiesPercent = 0
        spitePercent = 0
        churnPercent = 0
        diesStoringPercent = 0
        tailLostPercent = 0
        snapshotFailsPercent = 0
        // A master that purged on would outrun every snapshot.
        purgePercent = 0
        lameFactor = 1
        isThrottled = false
    }
}
