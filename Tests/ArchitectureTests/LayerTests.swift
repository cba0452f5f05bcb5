import Foundation
import Testing

/// Which module may import which: the compiler does not police what comes in through others.
private let allowed: [String: Set<String>] = [
    // Pure: the standard library only.
    "ClusterModel": [],
    "LineProtocol": ["ClusterModel"],
    "StatementGate": ["ClusterModel"],
    "BinlogFormat": ["ClusterModel"],
    "MySQLProtocol": ["ClusterModel"],
    "Replication": ["ClusterModel", "BinlogFormat"],
    "Failover": ["ClusterModel"],
    "Verification": ["ClusterModel"],
    "HTTPProtocol": [],
    "Telemetry": ["ClusterModel", "LineProtocol", "Failover"],
    // Edge: each wraps one thing of the outside world.
    "SystemIO": ["Glibc"],
    "NodeConfig": ["ClusterModel", "SystemIO", "Glibc"],
    "EventLoop": ["SystemIO", "CSystem", "HeapModule", "Dispatch", "Glibc", "Synchronization"],
    "Digests": ["COpenSSL", "CZlib", "CXXHash"],
    "MariaDBConnector": ["SystemIO", "DequeModule", "CMariaDB", "EventLoop", "Digests", "ClusterModel", "MySQLProtocol", "Glibc", "Synchronization"],
    "MariaDBServer": ["SystemIO", "CSystem", "ClusterModel", "Dispatch", "Glibc", "Synchronization"],
    // Assembly.
    "NodeLogging": ["SystemIO", "LineProtocol", "CSystem", "EventLoop", "Dispatch", "Glibc", "Logging", "Synchronization"],
    "NodeStorage": [
        "SystemIO",
        "ClusterModel", "BinlogFormat", "MySQLProtocol", "Replication", "Failover", "EventLoop", "Digests", "CSystem", "Dispatch", "Glibc",
    ],
    "NodeCore": [
        "SystemIO", "Telemetry",
        "ClusterModel", "LineProtocol", "Replication", "Failover", "NodeConfig", "TLS", "EventLoop", "Digests", "MariaDBConnector", "MariaDBServer",
        "StatementGate", "CSystem", "Dispatch", "Glibc", "NodeLogging", "NodeStorage", "Synchronization",
    ],
    "Peering": [
        "SystemIO", "Telemetry", "ClusterModel", "Replication", "Failover", "NodeConfig", "EventLoop", "Digests", "NodeLogging", "NodeStorage",
        "NodeCore",
    ],
    "Verifying": [
        "SystemIO",
        "ClusterModel", "LineProtocol", "Verification", "Failover", "NodeConfig", "EventLoop", "Digests", "MariaDBConnector", "NodeLogging",
        "NodeStorage", "NodeCore", "Peering", "Replication",
    ],
    "Snapshots": [
        "SystemIO", "Telemetry",
        "ClusterModel", "Dispatch", "LineProtocol", "Verification", "Replication", "NodeConfig", "EventLoop", "Digests", "MariaDBConnector",
        "MariaDBServer",
        "NodeLogging", "NodeStorage", "NodeCore", "Peering",
    ],
    "Following": [
        "SystemIO", "Telemetry",
        "ClusterModel", "LineProtocol", "BinlogFormat", "MySQLProtocol", "Replication", "Failover", "StatementGate", "NodeConfig", "EventLoop",
        "Digests", "MariaDBConnector", "NodeLogging", "NodeStorage", "NodeCore", "Peering", "Snapshots", "Verifying", "Dispatch", "Glibc",
    ],
    "Leading": [
        "SystemIO", "Telemetry",
        "DequeModule",
        "ClusterModel", "LineProtocol", "BinlogFormat", "MySQLProtocol", "Replication", "Failover", "NodeConfig", "EventLoop", "Digests",
        "MariaDBConnector", "NodeLogging", "NodeStorage", "NodeCore", "Peering", "Snapshots", "Following", "Dispatch", "Glibc",
    ],
    "Sessions": [
        "SystemIO", "Telemetry",
        "DequeModule",
        "ClusterModel", "BinlogFormat", "MySQLProtocol", "CSystem", "LineProtocol", "StatementGate", "Failover", "Verification", "NodeConfig",
        "TLS", "EventLoop", "Digests", "MariaDBConnector", "NodeLogging", "NodeStorage", "NodeCore", "Verifying", "Glibc", "Synchronization",
    ],
    "TextFrontEnd": [
        "SystemIO", "LineProtocol", "NodeConfig", "NodeCore", "MySQLProtocol", "TLS", "EventLoop", "MariaDBConnector", "NodeLogging", "Sessions",
    ],
    "TLS": ["COpenSSL", "EventLoop", "Digests", "Glibc", "Synchronization"],
    "MySQLFrontEnd": [
        "SystemIO", "ClusterModel", "LineProtocol", "NodeConfig", "NodeCore", "MySQLProtocol", "EventLoop", "TLS", "Digests", "MariaDBConnector",
        "NodeLogging", "Sessions", "StatementGate",
        "DequeModule",
    ],
    "Observing": [
        "ClusterModel", "Failover", "Replication", "Telemetry", "NodeConfig", "EventLoop", "MariaDBConnector", "MariaDBServer", "NodeLogging",
        "NodeStorage", "NodeCore", "Peering", "Sessions", "Synchronization",
    ],
    "HTTPFrontEnd": [
        "SystemIO", "ClusterModel", "LineProtocol", "MySQLProtocol", "HTTPProtocol", "Telemetry", "NodeConfig", "EventLoop", "TLS",
        "MariaDBConnector", "Sessions", "Observing",
    ],
    "NodeRuntime": [
        "SystemIO", "Telemetry", "Observing", "HTTPFrontEnd",
        "ClusterModel", "LineProtocol", "StatementGate", "BinlogFormat", "MySQLProtocol", "Replication", "Failover", "Verification", "NodeConfig",
        "NodeStorage", "NodeLogging", "NodeCore", "Peering", "Verifying", "Snapshots", "Following", "Leading", "Sessions", "TextFrontEnd",
        "MySQLFrontEnd",
        "EventLoop",
        "Digests", "MariaDBConnector", "MariaDBServer", "CSystem", "Dispatch", "Glibc", "Logging", "Synchronization",
    ],
    "BuildCommit": ["Foundation", "PackagePlugin"],
    "Console": ["ClusterModel", "LineProtocol", "EventLoop", "TLS", "CEdit", "CSystem", "Dispatch", "Glibc", "Synchronization"],
    "ddbnode": ["SystemIO", "NodeConfig", "TLS", "NodeRuntime", "NodeLogging", "LineProtocol", "Console", "ClusterModel", "ArgumentParser", "Glibc"],
]

/// What is built beside the program and not shipped.
private let benchmarks: [String: Set<String>] = [
    "LoadGeneratorCore": ["Glibc"],
    "LoadGenerator": ["LoadGeneratorCore", "EventLoop", "TLS", "CMariaDB", "CSystem", "ArgumentParser", "Glibc", "Synchronization"],
]

/// The simulator of failovers: not shipped either.
private let simulator: [String: Set<String>] = [
    "Simulation": ["ClusterModel", "Failover"],
    "Simulate": ["Simulation", "Glibc"],
]

/// The fault campaign: not shipped either.
private let campaign: [String: Set<String>] = [
    "CampaignCore": ["Failover"],
    "CampaignHarness": ["ClusterModel", "LineProtocol", "EventLoop", "TLS", "CMariaDB", "CSystem", "Glibc", "Synchronization"],
    "Campaign": ["CampaignCore", "CampaignHarness", "ClusterModel", "ArgumentParser", "Dispatch", "Glibc", "Synchronization"],
]

/// MariaDB's own test files, run on a cluster: not shipped either.
private let suite: [String: Set<String>] = [
    "SuiteCore": [],
    "Suite": [
        "SuiteCore", "CampaignHarness", "ClusterModel", "LineProtocol", "MariaDBServer", "CMariaDB", "ArgumentParser", "Glibc", "Synchronization",
    ],
]

/// Wrappers of C: no Swift in them.
private let cTargets: Set<String> = ["CMariaDB", "CEdit", "COpenSSL", "CZlib", "CXXHash", "CSystem"]

private let root = URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()

private struct SourceFile {
    let path: String
    let lines: [Substring]
}

private func sources(under folder: URL) throws -> [SourceFile] {
    let files = FileManager.default.enumerator(at: folder, includingPropertiesForKeys: nil)
    return try (files?.allObjects as? [URL] ?? []).filter { $0.pathExtension == "swift" }.map { url in
        SourceFile(
            path: url.path.replacingOccurrences(of: root.path + "/", with: ""),
            lines: try String(contentsOf: url, encoding: .utf8).split(separator: "\n", omittingEmptySubsequences: false))
    }
}

private func importedModule(_ line: Substring) -> String? {
    let words = line.split(separator: " ").drop { ["package", "public", "internal", "private", "fileprivate"].contains($0) || $0.hasPrefix("@") }
    guard words.first == "import", let name = words.dropFirst().first else { return nil }
    return String(name.split(separator: ".")[0])
}

@Suite struct LayerTests {
    private func folders(of folder: String) throws -> Set<String> {
        Set(try FileManager.default.contentsOfDirectory(atPath: root.appending(path: folder).path))
    }

    @Test func `every folder of Sources, Benchmarks, Simulator, Campaign and Suite is a module of the tables`() throws {
        #expect(try folders(of: "Sources") == Set(allowed.keys).union(cTargets))
        #expect(try folders(of: "Benchmarks") == Set(benchmarks.keys))
        #expect(try folders(of: "Simulator") == Set(simulator.keys))
        #expect(try folders(of: "Campaign") == Set(campaign.keys))
        #expect(try folders(of: "Suite") == Set(suite.keys))
    }

    @Test func `a module imports only what stands below it`() throws {
        let all =
            allowed.map { ("Sources/\($0)", $1) } + benchmarks.map { ("Benchmarks/\($0)", $1) } + simulator.map { ("Simulator/\($0)", $1) }
            + campaign.map { ("Campaign/\($0)", $1) } + suite.map { ("Suite/\($0)", $1) }
        for (module, below) in all {
            let files = try sources(under: root.appending(path: module))
            #expect(!files.isEmpty, "\(module) has no sources")
            for file in files {
                for (number, line) in file.lines.enumerated() {
                    guard let imported = importedModule(line) else { continue }
                    #expect(below.contains(imported), "\(file.path):\(number + 1) imports \(imported)")
                }
            }
        }
    }

    @Test func `every folder of tests runs in a tier`() throws {
        let script = try String(contentsOf: root.appending(path: "scripts/test.sh"), encoding: .utf8)
        let folders = try FileManager.default.contentsOfDirectory(atPath: root.appending(path: "Tests").path).filter { $0.hasSuffix("Tests") }
        #expect(folders.count > 20)
        for folder in folders { #expect(script.contains(folder), "scripts/test.sh runs no \(folder)") }
    }

    @Test func `files stay under 400 lines`() throws {
        for folder in ["Sources", "Benchmarks", "Simulator", "Campaign", "Suite"] {
            for file in try sources(under: root.appending(path: folder)) {
                #expect(file.lines.count <= 400, "\(file.path) has \(file.lines.count) lines")
            }
        }
    }

    @Test func `nothing escapes quotes by characters, which hide a quote beside a combining mark`() throws {
        let banned = ["`", "'", #"\""#, #"\\"#].map { "replacing(\"\($0)\"" }
        for file in try sources(under: root.appending(path: "Sources")) {
            for line in file.lines where line.contains("replacing(") && banned.contains(where: { line.contains($0) }) {
                Issue.record("\(file.path): use Quoting for \(line)")
            }
        }
    }

    @Test func `sources hold no trap on input and no loose end`() throws {
        let banned = ["try!", " as! ", "fatalError(", "TODO", "FIXME", "XXX", "Thread.sleep", "usleep("]
        for folder in ["Sources", "Benchmarks", "Simulator", "Campaign", "Suite"] {
            for file in try sources(under: root.appending(path: folder)) {
                for (number, line) in file.lines.enumerated() {
                    for word in banned where line.contains(word) { Issue.record("\(file.path):\(number + 1) holds \(word)") }
                }
            }
        }
    }
}
