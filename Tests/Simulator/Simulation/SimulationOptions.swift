/// What a run is to be.
package struct SimulationOptions: Sendable {
    package var seed: UInt64
    /// How many events with faults; after them the cluster has to come to rest.
    package var steps: Int
    package var broken: BrokenRule?
    package var scenario: Scenario

    package init(seed: UInt64, steps: Int, broken: BrokenRule? = nil, scenario: Scenario = .membership) {
        self.scenario = broken?.scenario ?? scenario
        self.seed = seed
        self.steps = steps
        self.broken = broken
    }
}

/// What became of a run.
package struct SimulationOutcome: Sendable {
    /// The first check that failed, in words.
    package var violation: String?
    package var events = 0
    package var elections = 0
    package var acknowledged = 0
    package var reads = 0
    package var crashes = 0
    package var configurations = 0
    /// How often a disk lost what it had confirmed.
    package var losses = 0
    /// How often a forced master gave way, a master gave way to a forced one, and a node was elected only to hand its
    /// log over.
    package var forcedSideLosses: Int = 0, forcedSideWins: Int = 0, relays: Int = 0

    package var siteHandovers: Int = 0, demotions: Int = 0, acksChanges: Int = 0
    package var configurationChanges: Int = 0
    package var purges: Int = 0
    package var snapshots: Int = 0
    package var interruptedSnapshots: Int = 0
    /// The number of runs that ended in the documented wait for a voter that needs a snapshot.
    package var stallsAtGap: Int = 0
    package var reclaims: Int = 0
    package var suspensions: Int = 0
    package var reversions: Int = 0
    /// The number of masters that a gateway has followed.
    package var gatewayMasters: Int = 0

    package init() {}
}

extension SimulationOutcome {
    /// The counts in words, which show what the runs have exercised.
    package var summary: String {
        """
        \(events) events, \(elections) elections, \(acknowledged) writes and \(reads) reads answered, \(crashes) \
        crashes, \(losses) losses on disk, \(configurations) lists of members, \(forcedSideWins) splits won and \
        \(forcedSideLosses) lost by the forced side, \(relays) logs handed over, \(siteHandovers) handovers to the \
        preferred site, \(demotions) votes taken, \(acksChanges) changes of acks, \(purges) purges, \(snapshots) \
        snapshots installed and \(interruptedSnapshots) interrupted, \(suspensions) suspensions, \(reversions) \
        reverted witnesses, \(gatewayMasters) masters of a gateway, \(stallsAtGap) stalls at a gap, \(reclaims) locks \
        reclaimed
        """
    }

    package mutating func add(_ other: SimulationOutcome) {
        events += other.events
        elections += other.elections
        acknowledged += other.acknowledged
        reads += other.reads
        crashes += other.crashes
        configurations += other.configurations
        losses += other.losses
        forcedSideLosses += other.forcedSideLosses
        forcedSideWins += other.forcedSideWins
        relays += other.relays
        siteHandovers += other.siteHandovers
        configurationChanges += other.configurationChanges
        demotions += other.demotions
        acksChanges += other.acksChanges
        purges += other.purges
        snapshots += other.snapshots
        interruptedSnapshots += other.interruptedSnapshots
        stallsAtGap += other.stallsAtGap
        reclaims += other.reclaims
        suspensions += other.suspensions
        reversions += other.reversions
        gatewayMasters += other.gatewayMasters
    }
}

extension SimulationOptions {
    /// One seed of three has a gateway, unless a promotion is forced.
    var hasGateway: Bool {
        if scenario == .gatewayReads { return true }
        guard broken == nil else { return broken == .gatewayForgetsMaster }
        return scenario != .forced && seed % 3 == 0
    }

    /// In two seeds of seven, an operator keeps changing the cluster's configuration.
    var changesConfiguration: Bool { broken?.concernsConfiguration ?? (seed % 7 < 2) }
}
