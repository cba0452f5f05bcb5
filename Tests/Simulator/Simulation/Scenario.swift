/// The operator's actions in a run, in addition to its faults.
package enum Scenario: String, CaseIterable, Sendable {
    /// The operator adds and removes nodes.
    case membership
    /// The operator forces the promotion of a node that is partitioned from the others.
    case forced
    /// One node has `failover.mode` manual, and the last master never returns.
    case manual
    /// The nodes are in two sites, some have no vote, and the operator moves the votes and the preference.
    case sites
    /// Clients read through a gateway, whose machine is suspended together with a node. No seed has this by default.
    case gatewayReads = "gateway-reads"

    /// Two seeds of five change the membership.
    package init(seed: UInt64) { self = [.membership, .membership, .sites, .forced, .manual][Int(seed % 5)] }
}
