/// The whereabouts of a session's `LASTVAL()` values. They exist only in the database connection that drew them, and
/// cannot be copied.
///
/// A statement that reaches a sequence need not draw a value, so this type overestimates.
package struct SequenceValues {
    package enum Place: Equatable {
        case connection(id: UInt, resetCount: UInt)
        case anotherNode
    }

    private var place: Place?
    private var hasMoved: Bool = false
    /// Whether the values went with a master or a connection, and a stored definition may read them.
    package private(set) var mayHaveHiddenReaders: Bool = false

    package var mayExist: Bool { place != nil }

    /// Whether a NULL from `LASTVAL()` on this connection may stand for a value that the session has lost.
    package func mayBeMissing(at current: Place) -> Bool { hasMoved || wereLastDrawn(awayFrom: current) }

    package func wereLastDrawn(awayFrom current: Place) -> Bool { place != nil && place != current }

    package mutating func recordPossibleDraw(at current: Place) {
        hasMoved = mayBeMissing(at: current)
        place = current
    }

    package mutating func recordLoss() {
        if mayExist {
            place = .anotherNode
            mayHaveHiddenReaders = true
        }
    }

    /// The place must not outlive its connection, whose ID a restarted server gives to another.
    mutating func connectionLost() { if case .connection = place { recordLoss() } }

    package mutating func hiddenReadersRuledOut() { mayHaveHiddenReaders = false }
}
