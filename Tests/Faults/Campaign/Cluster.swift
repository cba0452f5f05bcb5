import CampaignCore
import ClusterHarness
import ClusterModel
import Glibc

/// Three nodes, and what they stand on.
final class Cluster {
    /// With these `health` begins where nothing is wrong.
    static let wellWords = "All is well"

    let nodes: [NodeProcess]
    let gateways: Gateways
    let network: Network
    /// Under the last node; nil where none could be mounted.
    let smallDisk: SmallDisk?
    let whyNoSmallDisk: String?
    /// Of the second node; nil where it can't be set.
    let clock: WallClock?
    let whyNoClock: String?
    let ddbnode: String
    let work: String
    let commandLog: String
    /// Nil where nodes don't fail over.
    let electionTimeoutMs: Int?
    /// The ID of the backup history with which the cluster began.
    private(set) var firstHistory: String?
    private var emptyDatabase: EmptyDatabase?

    init(in work: String, ddbnode: String, electionTimeoutMs: Int?, wantsNamespaces: Bool) throws(Failure) {
        self.ddbnode = ddbnode
        self.work = work
        self.electionTimeoutMs = electionTimeoutMs
        commandLog = work + "/commands.log"
        let network = try Network(nodes: 3 + Gateways.count, wantsNamespaces: wantsNamespaces, log: commandLog)
        self.network = network
        var clock: WallClock?
        do throws(Failure) {
            clock = try WallClock(in: work)
            whyNoClock = nil
        } catch {
            whyNoClock = error.explanation
        }
        self.clock = clock
        do throws(Failure) {
            nodes = try (1...3).map { number throws(Failure) in
                let command = network.command(of: number) + (number == 2 ? clock?.command ?? [] : [])
                return try NodeProcess(
                    number,
                    at: network.address(of: number),
                    in: work,
                    ddbnode: ddbnode,
                    through: command
                )
            }
            gateways = try Gateways(after: 3, network, in: work, ddbnode: ddbnode)
        } catch {
            network.remove()
            throw error
        }
        do throws(Failure) {
            smallDisk = try SmallDisk(at: nodes[2].data)
            whyNoSmallDisk = nil
        } catch {
            smallDisk = nil
            whyNoSmallDisk = error.explanation
        }
    }

    /// Faults that this machine does not allow.
    struct Lack {
        let kinds: [Fault.Kind]
        let why: String
    }

    var whyNot: [Lack] {
        let lacks: [([Fault.Kind], String?)] = [
            ([.partition, .partitionOut, .partitionIn, .cutLinks, .partitionGateway], network.whyWhole),
            ([.slowLink], network.whyFast), ([.fullDisk], whyNoSmallDisk),
            ([.clockJump], whyNoClock),
        ]
        return lacks.compactMap { kinds, why in why.map { Lack(kinds: kinds, why: $0) } }
    }

    /// The one that has what the fault needs; nil: any.
    func onlyNode(for kind: Fault.Kind) -> NodeProcess? {
        switch kind {
        case .fullDisk: nodes[2]
        case .clockJump: nodes[1]
        case .killNode, .killDatabase, .killBoth, .killMajority, .pause, .hangDatabase, .freeze, .partition,
            .partitionOut, .partitionIn, .cutLinks, .slowLink, .damage, .restartAll, .bulkChange, .blockedDDL,
            .slowSlaves, .founding, .killGateway, .pauseGateway, .partitionGateway:
            nil
        }
    }

    // MARK: Beginning and end

    /// Whether this program's nodes choose a new master by themselves: it knows the settings for that.
    static func failsOver(_ ddbnode: String, in work: String) throws(Failure) -> Bool {
        let file = work + "/failover.json"
        try Files.write(#"{"role": "master", "failover": {"electionTimeoutMs": 1000}}"#, to: file)
        return try Processes.run([ddbnode, "check-config", file], log: work + "/commands.log") == 0
    }

    /// `failover.databaseTimeoutMs` of all nodes.
    static let databaseTimeoutMs = 2000

    /// The nodes are small and quick to notice faults. Idle connections close soon, so that leaked ones stand out.
    static func settings(electionTimeoutMs: Int?) -> [String: String] {
        var settings = [
            "cluster": #"{"name": "campaign", "secret": "the nodes of a campaign"}"#, "pool": #"{"idleMs": 5000}"#,
            "database":
                #"{"options": {"innodb_buffer_pool_size": "64M", "innodb_log_file_size": "32M", "innodb_lock_wait_timeout": "5"}}"#,
            "replication":
                #"{"ackTimeoutMs": 3000, "heartbeatMs": 300, "peerTimeoutMs": 3000, "journalSegmentBytes": 8388608, "binlogBytesMax": 268435456, "#
                + #""binlogKeepMs": 10000}"#,
        ]
        settings["failover"] = electionTimeoutMs.map {
            #"{"electionTimeoutMs": \#($0), "databaseTimeoutMs": \#(databaseTimeoutMs)}"#
        }
        return settings
    }

    /// Starts all, and makes the tables on them.
    func start() throws(Failure) {
        var settings = Self.settings(electionTimeoutMs: electionTimeoutMs)
        settings["backup"] = Restores(cluster: self).settings
        try nodes.launchCluster(settings)
        try makeTables()
        try gateways.start(joining: nodes[0])
        let problem = try wait(milliseconds: 90_000) {
            nodes[0].statusField("backup.first_restorable") ?? "-" == "-" ? "no base backup" : nil
        }
        if let problem { throw Failure("the cluster did not start: \(problem)") }
        firstHistory = nodes[0].statusField("backup.history")
    }

    private func makeTables() throws(Failure) {
        do throws(NoReply) {
            try Tables.create(on: try Client(nodes[0].address, secondsMax: 30))
        } catch {
            throw Failure("the tables could not be made: \(error.explanation)")
        }
        if let trouble = try wait(milliseconds: 30_000, until: { trouble }) {
            throw Failure("the cluster did not start: \(trouble)")
        }
    }

    /// Ends all processes and takes away what they stood on; the folder stays.
    func remove(keeping: Bool) {
        for node in gateways.processes + nodes.reversed() { node.remove() }
        smallDisk?.remove(keeping: keeping, log: commandLog)
        clock?.remove()
        network.remove()
    }

    /// For a brand-new node.
    func copyEmptyDatabase(to node: NodeProcess) throws(Failure) {
        if emptyDatabase == nil { emptyDatabase = try EmptyDatabase(in: work, ddbnode: ddbnode) }
        try emptyDatabase?.copy(to: node, log: commandLog)
    }

    // MARK: How it is

    /// The master of the highest epoch.
    var master: NodeProcess? {
        let masters = nodes.compactMap { node in node.standing.flatMap { $0.isMaster ? (node, $0.epoch) : nil } }
        return masters.max { $0.1 < $1.1 }?.0
    }

    /// What keeps it from being whole: every node runs, names the same master, and has applied all that this one had
    /// just now. Nil: nothing.
    var trouble: String? {
        if let end = nodes.lazy.compactMap(\.end).first { return end }
        guard let master else { return "no node is master" }
        for node in nodes {
            guard let standing = node.standing else { return "node \(node.number) does not answer" }
            guard standing.master == "\(master.address)", standing.isMaster == (node === master) else {
                return
                    """
                    node \(node.number) says it is \(standing.isMaster ? "master" : "no master") and the master is at \
                    \(standing.master), not \(master.address)
                    """
            }
        }
        guard let position = master.ask("SELECT @@gtid_binlog_pos")?.rows.first?.first ?? nil else {
            return "the master answers no query"
        }
        for node in nodes where node.ask(".wait \(position) 1000", secondsMax: 4) == nil {
            return "node \(node.number) has not applied \(position)"
        }
        return nodes.first { $0.ask("SELECT 1") == nil }.map { "node \($0.number) does not serve" }
    }

    /// Whose `health` tells of trouble; nil: nobody's.
    var unwell: String? {
        for node in nodes {
            guard let health = node.health else { return "node \(node.number) does not tell its health" }
            guard health.hasPrefix(Self.wellWords) else { return "node \(node.number) says: \(health)" }
        }
        return nil
    }

    /// What `.outcome` tells, by the writes' values.
    func outcomes(of writes: [Write], toldBy node: NodeProcess) throws(NoReply) -> [Int: String] {
        let client = try Client(node.address)
        return Dictionary(
            uniqueKeysWithValues: try writes.map { write throws(NoReply) in
                let reply = try client.run(".outcome \(Load.id(of: write.value))")
                return (write.value, reply.error.map { "\($0.code) \($0.message)" } ?? reply.fields["outcome"] ?? "-")
            }
        )
    }

    /// What a node holds.
    func contents(of node: NodeProcess) throws(NoReply) -> NodeContents {
        let client = try Client(node.address, secondsMax: 60)
        try client.ok(".consistency local")
        return try Tables.contents(on: client, node: node.number)
    }

    /// What `ddbnode verify` has against the nodes; nil: nothing.
    func verify() throws(Failure) -> Violation? {
        let log = work + "/verify.log"
        let code = try Processes.run(
            [ddbnode, "verify", "\(nodes[1].address)", "campaign", "--tls"],
            log: log,
            within: 120_000
        )
        guard code != 0 else { return nil }
        return Violation(.notVerified, nil, "ddbnode verify ended with \(code):\n\(Files.text(log) ?? "")")
    }
}
