// swift-tools-version: 6.2
import PackageDescription

// The lists of imports below are the layer rules: ArchitectureTests fails on an import that is not listed here.

/// scripts/test.sh makes warnings errors. A user's build, perhaps with a later compiler, does not.
let strict = Context.environment["DDBNODE_STRICT"] == "1"

let settings: [SwiftSetting] =
    [
        .swiftLanguageMode(.v6),
        .enableUpcomingFeature("ExistentialAny"),
        .enableUpcomingFeature("InferIsolatedConformances"),
        .enableUpcomingFeature("InternalImportsByDefault"),
        .enableUpcomingFeature("MemberImportVisibility"),
        // These checks cost 7 % of a statement's time in the node. Debug builds, which the tests run, keep them.
        .unsafeFlags(["-enforce-exclusivity=unchecked"], .when(configuration: .release)),
    ] + (strict ? [.treatAllWarnings(as: .error)] : [])

/// The simulator runs thousands of clusters in a test, which takes twenty times as long without the optimizer.
let simulated = settings + [.unsafeFlags(["-O"], .when(configuration: .debug))]

let packages = [
    "ArgumentParser": "swift-argument-parser", "DequeModule": "swift-collections", "HeapModule": "swift-collections", "Logging": "swift-log",
]

func dependencies(_ imports: [String]) -> [Target.Dependency] {
    imports.map { name in packages[name].map { .product(name: name, package: $0) } ?? .target(name: name) }
}

func name(_ path: String) -> String { String(path.reversed().prefix { $0 != "/" }.reversed()) }

func module(
    _ path: String, _ imports: [String], settings: [SwiftSetting] = settings, resources: [Resource]? = nil, plugins: [Target.PluginUsage]? = nil
) -> Target {
    .target(name: name(path), dependencies: dependencies(imports), path: path, resources: resources, swiftSettings: settings, plugins: plugins)
}

/// A pure module does no I/O and reads no clock. It imports only other pure modules.
func pure(_ path: String, _ imports: [String], settings: [SwiftSetting] = settings) -> Target { module(path, imports, settings: settings) }

func program(_ path: String, _ imports: [String], named: String? = nil) -> Target {
    .executableTarget(name: named ?? name(path), dependencies: dependencies(imports), path: path, swiftSettings: settings)
}

func tests(_ path: String, _ imports: [String], exclude: [String] = [], resources: [Resource]? = nil, runs: [String] = []) -> Target {
    .testTarget(
        name: name(path), dependencies: dependencies(imports + runs), path: path, exclude: exclude, resources: resources, swiftSettings: settings)
}

func library(_ path: String, pkgConfig: String, apt: String) -> Target {
    .systemLibrary(name: name(path), path: path, pkgConfig: pkgConfig, providers: [.apt([apt])])
}

let product: [Target] = [
    program(
        "Sources/ddbnode",
        ["ArgumentParser", "ClusterModel", "Console", "NodeConfig", "NodeLogging", "NodeRuntime", "SystemIO", "TLS", "TextProtocol"]),

    module(
        "Sources/Node/NodeRuntime",
        [
            "BinlogFormat", "CSystem", "ClusterModel", "Consensus", "ConsistencyCheck", "Digests", "EventLoop", "HTTPFrontEnd", "Logging",
            "MariaDBConnector", "MariaDBServer", "Master", "Monitoring", "MySQLFrontEnd", "NodeConfig", "NodeCore", "NodeLogging", "NodeStorage",
            "PeerTransport", "Replication", "SessionRuntime", "Slave", "Snapshots", "StatementGate", "SystemIO", "TableChecksums", "Telemetry",
            "TextFrontEnd", "TextProtocol",
        ], plugins: ["BuildCommit"]),
    module(
        "Sources/Node/NodeCore",
        [
            "CSystem", "ClusterModel", "Consensus", "Digests", "EventLoop", "MariaDBConnector", "MariaDBServer", "NodeConfig", "NodeLogging",
            "NodeStorage", "Replication", "StatementGate", "SystemIO", "TLS", "Telemetry", "TextProtocol",
        ]),
    .plugin(name: "BuildCommit", capability: .buildTool(), path: "Sources/Node/BuildCommit"),

    module("Sources/Control/Console", ["CEdit", "CSystem", "ClusterModel", "EventLoop", "TLS", "TextProtocol"]),
    module(
        "Sources/Control/HTTPFrontEnd",
        [
            "ClusterModel", "EventLoop", "HTTPProtocol", "MariaDBConnector", "Monitoring", "MySQLProtocol", "NodeConfig", "SessionRuntime",
            "SystemIO", "TLS", "Telemetry", "TextProtocol",
        ], resources: [.embedInCode("Dashboard/dashboard.html"), .embedInCode("Dashboard/dashboard.js")]),
    module(
        "Sources/Control/Monitoring",
        [
            "ClusterModel", "Consensus", "EventLoop", "MariaDBConnector", "MariaDBServer", "NodeConfig", "NodeCore", "NodeLogging", "NodeStorage",
            "PeerTransport", "Replication", "SessionRuntime", "Telemetry",
        ]),
    module(
        "Sources/Control/ConsistencyCheck",
        [
            "ClusterModel", "Consensus", "Digests", "EventLoop", "MariaDBConnector", "NodeConfig", "NodeCore", "NodeLogging", "NodeStorage",
            "PeerTransport", "Replication", "SystemIO", "TableChecksums", "TextProtocol",
        ]),
    pure("Sources/Control/TableChecksums", ["ClusterModel"]),
    pure("Sources/Control/Telemetry", ["ClusterModel", "Consensus", "TextProtocol"]),

    module(
        "Sources/Sessions/MySQLFrontEnd",
        [
            "ClusterModel", "DequeModule", "Digests", "EventLoop", "MariaDBConnector", "MySQLProtocol", "NodeConfig", "NodeLogging", "SessionRuntime",
            "StatementGate", "SystemIO", "TLS", "TextProtocol",
        ]),
    module(
        "Sources/Sessions/TextFrontEnd",
        [
            "EventLoop", "MariaDBConnector", "MySQLProtocol", "NodeConfig", "NodeCore", "NodeLogging", "SessionRuntime", "SystemIO", "TLS",
            "TextProtocol",
        ]),
    module(
        "Sources/Sessions/SessionRuntime",
        [
            "BinlogFormat", "CSystem", "ClusterModel", "Consensus", "ConsistencyCheck", "DequeModule", "Digests", "EventLoop", "MariaDBConnector",
            "MySQLProtocol", "NodeConfig", "NodeCore", "NodeLogging", "NodeStorage", "StatementGate", "SystemIO", "TLS", "Telemetry", "TextProtocol",
        ]),
    pure("Sources/Sessions/StatementGate", ["ClusterModel"]),

    module(
        "Sources/Cluster/Master",
        [
            "BinlogFormat", "ClusterModel", "Consensus", "DequeModule", "Digests", "EventLoop", "MariaDBConnector", "NodeConfig", "NodeCore",
            "NodeLogging", "NodeStorage", "PeerTransport", "Replication", "Slave", "Snapshots", "SystemIO", "Telemetry", "TextProtocol",
        ]),
    module(
        "Sources/Cluster/Slave",
        [
            "BinlogFormat", "ClusterModel", "Consensus", "ConsistencyCheck", "Digests", "EventLoop", "MariaDBConnector", "MySQLProtocol",
            "NodeConfig", "NodeCore", "NodeLogging", "NodeStorage", "PeerTransport", "Replication", "Snapshots", "StatementGate", "SystemIO",
            "Telemetry", "TextProtocol",
        ]),
    module(
        "Sources/Cluster/Snapshots",
        [
            "ClusterModel", "Digests", "EventLoop", "MariaDBConnector", "MariaDBServer", "NodeConfig", "NodeCore", "NodeLogging", "NodeStorage",
            "PeerTransport", "Replication", "SystemIO", "TableChecksums", "Telemetry", "TextProtocol",
        ]),
    module(
        "Sources/Cluster/PeerTransport",
        [
            "ClusterModel", "Consensus", "Digests", "EventLoop", "NodeConfig", "NodeCore", "NodeLogging", "NodeStorage", "Replication", "SystemIO",
            "Telemetry",
        ]),
    pure("Sources/Cluster/Replication", ["BinlogFormat", "ClusterModel"]),
    pure("Sources/Cluster/Consensus", ["ClusterModel"], settings: simulated),

    module(
        "Sources/Storage/NodeStorage",
        ["BinlogFormat", "CSystem", "ClusterModel", "Consensus", "Digests", "EventLoop", "MySQLProtocol", "Replication", "SystemIO"]),

    module("Sources/MariaDB/MariaDBConnector", ["CMariaDB", "ClusterModel", "DequeModule", "Digests", "EventLoop", "MySQLProtocol", "SystemIO"]),
    module("Sources/MariaDB/MariaDBServer", ["CSystem", "ClusterModel", "SystemIO"]),

    pure("Sources/Protocols/BinlogFormat", ["ClusterModel"]),
    pure("Sources/Protocols/HTTPProtocol", []),
    pure("Sources/Protocols/MySQLProtocol", ["ClusterModel"]),
    pure("Sources/Protocols/TextProtocol", ["ClusterModel"]),

    pure("Sources/Model/ClusterModel", [], settings: simulated),

    module("Sources/Platform/Digests", ["COpenSSL", "CXXHash", "CZlib"]),
    module("Sources/Platform/EventLoop", ["CSystem", "HeapModule", "SystemIO"]),
    module("Sources/Platform/NodeConfig", ["ClusterModel", "SystemIO"]),
    module("Sources/Platform/NodeLogging", ["CSystem", "EventLoop", "Logging", "SystemIO", "TextProtocol"]),
    module("Sources/Platform/SystemIO", []),
    module("Sources/Platform/TLS", ["COpenSSL", "Digests", "EventLoop"]),
    .target(name: "CSystem", path: "Sources/Platform/C/CSystem"),
    library("Sources/Platform/C/CEdit", pkgConfig: "libedit", apt: "libedit-dev"),
    library("Sources/Platform/C/CMariaDB", pkgConfig: "libmariadb", apt: "libmariadb-dev"),
    library("Sources/Platform/C/COpenSSL", pkgConfig: "openssl", apt: "libssl-dev"),
    library("Sources/Platform/C/CXXHash", pkgConfig: "libxxhash", apt: "libxxhash-dev"),
    library("Sources/Platform/C/CZlib", pkgConfig: "zlib", apt: "zlib1g-dev"),
]

/// The scripts run these programs. They are not shipped.
let tools: [Target] = [
    program("Tests/Benchmarks/LoadGenerator", ["ArgumentParser", "CMariaDB", "CSystem", "EventLoop", "LoadGeneratorCore", "TLS"], named: "loadgen"),
    module("Tests/Benchmarks/LoadGeneratorCore", []),
    program("Tests/Simulator/Simulate", ["Simulation"], named: "simulate"),
    pure("Tests/Simulator/Simulation", ["ClusterModel", "Consensus"], settings: simulated),
    program("Tests/Faults/Campaign", ["ArgumentParser", "CampaignCore", "CampaignHarness", "ClusterModel"], named: "campaign"),
    pure("Tests/Faults/CampaignCore", ["Consensus"]),
    module("Tests/Faults/CampaignHarness", ["CMariaDB", "CSystem", "ClusterModel", "EventLoop", "TLS", "TextProtocol"]),
    program(
        "Tests/Compatibility/ServerSuite/Suite",
        ["ArgumentParser", "CMariaDB", "CampaignHarness", "ClusterModel", "MariaDBServer", "SuiteCore", "TextProtocol"], named: "suite"),
    pure("Tests/Compatibility/ServerSuite/SuiteCore", []),
]

/// This program links only with libFuzzer's runtime, which scripts/fuzz.sh supplies.
let fuzzer: Target = program(
    "Tests/Fuzz/Fuzz",
    [
        "BinlogFormat", "ClusterModel", "Consensus", "Digests", "EventLoop", "HTTPProtocol", "MySQLProtocol", "NodeConfig", "NodeStorage",
        "PeerTransport", "Replication", "SessionRuntime", "StatementGate", "TLS", "Telemetry", "TextProtocol",
    ], named: "fuzz")

let testTargets: [Target] = [
    module(
        "Tests/TestSupport",
        [
            "ClusterModel", "Consensus", "EventLoop", "Logging", "MariaDBConnector", "MariaDBServer", "NodeConfig", "NodeCore", "NodeLogging",
            "NodeStorage", "SystemIO",
        ]),
    tests("Tests/ArchitectureTests", []),
    tests("Tests/BinlogFormatTests", ["BinlogFormat", "ClusterModel"], resources: [.copy("Golden")]),
    tests("Tests/CampaignTests", ["CampaignCore"]),
    tests("Tests/ClusterModelTests", ["ClusterModel"]),
    tests(
        "Tests/ClusterTests", ["CMariaDB", "CSystem", "ClusterModel", "Digests", "MySQLProtocol", "Replication", "TextProtocol"], runs: ["ddbnode"]),
    tests(
        "Tests/CompatibilityTests",
        [
            "ClusterModel", "Consensus", "EventLoop", "MariaDBConnector", "NodeConfig", "NodeStorage", "PeerTransport", "Replication",
            "SessionRuntime", "TableChecksums", "Telemetry",
        ], exclude: ["Golden"]),
    tests("Tests/ConsensusTests", ["ClusterModel", "Consensus", "Simulation"]),
    tests("Tests/ConsoleTests", ["ClusterModel", "Console", "TextProtocol"]),
    tests("Tests/DigestsTests", ["Digests"]),
    tests("Tests/EventLoopTests", ["EventLoop", "SystemIO", "TestSupport"]),
    tests("Tests/HTTPProtocolTests", ["HTTPProtocol"]),
    tests("Tests/LoadGeneratorTests", ["LoadGeneratorCore"]),
    tests(
        "Tests/MariaDBConnectorTests",
        ["BinlogFormat", "ClusterModel", "EventLoop", "MariaDBConnector", "MySQLProtocol", "StatementGate", "SystemIO", "TestSupport"]),
    tests("Tests/MariaDBServerTests", ["ClusterModel", "MariaDBServer", "NodeConfig", "SystemIO"]),
    tests(
        "Tests/MasterTests",
        [
            "ClusterModel", "Consensus", "EventLoop", "MariaDBConnector", "Master", "NodeConfig", "NodeCore", "PeerTransport", "Replication",
            "Snapshots", "SystemIO", "TestSupport", "TextProtocol",
        ]),
    tests("Tests/MySQLFrontEndTests", ["MySQLFrontEnd", "MySQLProtocol", "TextProtocol"]),
    tests("Tests/MySQLProtocolTests", ["ClusterModel", "MySQLProtocol"], resources: [.copy("Golden")]),
    tests("Tests/NodeConfigTests", ["ClusterModel", "NodeConfig"]),
    tests("Tests/NodeLoggingTests", ["EventLoop", "NodeLogging", "TestSupport"]),
    tests("Tests/NodeRuntimeTests", ["NodeRuntime"]),
    tests(
        "Tests/NodeStorageTests",
        [
            "BinlogFormat", "ClusterModel", "Consensus", "Digests", "EventLoop", "MariaDBConnector", "NodeStorage", "Replication", "SystemIO",
            "TestSupport",
        ]),
    tests(
        "Tests/PeerTransportTests",
        ["ClusterModel", "Consensus", "EventLoop", "NodeConfig", "NodeCore", "NodeStorage", "PeerTransport", "TestSupport"]),
    tests("Tests/ReplicationTests", ["BinlogFormat", "ClusterModel", "Replication"]),
    tests(
        "Tests/SessionsTests",
        [
            "ClusterModel", "ConsistencyCheck", "EventLoop", "Logging", "MariaDBConnector", "MySQLProtocol", "NodeConfig", "NodeCore", "NodeLogging",
            "SessionRuntime", "StatementGate", "TestSupport", "TextFrontEnd", "TextProtocol",
        ]),
    tests(
        "Tests/SlaveTests",
        [
            "BinlogFormat", "ClusterModel", "Digests", "EventLoop", "Logging", "MariaDBConnector", "NodeLogging", "NodeStorage", "Replication",
            "Slave", "TestSupport",
        ]),
    tests("Tests/SnapshotsTests", ["ClusterModel", "EventLoop", "NodeStorage", "Replication", "Snapshots", "TestSupport", "TextProtocol"]),
    tests("Tests/StatementGateTests", ["ClusterModel", "StatementGate"]),
    tests("Tests/SuiteTests", ["SuiteCore"]),
    tests("Tests/TLSTests", ["EventLoop", "TLS"]),
    tests("Tests/TableChecksumsTests", ["ClusterModel", "TableChecksums"]),
    tests("Tests/TelemetryTests", ["ClusterModel", "Consensus", "Telemetry"]),
    tests("Tests/TextProtocolTests", ["ClusterModel", "TextProtocol"]),
]

let package = Package(
    name: "ddbnode",
    products: [.executable(name: "ddbnode", targets: ["ddbnode"])],
    dependencies: [
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.5.0"),
        .package(url: "https://github.com/apple/swift-collections", from: "1.1.0"),
        .package(url: "https://github.com/apple/swift-log", from: "1.6.0"),
    ],
    targets: product + tools + testTargets + (Context.environment["DDBNODE_FUZZ"] == "1" ? [fuzzer] : [])
)
