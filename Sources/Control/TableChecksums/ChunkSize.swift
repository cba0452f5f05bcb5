/// The number of rows to compare at a time, adapted so that one statement takes about 200 ms on the slowest node.
package struct ChunkSize: Equatable, Sendable {
    package static let rowsMin = 100
    package static let rowsMax = 200_000
    private static let growBelowMs = 100
    private static let shrinkAboveMs = 400

    package private(set) var rows = 1000

    package init() {}

    /// Adjusts the size to the time that the last chunk took on the slowest node.
    package mutating func adaptToDuration(milliseconds: Int) {
        if milliseconds < Self.growBelowMs { rows = min(rows * 2, Self.rowsMax) }
        if milliseconds > Self.shrinkAboveMs { rows = max(rows / 2, Self.rowsMin) }
    }
}
