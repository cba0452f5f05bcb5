import DataDirectory
import EventLoop
import NodeLogging
import SystemIO

/// Looks the members' names up before an election needs them, and stores their addresses for the next start.
@LoopActor struct AddressBook {
    private static let refreshIntervalMs: Int = 30_000

    private let file: BackgroundFile
    private let log: NodeLog
    private var stored: [String: [String]]
    private var refreshedAtMs: [String: Int] = [:]
    private var failingHosts: Set<String> = []

    init(_ loop: EventLoop, directory: String, log: NodeLog) {
        let failure: String = "the members' addresses cannot be stored, so the next start needs a name server"
        file = BackgroundFile(loop, path: Self.path(in: directory), log: log, failureMessage: failure)
        self.log = log
        stored = Self.restore(from: directory)
    }

    private nonisolated static func path(in directory: String) -> String { directory + "/addresses" }

    /// Gives the stored addresses to this process, and returns them by name. A damaged file only costs lookups.
    @discardableResult nonisolated static func restore(from directory: String) -> [String: [String]] {
        guard case .checked(let text)? = try? TextFile.readChecksummed(path(in: directory)) else { return [:] }
        var stored: [String: [String]] = [:]
        for words in text.split(separator: "\n").map({ $0.split(separator: " ").map(String.init) })
        where words.count > 1 {
            stored[words[0]] = Array(words.dropFirst())
        }
        for (name, addresses) in stored { HostAddresses.shared.restore(addresses, of: name) }
        return stored
    }

    /// - Parameter hosts: the hosts of all members, with this process's own.
    mutating func tick(hosts: Set<String>) {
        let names: [String] = hosts.filter { !HostAddresses.isNumeric($0) }.sorted()
        let nowMs: Int = EventLoop.nowMs()
        refreshedAtMs = refreshedAtMs.filter { names.contains($0.key) && nowMs - $0.value < Self.refreshIntervalMs }
        for name in names where refreshedAtMs[name] == nil {
            refreshedAtMs[name] = nowMs
            HostAddresses.shared.refresh(name)
        }
        let known: [String: [String]] = Dictionary(
            uniqueKeysWithValues: names.map { ($0, HostAddresses.shared.lastAddresses(of: $0)) }
        )
        .filter { !$0.value.isEmpty }
        logNewFailures(of: Array(known.keys))
        // The order of a name's addresses may change with each lookup.
        if known.mapValues(Set.init) != stored.mapValues(Set.init) { store(known) }
    }

    private mutating func logNewFailures(of names: [String]) {
        let failing: Set<String> = Set(names.filter { HostAddresses.shared.lastError(of: $0) != nil })
        for name in failing.subtracting(failingHosts) {
            log.warning("a name cannot be looked up, so its last address is used", ["name": name])
        }
        failingHosts = failing
    }

    private mutating func store(_ addresses: [String: [String]]) {
        stored = addresses
        file.replace(with: addresses.map { "\($0.key) \($0.value.joined(separator: " "))\n" }.sorted().joined())
    }
}
