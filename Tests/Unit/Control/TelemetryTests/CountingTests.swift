import Telemetry
import Testing

@Suite struct CountingTests {
    private func run(_ microseconds: Int) -> StatementMeasurement {
        var run = StatementMeasurement()
        run.durationUs = microseconds
        return run
    }

    @Test func `a percentile is never too low, and at most 30 percent too high`() throws {
        var durations = LatencyHistogram()
        #expect(durations.percentile(50) == nil)
        for step in 1...100 { durations.add(microseconds: step * step * 37) }
        for percent in 1...100 {
            let exact = percent * percent * 37
            #expect((exact...exact * 13 / 10).contains(try #require(durations.percentile(percent))))
        }
    }

    @Test func `a bucket holds all up to its bound`() {
        var durations = LatencyHistogram()
        var out = PrometheusWriter()
        for time in [2500, 2501, 2_000_000_000] { durations.add(microseconds: time) }
        out.writeHistograms("t", "Times.", [("", durations)])
        for line in [
            #"{le="0.001"} 0"#, #"{le="0.0025"} 1"#, #"{le="100"} 2"#, #"{le="+Inf"} 3"#, "_sum 2000.005001",
            "_count 3",
        ] {
            #expect(out.text.contains(line + "\n"))
        }
    }

    @Test func `any number of light kinds of statements push no heavy one out`() {
        var table = DigestTable()
        for shape in UInt64(0)..<3000 {
            table.add(run(1), shape: shape) { "light \(shape)" }
            table.add(run(1000), shape: 5000 + shape % 3) { "heavy" }
        }
        let rows = table.rows(most: .max)
        #expect(rows.count <= DigestTable.digestsMax && rows[0].last == "heavy" && rows[0][1] == "3000")
        table.add(table)
        #expect(table.rows(most: 1)[0][1] == "6000")
    }

    @Test func `a timeline keeps an hour, each sample of its own two seconds`() {
        var timeline = Timeline()
        var all = StatementCounters()
        for step in 1...2000 {
            all.add(run(step < 2000 ? 5000 : 100))
            timeline.addSample(all, sequence: UInt64(step * 3), lagMs: nil, nowMs: step * 2000, wallMs: step)
        }
        #expect(timeline.rows(afterMs: 0).count == 1800)
        #expect(timeline.rows(afterMs: 1999) == [["2000", "2000", "1", "3", "100", nil]])
    }
}
