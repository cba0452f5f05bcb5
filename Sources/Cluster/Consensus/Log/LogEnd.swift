package import ClusterModel

/// The last entry of a log, ordered as elections require: by the epoch in which it was written, then by sequence
/// number.
///
/// Source: Ongaro and Ousterhout, In Search of an Understandable Consensus Algorithm, 5.4.1.
package struct LogEnd: Hashable, Codable, Sendable, Comparable, CustomStringConvertible {
    package let epoch: Epoch
    package let sequence: UInt64

    package init(epoch: Epoch, sequence: UInt64) {
        self.epoch = epoch
        self.sequence = sequence
    }

    package init(_ position: Position) {
        self.init(epoch: position.gtid?.epoch ?? Epoch(rawValue: 0), sequence: position.sequence)
    }

    /// The end of an empty log. Sorts before every other value.
    package static let start = LogEnd(.start)

    /// The end of a log whose extent cannot be determined. Sorts after every other value.
    package static let unknown = LogEnd(epoch: Epoch(rawValue: .max), sequence: .max)

    package var description: String { "\(epoch)/\(sequence)" }

    package static func < (a: LogEnd, b: LogEnd) -> Bool { (a.epoch, a.sequence) < (b.epoch, b.sequence) }
}
