/// The key of a row, as one string per column. Text and binary values are hex-encoded.
package struct Key: Hashable, Codable, Sendable {
    package let columnValues: [String]
    package init(_ parts: [String]) { self.columnValues = parts }
}

/// A range of row keys. A nil bound means that the range is open at that end.
package struct KeyRange: Hashable, Codable, Sendable {
    package var exclusiveStart: Key?
    package var inclusiveEnd: Key?

    package init(after: Key? = nil, through: Key? = nil) {
        self.exclusiveStart = after
        self.inclusiveEnd = through
    }

    package static let all = KeyRange()
}

/// The row count and checksum of a range on one node.
package struct RangeChecksum: Hashable, Sendable {
    package let rowCount: Int
    /// The sum of the first 64 bits of each row's MD5, in decimal. Row order does not affect it, but duplicate rows do.
    package let sum: String

    package init(rows: Int, sum: String) {
        self.rowCount = rows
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
