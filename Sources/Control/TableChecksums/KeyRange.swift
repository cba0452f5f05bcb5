/// The key of a row, as one string per column. Text and binary values are hex-encoded.
package struct Key: Hashable, Sendable {
    package let parts: [String]
    package init(_ parts: [String]) { self.parts = parts }
}

/// A range of row keys. A nil bound means that the range is open at that end.
package struct KeyRange: Hashable, Sendable {
    package var after: Key?
    package var through: Key?

    package init(after: Key? = nil, through: Key? = nil) {
        self.after = after
        self.through = through
    }

    package static let all = KeyRange()
}

/// The row count and checksum of a range on one node.
package struct RangeChecksum: Hashable, Sendable {
    package let rows: Int
    /// The sum of the first 64 bits of each row's MD5, in decimal. Row order does not affect it, but duplicate rows do.
    package let sum: String

    package init(rows: Int, sum: String) {
        self.rows = rows
        self.sum = sum
    }
}

/// One row of a range: its key, and the digest of all its columns.
package struct RowDigest: Hashable, Sendable {
    package let key: Key
    package let digest: String

    package init(key: Key, digest: String) {
        self.key = key
        self.digest = digest
    }
}
