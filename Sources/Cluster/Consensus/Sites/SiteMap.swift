package import ClusterModel

/// The sites of a cluster's nodes, and the one in which the master should be. No safety rule depends on it.
package struct SiteMap: Equatable, Sendable {
    private let sites: [NodeID: String]
    private let defaultSite: String
    /// The slaves that stay learners on purpose.
    package let nonVoters: Set<NodeID>
    package let preferredSite: String?

    /// - Parameter defaultSite: the site of the nodes that `sites` leaves out.
    package init(
        _ sites: [NodeID: String] = [:],
        defaultSite: String = "",
        nonVoters: Set<NodeID> = [],
        preferredSite: String? = nil
    ) {
        self.sites = sites
        self.defaultSite = defaultSite
        self.nonVoters = nonVoters
        self.preferredSite = preferredSite
    }

    package func site(of id: NodeID) -> String { sites[id] ?? defaultSite }

    package func isPreferred(_ id: NodeID) -> Bool { site(of: id) == preferredSite }

    /// Whether the node lets a voter of the preferred site campaign first. The leader that has just failed is not worth
    /// the wait.
    package func defersCampaign(of id: NodeID, in memberSet: MemberSet, lastLeader: NodeID?) -> Bool {
        preferredSite != nil && !isPreferred(id)
            && memberSet.dataVoters.contains { $0 != lastLeader && isPreferred($0) }
    }
}
