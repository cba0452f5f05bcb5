/// A histogram of times, from 10 µs to 1000 s in ten steps a decade: a quantile is off by 30 % at most.
package struct LatencyHistogram: Equatable, Sendable {
    /// Where each bucket ends, in microseconds; one more takes the rest.
    static let bounds: [Int] = {
        let decades: [Int] = [1, 10, 100, 1000, 10_000, 100_000, 1_000_000, 10_000_000]
        let steps: [Int] = [10, 13, 16, 20, 25, 32, 40, 50, 63, 80]
        return decades.flatMap { decade in steps.map { $0 * decade } } + [1_000_000_000]
    }()

    private(set) var counts = [Int](repeating: 0, count: bounds.count + 1)
    package private(set) var count = 0
    package private(set) var totalUs = 0
    package private(set) var longestUs = 0

    package init() {}

    package mutating func add(microseconds: Int) {
        counts[Self.bounds.firstIndex { microseconds <= $0 } ?? Self.bounds.count] += 1
        count += 1
        totalUs &+= microseconds
        longestUs = max(longestUs, microseconds)
    }

    package mutating func add(_ other: LatencyHistogram) { add(other, times: 1) }

    /// What was added since this was `earlier`.
    package func since(_ earlier: LatencyHistogram) -> LatencyHistogram {
        var rest = self
        rest.add(earlier, times: -1)
        return rest
    }

    private mutating func add(_ other: LatencyHistogram, times: Int) {
        guard other.count > 0 else { return }
        for index in counts.indices { counts[index] += times * other.counts[index] }
        count += times * other.count
        totalUs &+= times &* other.totalUs
        longestUs = max(longestUs, other.longestUs)
    }

    /// That so many of a hundred took at most, in microseconds; nil where there are none.
    package func percentile(_ percent: Int) -> Int? {
        guard count > 0 else { return nil }
        var left = (count * percent + 99) / 100
        for (bound, count) in zip(Self.bounds, counts) {
            left -= count
            if left <= 0 { return min(bound, longestUs) }
        }
        return longestUs
    }
}

extension Int {
    /// 1234 as `1.234`: microseconds as milliseconds, milliseconds as seconds.
    package var inThousands: String { "\(Double(self) / 1000)" }
}
