package import JSONCoding

/// The consequences of losing all nodes of one site now.
package struct SiteLoss: Equatable, Sendable {
    package let site: String
    package let writesContinue: Bool
    package let mayLoseWrites: Bool
    private let leavesData: Bool

    /// - Parameter copies: the number of nodes that store a commit before it is acknowledged.
    fileprivate init(of site: String, in cluster: ClusterOverview, copies: Int) {
        let rest: [ClusterOverview.Member] = cluster.members.filter { $0.site != site && $0.isWorking }
        let hasWitness: Bool = cluster.members.contains(where: \.isWitness)
        let hasMajority: Bool = 2 * rest.count(where: \.votes) > cluster.members.count(where: \.votes)
        let canCommit: Bool = rest.count { $0.votes && !$0.isWitness } >= (hasWitness && hasMajority ? 1 : copies)
        let losesMaster: Bool = cluster.master?.site == site
        self.site = site
        leavesData = rest.contains { !$0.isWitness }
        writesContinue = canCommit && (cluster.hasAutomaticFailover ? hasMajority : !losesMaster)
        mayLoseWrites =
            !leavesData
            || losesMaster && cluster.members.count { $0.site == site && $0.votes && !$0.isWitness } >= copies
    }

    package var sentence: String {
        guard leavesData else { return "If site \(site) is lost, no current copy of the data remains." }
        let loss: String =
            mayLoseWrites ? "The last acknowledged writes may be lost." : "No acknowledged write is lost."
        return
            """
            If site \(site) is lost, \(writesContinue ? "writes go on" : "writes stop until an operator acts"). \(loss)
            """
    }

    package var json: JSON {
        .object([
            ("name", .text(site)), ("writes_continue", .boolean(writesContinue)),
            ("may_lose_writes", .boolean(mayLoseWrites)), ("if_lost", .text(sentence)),
        ])
    }
}

extension ClusterOverview {
    package var siteNames: [String] { Set(members.map(\.site)).subtracting([""]).sorted() }

    /// It is empty for a cluster in one site, or without a master.
    package var siteLosses: [SiteLoss] {
        guard siteNames.count > 1, let requiredCopies else { return [] }
        return siteNames.map { SiteLoss(of: $0, in: self, copies: requiredCopies) }
    }

    /// Names the way out if the cluster has no master because a whole site is unreachable.
    package var lostSiteNote: String? {
        let lost: [String] = siteNames.filter { site in members.allSatisfy { $0.site != site || $0.state == nil } }
        guard isMajorityLost, !lost.isEmpty else { return nil }
        return
            """
            No node of site \(lost.joined(separator: " or ")) answers. Only if that is lost and fenced, run ddbnode \
            promote --force --site-lost.
            """
    }

    /// Says why the master is not in the preferred site. It is nil if the master is there.
    package var preferenceNote: String? {
        guard let preferredSite, let master, master.site != preferredSite else { return nil }
        guard members.contains(where: { $0.site == preferredSite && $0.votes && !$0.isWitness }) else {
            return
                """
                The preferred site \(preferredSite) has no voting node with data, so the master stays in site \
                \(master.site).
                """
        }
        return "The master is outside the preferred site \(preferredSite), "
            + (isFailoverPaused
                ? "and stays there while failover is paused." : "and hands over once a node there has stayed healthy.")
    }
}
