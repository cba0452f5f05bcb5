/// The stage of an import. The names are stored in `ddbnode.import`.
package enum ImportPhase: String, Codable, Sendable {
    case none, copying, following
    /// The copy of a source that cannot be followed is complete.
    case copied
    case cuttingOver = "cutting-over"
    /// The cluster accepts writes, and the source is watched or follows it.
    case cutOver = "cut-over"
    case reverting, reverted, aborting, aborted, finished

    /// Whether the master runs the import's worker.
    package var isActive: Bool { ![.none, .aborted, .finished].contains(self) }
    package var refusesWrites: Bool { isActive && self != .cutOver }
}
