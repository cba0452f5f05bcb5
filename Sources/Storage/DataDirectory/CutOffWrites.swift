package import ClusterModel

/// The record that this node has given up writes which may have been acknowledged to clients. It lasts until an
/// operator acknowledges it.
package struct CutOffWrites: Equatable, Sendable {
    /// The last position that is known to be kept.
    package let keptPosition: Position
    package let atUnixMs: UInt64

    package init(after position: Position, atUnixMs: UInt64) {
        keptPosition = position
        self.atUnixMs = atUnixMs
    }

    var text: String { "\(keptPosition)@\(atUnixMs)" }

    init?(text: Substring) {
        let parts: [Substring] = text.split(separator: "@")
        guard parts.count == 2, let time = UInt64(parts[1]),
            let position = parts[0] == "-" ? .start : GTID(parts[0]).map({ Position($0) })
        else {
            return nil
        }
        self.init(after: position, atUnixMs: time)
    }
}
