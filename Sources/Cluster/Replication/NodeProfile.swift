package import ClusterModel

/// The version of the protocol between nodes.
///
/// A node states the range that it speaks in its hello, and a link uses the newest version that both ends have. A
/// format that all members must read may be used only once every member speaks the version that introduced it.
package struct ProtocolVersion: Comparable, Hashable, Sendable {
    package let number: UInt8

    package init(_ number: UInt8) { self.number = number }

    /// Release 0.4.0 has introduced this version, in which a server announces its features.
    package static let oldestSupported: ProtocolVersion = ProtocolVersion(4)
    package static let newestSupported: ProtocolVersion = ProtocolVersion(4)

    package static func < (a: ProtocolVersion, b: ProtocolVersion) -> Bool { a.number < b.number }
}

extension Frame.Hello {
    private static let nonceRandomBytes = 32

    /// Appends the supported versions to the random bytes. The proof covers all of it.
    package static func nonce(_ random: [UInt8]) -> [UInt8] {
        random + [ProtocolVersion.newestSupported.number, ProtocolVersion.oldestSupported.number]
    }

    package var supportedVersions: (oldest: ProtocolVersion, newest: ProtocolVersion) {
        guard nonce.count >= Self.nonceRandomBytes + 2 else { return (ProtocolVersion(1), ProtocolVersion(1)) }
        return (ProtocolVersion(nonce[Self.nonceRandomBytes + 1]), ProtocolVersion(nonce[Self.nonceRandomBytes]))
    }
}

/// A node's description of itself. Both ends of a link send theirs before the slave is admitted, and again whenever it
/// changes.
///
/// The wire format is rows of name and value. A reader ignores names that it does not know, so a later release can add
/// some.
package struct NodeProfile: Equatable, Sendable {
    private static let sharedSettingPrefix = "layout."
    private static let slaveSeriesPrefix: String = "series."
    private static let problemCharactersMax = 4000

    /// The newest version that the sender speaks.
    package var version: ProtocolVersion = .newestSupported
    /// The newest version that every member is known to speak. Only a master sets it.
    package var clusterVersion: ProtocolVersion?
    /// The server settings that must be equal on all nodes, by name. It is empty until the sender's database has been
    /// up.
    package var sharedSettings: [String: String] = [:]
    /// Problem descriptions for `health`, or nil if there are none. A slave reports its own problems, a master those of
    /// the whole cluster.
    package var healthProblem: String?
    /// Whether no client has read from this slave lately, so that it may receive the log in batches.
    package var hasNoReaders = false
    /// Whether only an operator may make this slave master.
    package var hasManualFailover: Bool = false
    /// A slave's place in the master's `RebuildTurns`, and the master's decision.
    package var rebuildRequest: RebuildTurns.Request?, rebuildTurn: RebuildTurns.Turn?
    /// From a master, its record of verifications. From a slave, the first of the differences that it knows of.
    package var verification: String?
    /// A slave's cursor in its record of changed definitions. Release 0.4.0 keeps no such record.
    package var definitionCursor: String?
    /// A slave's `NodeDirectory.State.stoppedAfter`.
    package var stoppedAfter: Position?
    /// The number of snapshots that a slave has taken since it started.
    package var snapshotCount: Int?
    /// The fingerprint of the sender's copy of the cluster's configuration.
    package var configurationFingerprint: String?
    /// Whether a slave has received its last transaction over a link. After a snapshot, this is false.
    package var hasJournalFiles: Bool = false
    /// Whether a slave tells a new master when its sessions have claimed their locks. Release 0.4.0 does not.
    package var announcesClaims: Bool = false
    /// Whether a pause for routine work explains a slave's lag.
    package var hasPlannedLag: Bool = false
    /// A master's present term. Release 0.4.0 sends none.
    package var term: MasterTerm?
    /// Whether a slave asks to be a voter.
    package var wantsVote: Bool = true
    /// Whether a slave's own settings say that the master should be in its site.
    package var isInPreferredSite: Bool = false

    /// The series of the sender's MariaDB.
    package var series: ServerSeries?
    /// From a master, the series of its slaves.
    package var slaveSeries: [NodeID: ServerSeries] = [:]

    package init(layout: [String: String] = [:], problem: String? = nil, clusterVersion: ProtocolVersion? = nil) {
        self.sharedSettings = layout
        self.clusterVersion = clusterVersion
        self.healthProblem = problem.map { String($0.prefix(Self.problemCharactersMax)) }
    }

    init(rows: [[String?]]) {
        for row in rows.filter({ $0.count == 2 }).namedValues {
            let name: String = row.name
            guard let value = row.value else { continue }
            switch name {
            case "protocol": version = UInt8(value).map(ProtocolVersion.init) ?? .oldestSupported
            case "protocol.cluster": clusterVersion = UInt8(value).map(ProtocolVersion.init)
            case "problem": healthProblem = value
            case "readers": hasNoReaders = value == "none"
            case "failover": hasManualFailover = value == "manual"
            case "rebuild": rebuildRequest = RebuildTurns.Request(rawValue: value)
            case "rebuild.turn": rebuildTurn = NodeID(value).map { .node($0) } ?? .nobody
            case "verification": verification = value
            case "definitions": definitionCursor = value
            case "stopped": stoppedAfter = value == "-" ? .start : Position(list: value)
            case "snapshots": snapshotCount = Int(value)
            case "configuration": configurationFingerprint = value
            case "journal": hasJournalFiles = value == "yes"
            case "claims": announcesClaims = value == "yes"
            case "term": term = UInt64(value).map(MasterTerm.init(rawValue:))
            case "lag": hasPlannedLag = value == "planned"
            case "votes": wantsVote = value != "no"
            case "site": isInPreferredSite = value == "preferred"
            case "series": series = ServerSeries(version: value)
            case _ where name.hasPrefix(Self.slaveSeriesPrefix):
                if let id = NodeID(String(name.dropFirst(Self.slaveSeriesPrefix.count))) {
                    slaveSeries[id] = ServerSeries(version: value)
                }
            default:
                if name.hasPrefix(Self.sharedSettingPrefix) {
                    sharedSettings[String(name.dropFirst(Self.sharedSettingPrefix.count))] = value
                }
            }
        }
    }

    var wireRows: [[String?]] {
        let turn: String? = rebuildTurn.map { if case .node(let id) = $0 { "\(id)" } else { "-" } }
        let fixed: [[String?]] = [
            ["protocol", "\(version.number)"], ["protocol.cluster", clusterVersion.map { "\($0.number)" }],
            ["problem", healthProblem], ["readers", hasNoReaders ? "none" : nil],
            ["rebuild", rebuildRequest?.rawValue], ["rebuild.turn", turn], ["verification", verification],
            ["snapshots", snapshotCount.map { "\($0)" }], ["failover", hasManualFailover ? "manual" : nil],
            ["configuration", configurationFingerprint], ["votes", wantsVote ? nil : "no"],
            ["site", isInPreferredSite ? "preferred" : nil], ["journal", hasJournalFiles ? "yes" : nil],
            ["series", series?.description], ["definitions", definitionCursor], ["stopped", stoppedAfter?.description],
            ["claims", announcesClaims ? "yes" : nil], ["lag", hasPlannedLag ? "planned" : nil],
            ["term", term.map { "\($0.rawValue)" }],
        ]
        return fixed.filter { !$0.contains(nil) }
            + sharedSettings.sorted { $0.key < $1.key }.map { [Self.sharedSettingPrefix + $0.key, $0.value] }
            + slaveSeries.sorted { $0.key < $1.key }.map { ["\(Self.slaveSeriesPrefix)\($0.key)", "\($0.value)"] }
    }

    /// Returns the reason that a master with this profile must refuse the slave, or nil if the `sharedSettings` known
    /// to both agree.
    func refusal(of slave: NodeProfile) -> LinkRefusal? {
        let differences = sharedSettings.sorted { $0.key < $1.key }.compactMap { name, value in
            slave.sharedSettings[name].flatMap {
                $0 == value ? nil : "\(name) is \($0.prefix(200)) on the slave and \(value.prefix(200)) on the master"
            }
        }
        guard !differences.isEmpty else { return nil }
        let advice =
            """
            give the slave's server the master's settings, and empty its data directory if its files were created with \
            others
            """
        return LinkRefusal(.incompatible, "\(differences.joined(separator: ", ")); \(advice)")
    }
}

extension LinkRefusal {
    /// The refusal for a release before 0.4.0. It uses a reason code that every release knows, so both nodes log the
    /// message.
    package static let earlyRelease: LinkRefusal = LinkRefusal(
        .badFrame,
        "the releases of these two nodes cannot run in one cluster: " + DDBVersion.upgradeAdvice
    )
}
