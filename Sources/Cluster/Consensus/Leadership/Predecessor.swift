package import ClusterModel

/// What a new master knows of the master before it. See `GracePeriod.init`.
package struct Predecessor: Equatable, Codable, Sendable {
    package let writer: UInt32?
    private let term: UInt64?

    package init(writer: UInt32?, lastHeardTerm: MasterTerm?) {
        self.writer = writer
        term = lastHeardTerm?.rawValue
    }

    package var lastHeardTerm: MasterTerm? { term.map(MasterTerm.init(rawValue:)) }
}
