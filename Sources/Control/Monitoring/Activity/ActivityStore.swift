import Digests
import Dispatch
import EventLoop
import Glibc
import JSONCoding
import SystemIO
import Telemetry

/// The history of all nodes' activity, as this node has it. Each step of each level is one file,
/// `<seconds>/<start>-<node>`.
///
/// The work is done off the loop. Nothing is synced, and a damaged file counts as missing.
@LoopActor final class ActivityStore {
    nonisolated static let statementsMax: Int = 50, marksMax: Int = 10
    private nonisolated static let fileBytesMax: Int = 1 << 20
    private static let pendingMax: Int = 32
    private static let expiryIntervalSeconds: Int = 600

    private let queue: DispatchQueue = DispatchQueue(label: "ddbnode.activity")
    private let loop: EventLoop
    private let directory: String
    private var pendingCount: Int = 0
    private var expiredAt: Int?
    /// Why the last write has failed.
    private(set) var failure: String?

    init(_ loop: EventLoop, directory: String) {
        self.loop = loop
        self.directory = directory
    }

    private func run<Value: Sendable>(
        _ work: @escaping @Sendable () -> Value,
        done: @escaping @LoopActor (Value?) -> Void
    ) {
        guard pendingCount < Self.pendingMax else { return done(nil) }
        pendingCount += 1
        loop.run(on: queue, work) { [self] value in
            pendingCount -= 1
            done(value)
        }
    }

    func add(_ totals: ActivityTotals, of node: Int, at time: Int, now: Int) {
        let isExpiryDue: Bool = expiredAt.map { abs(now - $0) >= Self.expiryIntervalSeconds } ?? true
        if isExpiryDue { expiredAt = now }
        run { [directory] () -> String in
            do throws(SystemError) {
                try FileIO.createDirectories(directory, mode: 0o700)
                for level in ActivityLevel.all {
                    let folder: String = "\(directory)/\(level.seconds)"
                    try FileIO.createDirectories(folder, mode: 0o700)
                    for file in isExpiryDue ? Self.files(in: folder) : []
                    where abs(now - file.start) > level.keptSeconds + level.seconds {
                        FileIO.removeIfPresent(file.path)
                    }
                    let path: String = "\(folder)/\(level.start(of: time))-\(node)"
                    var step: ActivityTotals = Self.read(path) ?? ActivityTotals()
                    step.add(totals)
                    try Self.write(step, to: path, through: directory + "/new")
                }
            } catch { return "\(error)" }
            return ""
        } done: { [self] in
            failure = $0 == "" ? nil : $0 ?? "its disk does not keep up"
        }
    }

    /// `done` receives a report for each node, or nil if the disk is too slow.
    func read(_ period: ActivityPeriod, done: @escaping @LoopActor ([Int: ActivityReport]?) -> Void) {
        run(
            { [directory] in
                var reports: [Int: ActivityReport] = [:]
                for file in Self.files(in: "\(directory)/\(period.stepSeconds)")
                where period.since <= file.start && file.start < period.until {
                    if let step = Self.read(file.path) {
                        reports[file.node, default: ActivityReport(period)].add(step, at: file.start)
                    }
                }
                for node in reports.keys { reports[node]?.trim() }
                let busiest: [Int] = reports.sorted { $0.value.totals.time.totalUs > $1.value.totals.time.totalUs }
                    .prefix(ActivityReport.nodesMax)
                    .map(\.key)
                return reports.filter { busiest.contains($0.key) }
            },
            done: done
        )
    }

    private nonisolated static func files(in folder: String) -> [(path: String, start: Int, node: Int)] {
        ((try? FileIO.entryNames(in: folder)) ?? []).sorted().compactMap { name in
            let numbers: [Int] = name.split(separator: "-").compactMap { UInt32($0).map { Int($0) } }
            return numbers.count == 2 ? ("\(folder)/\(name)", numbers[0], numbers[1]) : nil
        }
    }

    /// A file has the length of its JSON on one line, and then that JSON, compressed if that makes it shorter.
    private nonisolated static func read(_ path: String) -> ActivityTotals? {
        guard let bytes = try? FileIO.readAll(path, bytesMax: fileBytesMax), let end = bytes.firstIndex(of: 0x0A),
            let count = Int(String(decoding: bytes[..<end], as: UTF8.self)), (1...fileBytesMax).contains(count)
        else { return nil }
        let stored: [UInt8] = Array(bytes[(end + 1)...])
        return (stored.count == count ? stored : Compression.inflated(stored, count: count)).flatMap { JSON.decode($0) }
    }

    private nonisolated static func write(_ totals: ActivityTotals, to path: String, through temporary: String)
        throws(SystemError)
    {
        var step: ActivityTotals = totals
        step.trim(statementsMax: statementsMax, marksMax: marksMax)
        let json: [UInt8] = JSON.encode(step)
        let compressed: [UInt8] = json.withUnsafeBytes { Compression.deflated($0) } ?? json
        try FileIO.write(Array("\(json.count)\n".utf8) + compressed, toFile: temporary)
        guard rename(temporary, path) == 0 else { throw SystemError("rename \(temporary)") }
    }
}
