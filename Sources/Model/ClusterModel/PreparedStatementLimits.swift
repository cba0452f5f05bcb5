/// A node's connections keep statements prepared that their clients have closed, so its database must allow more than a
/// plain server.
package enum PreparedStatementLimits {
    package static let cachedPerConnection: Int = 64
    private static let serverDefault: Int = 16_382

    /// Returns the value of `max_prepared_stmt_count` for a pool of this size.
    package static func serverMax(connectionsMax: Int) -> Int { serverDefault + cachedPerConnection * connectionsMax }
}
