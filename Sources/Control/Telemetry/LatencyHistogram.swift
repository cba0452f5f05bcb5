/// A histogram of durations from 10 µs to 1000 s, with ten buckets per decade. The error of a quantile is at most 30 %.
package struct LatencyHistogram: Equatable, Sendable {
    /// The upper bound of each bucket, in microseconds. One extra bucket counts larger values.
    static let bucketUpperBoundsUs: [Int] = {
        let decades: [Int] = [1, 10, 100, 1000, 10_000, 100_000, 1_000_000, 10_000_000]
        let steps: [Int] = [10, 13, 16, 20, 25, 32, 40, 50, 63, 80]
        return decades.flatMap { decade in steps.map { $0 * decade } } + [1_000_000_000]
    }()

    private(set) var bucketCounts = [Int](repeating: 0, count: bucketUpperBoundsUs.count + 1)
    package private(set) var count = 0
    package private(set) var totalUs = 0
    package private(set) var longestUs = 0

    package init() {}

    package mutating func add(microseconds: Int) {
        bucketCounts[Self.bucketUpperBoundsUs.firstIndex { microseconds <= $0 } ?? Self.bucketUpperBoundsUs.count] += 1
        count += 1
        totalUs &+= microseconds
        longestUs = max(longestUs, microseconds)
    }

    package mutating func add(_ other: LatencyHistogram) { add(other, times: 1) }

    /// Returns the samples that were added after the copy `earlier` was taken.
    package func samplesSince(_ earlier: LatencyHistogram) -> LatencyHistogram {
        var rest = self
        rest.add(earlier, times: -1)
        return rest
    }

    private mutating func add(_ other: LatencyHistogram, times: Int) {
        guard other.count > 0 else { return }
        for index in bucketCounts.indices { bucketCounts[index] += times * other.bucketCounts[index] }
        count += times * other.count
        totalUs &+= times &* other.totalUs
        longestUs = max(longestUs, other.longestUs)
    }

    /// Returns the percentile in microseconds, or nil if there are no samples.
    package func percentile(_ percent: Int) -> Int? {
        guard count > 0 else { return nil }
        var left = (count * percent + 99) / 100
        for (bound, count) in zip(Self.bucketUpperBoundsUs, bucketCounts) {
            left -= count
            if left <= 0 { return min(bound, longestUs) }
        }
        return longestUs
    }
}

extension Int {
    /// The value divided by 1000, such as `1.234` for 1234. Used to print microseconds as milliseconds, or milliseconds
    /// as seconds.
    package var dividedBy1000Text: String { "\(Double(self) / 1000)" }
}

/// The encoding is the total, the maximum, and then the index and the count of each bucket that has samples.
extension LatencyHistogram: Codable {
    package init(from decoder: any Decoder) throws {
        let numbers: [Int] = try [Int](from: decoder)
        guard numbers.count >= 2, numbers.allSatisfy((0..<1 << 50).contains) else {
            throw DecodingError.dataCorrupted(DecodingError.Context(codingPath: [], debugDescription: "no histogram"))
        }
        totalUs = numbers[0]
        longestUs = numbers[1]
        for place in stride(from: 2, to: numbers.count - 1, by: 2) where bucketCounts.indices.contains(numbers[place]) {
            bucketCounts[numbers[place]] = numbers[place + 1]
            count &+= numbers[place + 1]
        }
    }

    package func encode(to encoder: any Encoder) throws {
        try ([totalUs, longestUs] + bucketCounts.enumerated().flatMap { $1 == 0 ? [] : [$0, $1] }).encode(to: encoder)
    }
}
