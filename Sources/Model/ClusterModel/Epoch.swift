/// A counter that increases by one with each change of master. A log entry of a higher epoch supersedes any entry of a
/// lower one.
package struct Epoch: RawRepresentable, Hashable, Codable, Sendable, Comparable, CustomStringConvertible {
    package let rawValue: UInt64

    package init(rawValue: UInt64) { self.rawValue = rawValue }

    /// The epoch of a cluster whose first master never changed.
    package static let first = Epoch(rawValue: 1)

    package var description: String { String(rawValue) }

    package static func < (a: Epoch, b: Epoch) -> Bool { a.rawValue < b.rawValue }
}
