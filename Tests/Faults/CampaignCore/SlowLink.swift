/// A link that takes seconds for one row.
package struct SlowLink: Equatable, Sendable, CustomStringConvertible {
    package let bytesPerSecond: Int
    package let rowBytes: Int

    package init(_ variant: Int) {
        bytesPerSecond = [1_000_000, 2_000_000][variant / 2 % 2]
        rowBytes = [1_000_000, 3_000_000, 6_000_000][variant / 4 % 3]
    }

    package var description: String { "rows of \(rowBytes / 1_000_000) MB at \(bytesPerSecond / 1_000_000) MB/s" }

    /// How long the link takes for one row.
    package var rowMs: Int { rowBytes * 1000 / bytesPerSecond }

    /// For so long no other client's write may be acknowledged at most. Where only one slave's link is slow the other
    /// one holds all, so nobody waits for a row; else two may be ahead of a write.
    package func silenceMsMax(onAllLinks: Bool) -> Int { 5_000 + (onAllLinks ? 2 * rowMs : 0) }
}
