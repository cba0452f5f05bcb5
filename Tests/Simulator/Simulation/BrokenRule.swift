/// A rule of the failover that a run breaks on purpose, to see that it would be noticed.
package enum BrokenRule: String, CaseIterable, Sendable {
    /// A follower acknowledges what it has only written.
    case ackBeforeFsync = "ack-before-fsync"
    /// A voter does not look at the candidate's log.
    case voteWithoutLogCheck = "vote-without-log-check"
    /// A follower's database applies all that its journal holds.
    case applyAboveWatermark = "apply-above-watermark"
    /// A crash forgets epoch and vote.
    case voteNotPersisted = "vote-not-persisted"
    /// A leader counts copies of entries of earlier epochs.
    case commitOldEpochByCount = "commit-old-epoch-by-count"
    /// A winner serves at once.
    case serveBeforeMarker = "serve-before-marker"
    /// A leader answers reads without having heard from anybody since they came.
    case readWithoutRound = "read-without-round"
    /// A change of configuration waits for nothing, and may change any number of voters.
    case reconfigureAtOnce = "reconfigure-at-once"
    /// A witness votes for any data node.
    case witnessTrustsAll = "witness-trusts-all"
    /// A leader leaves a node out before the witness has recorded it.
    case shrinkBeforeRecorded = "shrink-before-recorded"
    /// The first master lets nodes in before it stands in its own list, each under the id after the highest that is
    /// there.
    case linksBeforeFounding = "links-before-founding"
    /// A crash may bring back the list of members before the last one.
    case listNotSynced = "list-not-synced"
    /// A node whose disk lost a part of its log votes by what is left.
    case lossForgotten = "loss-forgotten"
    /// On a link everything waits behind the log that was sent before.
    case heartbeatsBehindData = "heartbeats-behind-data"
    /// A forced master gives way to any working master.
    case forcedSideAlwaysYields = "forced-side-always-yields"
    /// A forced master claims to have clients' writes even if it has none.
    case forcedSideAlwaysWrote = "forced-side-always-wrote"
    /// A master does not know that it has served throughout.
    case tenureForgotten = "tenure-forgotten"
    /// A node gives up acknowledged writes without reporting it.
    case cutOffNotReported = "cut-off-not-reported"
    /// A node with `failover.mode` manual never campaigns.
    case logNotRelayed = "log-not-relayed"

    /// A master gives every learner a vote.
    case nonVoterPromoted = "non-voter-promoted"
    /// A master stays outside the preferred site.
    case preferenceIgnored = "preference-ignored"
    /// The member list has no `replication.acks`, so each node judges by its own.
    case acksJudgedAlone = "acks-judged-alone"
    /// A new master takes its own copy of the cluster's configuration for the latest.
    case configurationNotRead = "configuration-not-read"
    /// A member stores the configuration of a former master.
    case formerMasterConfigures = "former-master-configures"
    /// A rebuild accepts a snapshot of any age.
    case snapshotWithoutFloor = "snapshot-without-floor"
    /// A slave purges its journal without flushing its database.
    case purgeWithoutFlush = "purge-without-flush"
    /// After a crash of the machine, a slave resumes behind its binlog instead of its tables.
    case binlogTrusted = "binlog-trusted"
    /// A former master's database starts at once, with all of its last writes.
    case inDoubtWritesKept = "in-doubt-writes-kept"
    /// A slave continues its journal behind a snapshot, whatever the journal has at that position.
    case journalNotCompared = "journal-not-compared"
    /// A snapshot comes from the other side of a forced promotion.
    case snapshotAcrossSplit = "snapshot-across-split"
    /// A slave applies a new master's entries up to the commit position of the former one.
    case commitLimitOutlastsLink = "commit-limit-outlasts-link"
    /// A master does not repeat the in-sync set on a witness's new link.
    case witnessNotReminded = "witness-not-reminded"
    /// A master answers a gateway's reads for as long as it has not stepped down.
    case readWithoutLease = "read-without-lease"
    /// A new master runs all statements while former holders reclaim their locks.
    case waitersRunInGrace = "waiters-run-in-grace"
    /// A master accepts a claim after its grace period.
    case lateClaimAccepted = "late-claim-accepted"
    /// A master accepts a claim on the locks of any earlier master.
    case claimSkipsMaster = "claim-skips-master"
    /// A master accepts a claim from before the former master's restart.
    case claimOutlivesRestart = "claim-outlives-restart"
    /// A gateway's restart forgets the latest master.
    case gatewayForgetsMaster = "gateway-forgets-master"

    var concernsConfiguration: Bool { [.configurationNotRead, .formerMasterConfigures].contains(self) }

    /// The scenario in which the rule matters.
    var scenario: Scenario {
        if [.nonVoterPromoted, .preferenceIgnored, .acksJudgedAlone].contains(self) { return .sites }
        if self == .logNotRelayed { return .manual }
        if self == .readWithoutLease { return .gatewayReads }
        return [
            .forcedSideAlwaysYields, .forcedSideAlwaysWrote, .tenureForgotten, .cutOffNotReported, .journalNotCompared,
            .snapshotAcrossSplit, .commitLimitOutlastsLink,
        ].contains(self)
            ? .forced : .membership
    }
}
