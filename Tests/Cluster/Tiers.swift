import Testing

// A suite declares its tier by the type that it extends. Tests run one after another, because each has its own servers.

/// The suites that CI runs. `scripts/test.sh` runs by default those of their tests that `scripts/test/smoke.txt` lists.
@Suite(.serialized) enum ClusterTier {}

/// The suites that `scripts/test.sh long` runs. They try rare faults and limits, which takes longer.
@Suite(.serialized) enum LongTier {}
