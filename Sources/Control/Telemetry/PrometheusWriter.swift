/// Writes metrics in Prometheus' text format, with the prefix `ddbnode_`. Source:
/// prometheus.io/docs/instrumenting/exposition_formats.
package struct PrometheusWriter {
    /// The `le` label of each histogram bucket, or nil if it is not exported. Exported bounds are 1, 2.5 and 5 per
    /// decade, from 100 µs to 100 s.
    private static let bucketLabels: [String?] = LatencyHistogram.bucketUpperBoundsUs.enumerated().map { index, bound in
        [0, 4, 7].contains(index % 10) && (100...100_000_000).contains(bound)
            ? "le=\"\(formatNumber(Double(bound) / 1e6))\"} " : nil
    }

    package private(set) var text = ""

    package init() { text.reserveCapacity(32 << 10) }

    /// Returns `name="value"`, without the characters that would need escaping.
    package static func formatLabel(_ name: String, _ value: String) -> String {
        "\(name)=\"\(String(decoding: value.utf8.filter { $0 >= 0x20 && $0 != 0x22 && $0 != 0x5c }, as: UTF8.self))\""
    }

    /// - Parameter value: nil if the value is unknown or does not apply to this node's role.
    package mutating func writeGauge(_ name: String, _ help: String, _ value: Int?) {
        writeGauges(name, help, value.map { [("", $0)] } ?? [])
    }
    package mutating func writeBooleanGauge(_ name: String, _ help: String, _ value: Bool?) {
        writeGauge(name, help, value.map { $0 ? 1 : 0 })
    }

    package mutating func writeGauge(_ name: String, _ help: String, milliseconds: Int?) {
        writeMetricFamily(name + "_seconds", "gauge", help, milliseconds.map { [("", $0.dividedBy1000Text)] } ?? [])
    }

    package mutating func writeGauges(_ name: String, _ help: String, _ values: [(labels: String, value: Int)]) {
        writeMetricFamily(name, "gauge", help, values.map { ($0.labels, "\($0.value)") })
    }

    package mutating func writeCounters(_ name: String, _ help: String, _ values: [(labels: String, value: Int)]) {
        writeMetricFamily(name + "_total", "counter", help, values.map { ($0.labels, "\($0.value)") })
    }

    package mutating func writeCounter(_ name: String, _ help: String, milliseconds: Int) {
        writeMetricFamily(name + "_seconds_total", "counter", help, [("", milliseconds.dividedBy1000Text)])
    }

    package mutating func writeHistograms(
        _ name: String,
        _ help: String,
        _ values: [(labels: String, value: LatencyHistogram)]
    ) {
        writeMetricFamily(name + "_seconds", "histogram", help, [])
        for (labels, durations) in values {
            let bucket = "ddbnode_\(name)_seconds_bucket{" + (labels.isEmpty ? "" : labels + ",")
            var sum = 0
            for (count, bound) in zip(durations.bucketCounts, Self.bucketLabels) {
                sum += count
                if let bound { append(bucket, bound, String(sum), "\n") }
            }
            append(bucket, "le=\"+Inf\"} ", String(durations.count), "\n")
            writeSample(name + "_seconds_sum", labels, Self.formatNumber(Double(durations.totalUs) / 1e6))
            writeSample(name + "_seconds_count", labels, String(durations.count))
        }
    }

    private mutating func writeMetricFamily(
        _ name: String,
        _ type: String,
        _ help: String,
        _ samples: [(String, String)]
    ) {
        append("# HELP ddbnode_", name, " ", help, "\n# TYPE ddbnode_", name, " ", type, "\n")
        for (labels, value) in samples { writeSample(name, labels, value) }
    }

    private mutating func writeSample(_ name: String, _ labels: String, _ value: String) {
        append("ddbnode_", name, labels.isEmpty ? " " : "{\(labels)} ", value, "\n")
    }

    private mutating func append(_ parts: String...) { for part in parts { text += part } }

    private static func formatNumber(_ value: Double) -> String { Int(exactly: value).map { "\($0)" } ?? "\(value)" }
}
