/// The moment to which data is restored.
package enum RestoreTarget: Equatable, Codable, Sendable {
    case latest
    /// All transactions up to and including this second.
    case time(Moment)
    case through(GTID), before(GTID)
}
