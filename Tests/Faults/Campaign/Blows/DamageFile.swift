import CampaignCore
import ClusterHarness
import Glibc

/// A slave is down, and a file of its data folder is not what it was when it starts: it mends that, or says what is
/// wrong and the way out leads on.
struct DamageFile: Blow {
    private static let endMsMax = 30_000

    let cluster: Cluster
    let node: NodeProcess
    let damage: Damage
    private var violation: Violation?

    init(cluster: Cluster, node: NodeProcess, damage: Damage) {
        self.cluster = cluster
        self.node = node
        self.damage = damage
    }

    func strike() throws(Failure) {
        node.remove()
        guard let path, let bytes = Files.bytes(path) else {
            throw Failure("node \(node.number) has no \(damage.place.rawValue)")
        }
        guard let left = damage.happen(to: bytes) else {
            unlink(path)
            return
        }
        try Files.write(left, to: path)
    }

    private var path: String? {
        guard damage.place == .journal else { return "\(node.data)/\(damage.place.rawValue)" }
        return Files.names(in: node.data + "/journal").filter { $0.hasPrefix("journal.") }.max().map {
            "\(node.data)/journal/\($0)"
        }
    }

    mutating func end() throws(Failure) {
        let logBytes = Files.bytes(node.log)?.count ?? 0
        try node.launch()
        guard damage.wayOut != .none else { return }
        guard try node.waitForEnd(milliseconds: Self.endMsMax) else { return violation = wrong("it runs nevertheless") }
        let words = String(decoding: (Files.bytes(node.log) ?? []).dropFirst(logBytes), as: UTF8.self)
        guard words.contains("\(node.data)/\(damage.place.rawValue)"), words.contains("damaged") else {
            violation = wrong("it does not say so, but: \(words)")
            return
        }
        switch damage.wayOut {
        case .none: break
        case .copyFromAnother: try copyFromMaster()
        case .joinAnew: try joinAnew()
        }
        try node.launch()
    }

    func harm() -> Violation? { violation }

    private func wrong(_ words: String) -> Violation {
        Violation(.harm, nil, "node \(node.number) was started with \(damage): \(words)")
    }

    private func copyFromMaster() throws(Failure) {
        guard let master = cluster.master, let list = Files.bytes("\(master.data)/\(damage.place.rawValue)") else {
            throw Failure("no master has a list")
        }
        try Files.write(list, to: "\(node.data)/\(damage.place.rawValue)")
    }

    private func joinAnew() throws(Failure) {
        let trouble = try wait(milliseconds: Self.endMsMax) {
            guard let master = cluster.master, let rows = master.ask(".nodes")?.rows else {
                return "no master tells the nodes"
            }
            guard let id = rows.first(where: { $0.contains("\(node.address)") })?.first ?? nil else { return nil }
            return master.ask(".remove \(id)") == nil ? "the master does not remove node \(id)" : nil
        }
        guard trouble == nil, let master = cluster.master else {
            throw Failure("node \(node.number) can't join again: \(trouble ?? "no master")")
        }
        guard try Processes.run(["find", node.data, "-mindepth", "1", "-delete"], log: node.log) == 0 else {
            throw Failure("\(node.data) can't be emptied")
        }
        node.configure(id: nil, master: master.address, node.settings)
    }
}
