/// What is done to the cluster in a round.
package struct Fault: Equatable, Hashable, Sendable, CustomStringConvertible {
    package enum Kind: String, Sendable, CaseIterable {
        /// kill -9 of ddbnode; its database dies with it, by the kernel's hand.
        case killNode = "kill-node"
        /// kill -9 of mariadbd; the node starts it again.
        case killDatabase = "kill-database"
        /// kill -9 of mariadbd, then of ddbnode.
        case killBoth = "kill-both"
        /// kill -9 of the master and of a slave at once, so that the last node must not take a write.
        case killMajority = "kill-majority"
        /// SIGSTOP of ddbnode, for longer than an election timeout.
        case pause
        /// SIGSTOP of mariadbd: its node is well, and its database answers nothing.
        case hangDatabase = "hang-database"
        /// SIGSTOP of both for long, within a transaction that a slave forwarded.
        case freeze
        /// Nothing gets through between the node and the others; clients reach it still.
        case partition
        /// Nothing gets from the node to the others, but to the node.
        case partitionOut = "partition-out"
        /// Nothing gets from the others to the node, but from it.
        case partitionIn = "partition-in"
        /// All connections between the master and a slave, or both, are reset, again and again.
        case cutLinks = "cut-links"
        /// What the master sends to others is slow, while rows of some MB are written.
        case slowLink = "slow-link"
        /// The disk under one node is full.
        case fullDisk = "full-disk"
        /// A file that a node keeps is damaged while the node is down.
        case damage
        /// The wall clock of one node jumps by a day, and back.
        case clockJump = "clock-jump"
        /// kill -9 of a node right after an UPDATE of many rows in a table without a key.
        case bulkChange = "bulk-change"
        /// kill -9 of the master while idle readers on both slaves block an ALTER TABLE.
        case blockedDDL = "blocked-ddl"
        /// kill -9 of the master after both slaves' databases have run for only a fraction of the time.
        case slowSlaves = "slow-slaves"
        /// kill -9 of all.
        case restartAll = "restart-all"
        /// New clusters begin beside this one, whose slaves come before their master and come again.
        case founding
        /// kill -9 of a gateway.
        case killGateway = "kill-gateway"
        /// SIGSTOP of a gateway, sometimes until the master has forgotten it.
        case pauseGateway = "pause-gateway"
        /// A gateway is cut off from all nodes or from the master, in one direction or both.
        case partitionGateway = "partition-gateway"
    }

    package enum Target: String, Sendable {
        /// Where only one node can have the fault, it is made master first.
        case master
        /// One of the slaves.
        case slave
        case all
        /// None of this cluster.
        case beside
        /// One of the gateways.
        case gateway
    }

    package let kind: Kind
    package let target: Target
    /// Chooses whatever the kind leaves open: which of the slaves, which file, how large.
    package let variant: Int
    /// How long it lasts.
    package let holdMs: Int
    /// It lasts longer where need be, until another master took a write; only where nodes fail over.
    package let lastsUntilFailover: Bool
    /// How long nothing is done before it.
    package let quietMs: Int

    /// As the command line names it.
    package var name: String { "\(kind.rawValue)/\(target.rawValue)" }
    package var description: String {
        "\(name)\(details) for \(holdMs) ms\(lastsUntilFailover ? " and until failover" : "")"
    }

    private var details: String {
        switch kind {
        case .damage: " (\(Damage(variant)))"
        case .slowLink: " (\(SlowLink(variant)))"
        case .clockJump: jumpsForward ? " (forward)" : " (back)"
        case .killNode, .killDatabase, .killBoth, .killMajority, .pause, .hangDatabase, .freeze, .partition,
            .partitionOut, .partitionIn, .cutLinks, .fullDisk, .restartAll, .founding, .bulkChange, .blockedDDL,
            .slowSlaves, .killGateway, .pauseGateway, .partitionGateway:
            ""
        }
    }

    /// Which way a clock jumps first.
    package var jumpsForward: Bool { variant / 2 % 2 == 0 }

    // MARK: What it means for the master

    /// How a master is lost, and so how soon another can be there.
    package enum MasterLoss: String, Sendable, CaseIterable {
        /// Its connections end with it.
        case kill
        /// Only its silence tells.
        case silence = "pause or partition"
        /// It is there, and its database or disk is of no use.
        case unfitness = "hung database or full disk"
        /// It is killed while its slaves have a backlog.
        case backlog = "kill with a backlog"
    }

    package var masterLoss: MasterLoss? {
        guard target == .master else { return nil }
        return switch kind {
        case .killNode, .killDatabase, .killBoth: .kill
        case .pause, .freeze, .partition, .partitionOut, .partitionIn: .silence
        case .hangDatabase, .fullDisk: .unfitness
        case .bulkChange, .blockedDDL, .slowSlaves: .backlog
        case .killMajority, .cutLinks, .slowLink, .damage, .clockJump, .restartAll, .founding, .killGateway,
            .pauseGateway, .partitionGateway:
            nil
        }
    }

    /// Whether the cluster can do without the node while it lasts, so that another must become master.
    var canOutlastFailover: Bool {
        guard target == .master else { return false }
        return switch kind {
        case .killNode, .killBoth, .pause, .freeze, .partition, .hangDatabase, .fullDisk, .bulkChange, .blockedDDL,
            .slowSlaves:
            true
        case .killDatabase, .killMajority, .partitionOut, .partitionIn, .cutLinks, .slowLink, .damage, .clockJump,
            .restartAll, .founding:
            false
        case .killGateway, .pauseGateway, .partitionGateway: false
        }
    }

    /// How long it may be until another master took a write.
    package func failoverMsMax(databaseTimeoutMs: Int) -> Int {
        masterLoss == .unfitness ? databaseTimeoutMs + 13_000 : 30_000
    }

    /// After so long the master must not say that all is well; nil: it may, all the while.
    package var noticedWithinMs: Int? {
        switch kind {
        case .killNode, .killBoth, .damage, .bulkChange, .blockedDDL, .slowSlaves: 2_000
        case .pause, .freeze, .partition, .fullDisk: 8_000
        // A master that hung is started again as a slave, and is well.
        case .hangDatabase: target == .slave ? 8_000 : nil
        case .killDatabase, .killMajority, .partitionOut, .partitionIn, .cutLinks, .slowLink, .clockJump, .restartAll,
            .founding:
            nil
        case .killGateway, .pauseGateway, .partitionGateway: nil
        }
    }
}
