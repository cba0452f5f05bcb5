/// The operator's actions in a run, in addition to its faults.
package enum Scenario: String, CaseIterable, Sendable {
    /// The operator adds and removes nodes.
    case membership
    /// The operator forces the promotion of a node that is partitioned from the others.
    case forced
    /// One node has `failover.mode` manual, and the last master never returns.
    case manual

    /// Three seeds of five change the membership.
    package init(seed: UInt64) { self = seed % 5 == 3 ? .forced : seed % 5 == 4 ? .manual : .membership }
}
