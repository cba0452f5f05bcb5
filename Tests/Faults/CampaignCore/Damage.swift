/// What happens to a file that a node keeps, and what must be done about it.
package struct Damage: Equatable, Sendable, CustomStringConvertible {
    /// Files of the data folder.
    package enum Place: String, Sendable, CaseIterable {
        /// The newest file of the journal.
        case journal
        case mark = "journal.mark"
        case members
        case state = "node.state"
    }

    package enum Manner: String, Sendable, CaseIterable {
        case bitFlipped = "a bit flipped"
        case tailCut = "the tail cut"
        case gone
    }

    /// The recovery procedures of Docs/Troubleshooting.md, "A state file is damaged".
    package enum WayOut: Sendable {
        /// The node mends it by itself.
        case none
        /// The node refuses to start, until it has the file of another node.
        case copyFromAnother
        /// The node refuses to start; it is removed, and joins as a new one.
        case joinAnew
    }

    package let place: Place
    package let manner: Manner
    /// How far into the file, in thousandths.
    private let depth: Int

    package init(_ variant: Int) {
        // The lowest bit chooses the slave.
        place = Place.allCases[variant / 2 % Place.allCases.count]
        manner = Manner.allCases[variant / 2 / Place.allCases.count % Manner.allCases.count]
        depth = variant * 389 % 1000
    }

    package var description: String { "\(place.rawValue), \(manner.rawValue)" }

    package var wayOut: WayOut {
        switch place {
        case .journal, .mark: .none
        case .members: .copyFromAnother
        case .state: .joinAnew
        }
    }

    /// What is left of the file; nil: nothing, not even its name. What follows the last byte that is not 0 was never
    /// written.
    package func happen(to bytes: [UInt8]) -> [UInt8]? {
        guard manner != .gone, let last = bytes.lastIndex(where: { $0 != 0 }) else { return nil }
        let place = last * depth / 1000
        guard manner == .bitFlipped else { return Array(bytes[..<place]) }
        var bytes = bytes
        bytes[place] ^= 1 << UInt8(depth % 8)
        return bytes
    }
}
