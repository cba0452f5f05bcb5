// swift-tools-version: 6.2
import PackageDescription

// Warnings are errors where the project checks itself (scripts/test.sh sets this), not for whoever builds it with a later compiler.
let strict = Context.environment["DDBNODE_STRICT"] == "1"

let settings: [SwiftSetting] =
    [
        .swiftLanguageMode(.v6),
        .enableUpcomingFeature("ExistentialAny"),
        .enableUpcomingFeature("InferIsolatedConformances"),
        .enableUpcomingFeature("InternalImportsByDefault"),
        .enableUpcomingFeature("MemberImportVisibility"),
        // Debug builds, which the tests run, keep these checks; they are 7 % of a statement's time in the node.
        .unsafeFlags(["-enforce-exclusivity=unchecked"], .when(configuration: .release)),
    ] + (strict ? [.treatAllWarnings(as: .error)] : [])

/// What the simulator executes. Thousands of simulated clusters are a test, which takes twenty times as long without the optimizer.
let simulated = settings + [.unsafeFlags(["-O"], .when(configuration: .debug))]

func target(_ name: String, _ dependencies: [Target.Dependency] = [], settings: [SwiftSetting] = settings) -> Target {
    .target(name: name, dependencies: dependencies, swiftSettings: settings)
}

func tests(_ name: String, _ dependencies: [Target.Dependency], resources: [Resource]? = nil) -> Target {
    .testTarget(name: name, dependencies: dependencies, resources: resources, swiftSettings: settings)
}

let deque = Target.Dependency.product(name: "DequeModule", package: "swift-collections")
let heap = Target.Dependency.product(name: "HeapModule", package: "swift-collections")
let log = Target.Dependency.product(name: "Logging", package: "swift-log")
let argumentParser = Target.Dependency.product(name: "ArgumentParser", package: "swift-argument-parser")

/// Parsers under libFuzzer, which scripts/fuzz.sh builds: without its runtime this can't be linked.
let fuzzed: [Target] =
    Context.environment["DDBNODE_FUZZ"] == "1"
    ? [
        .executableTarget(
            name: "fuzz",
            dependencies: [
                "BinlogFormat", "ClusterModel", "Digests", "EventLoop", "Failover", "LineProtocol", "MySQLProtocol", "NodeConfig", "NodeStorage",
                "Peering", "HTTPProtocol", "Telemetry", "Replication", "Sessions", "StatementGate", "TLS",
            ],
            path: "Fuzz/Fuzz", swiftSettings: settings)
    ] : []

let package = Package(
    name: "ddbnode",
    products: [.executable(name: "ddbnode", targets: ["ddbnode"])],
    dependencies: [
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.5.0"),
        .package(url: "https://github.com/apple/swift-collections", from: "1.1.0"),
        .package(url: "https://github.com/apple/swift-log", from: "1.6.0"),
    ],
    targets: [
        // C: the system's libraries, and what Swift can't spell of them.
        .systemLibrary(name: "CMariaDB", pkgConfig: "libmariadb", providers: [.apt(["libmariadb-dev"])]),
        .systemLibrary(name: "CEdit", pkgConfig: "libedit", providers: [.apt(["libedit-dev"])]),
        .systemLibrary(name: "COpenSSL", pkgConfig: "openssl", providers: [.apt(["libssl-dev"])]),
        .systemLibrary(name: "CZlib", pkgConfig: "zlib", providers: [.apt(["zlib1g-dev"])]),
        .systemLibrary(name: "CXXHash", pkgConfig: "libxxhash", providers: [.apt(["libxxhash-dev"])]),
        .target(name: "CSystem"),

        // Pure: the standard library only; time and randomness come in as values.
        target("ClusterModel", settings: simulated),
        target("LineProtocol", ["ClusterModel"]),
        target("StatementGate", ["ClusterModel"]),
        target("BinlogFormat", ["ClusterModel"]),
        target("MySQLProtocol", ["ClusterModel"]),
        target("Replication", ["ClusterModel", "BinlogFormat"]),
        target("Failover", ["ClusterModel"], settings: simulated),
        target("Verification", ["ClusterModel"]),
        target("HTTPProtocol"),
        target("Telemetry", ["ClusterModel", "LineProtocol", "Failover"]),

        // Edge: each wraps one thing of the outside world.
        target("SystemIO"),
        target("NodeConfig", ["ClusterModel", "SystemIO"]),
        target("EventLoop", ["CSystem", "SystemIO", heap]),
        target("Digests", ["COpenSSL", "CZlib", "CXXHash"]),
        target("TLS", ["COpenSSL", "EventLoop", "Digests"]),
        target("MariaDBConnector", ["SystemIO", "CMariaDB", "EventLoop", "Digests", "ClusterModel", "MySQLProtocol", deque]),
        target("MariaDBServer", ["CSystem", "SystemIO", "ClusterModel"]),

        // Assembly: the drivers that feed the machines, and the program.
        target("NodeLogging", ["SystemIO", "LineProtocol", "CSystem", "EventLoop", log]),
        target(
            "NodeStorage",
            ["SystemIO", "ClusterModel", "BinlogFormat", "MySQLProtocol", "Replication", "Failover", "EventLoop", "Digests", "CSystem"]),
        target(
            "NodeCore",
            [
                "SystemIO", "Telemetry",
                "ClusterModel", "LineProtocol", "Replication", "Failover", "NodeConfig", "TLS", "EventLoop", "Digests", "MariaDBConnector",
                "MariaDBServer",
                "CSystem", "StatementGate", "NodeLogging", "NodeStorage",
            ]),
        target(
            "Peering",
            [
                "SystemIO", "Telemetry", "ClusterModel", "Replication", "Failover", "NodeConfig", "EventLoop", "Digests", "NodeLogging",
                "NodeStorage",
                "NodeCore",
            ]),
        target(
            "Verifying",
            [
                "SystemIO",
                "ClusterModel", "LineProtocol", "Verification", "Failover", "NodeConfig", "EventLoop", "Digests", "MariaDBConnector", "NodeLogging",
                "NodeStorage", "NodeCore", "Peering", "Replication",
            ]),
        target(
            "Snapshots",
            [
                "SystemIO", "Telemetry",
                "ClusterModel", "LineProtocol", "Verification", "Replication", "NodeConfig", "EventLoop", "Digests", "MariaDBConnector",
                "MariaDBServer", "NodeLogging", "NodeStorage", "NodeCore", "Peering",
            ]),
        target(
            "Following",
            [
                "SystemIO", "Telemetry",
                "ClusterModel", "LineProtocol", "BinlogFormat", "MySQLProtocol", "Replication", "Failover", "StatementGate", "NodeConfig",
                "EventLoop", "Digests", "MariaDBConnector", "NodeLogging", "NodeStorage", "NodeCore", "Peering", "Snapshots", "Verifying",
            ]),
        target(
            "Leading",
            [
                "SystemIO", "Telemetry",
                "ClusterModel", "LineProtocol", "BinlogFormat", "MySQLProtocol", "Replication", "Failover", "NodeConfig", "EventLoop", "Digests",
                "MariaDBConnector", "NodeLogging", "NodeStorage", "NodeCore", "Peering", "Snapshots", "Following", deque,
            ]),
        target(
            "Sessions",
            [
                "SystemIO", "Telemetry",
                "ClusterModel", "BinlogFormat", "MySQLProtocol", "CSystem", "LineProtocol", "StatementGate", "Failover", "Verification", "NodeConfig",
                "TLS", "EventLoop", "Digests", "MariaDBConnector", "NodeLogging", "NodeStorage", "NodeCore", "Verifying", deque,
            ]),
        target(
            "TextFrontEnd",
            [
                "SystemIO", "LineProtocol", "NodeConfig", "MySQLProtocol", "TLS", "EventLoop", "MariaDBConnector", "NodeLogging", "NodeCore",
                "Sessions",
            ]),
        target(
            "MySQLFrontEnd",
            [
                "SystemIO", "ClusterModel", "LineProtocol", "NodeConfig", "MySQLProtocol", "EventLoop", "TLS", "Digests", "MariaDBConnector",
                "NodeLogging", "NodeCore", "StatementGate", "Sessions", deque,
            ]),
        target(
            "Observing",
            [
                "ClusterModel", "Failover", "Replication", "Telemetry", "NodeConfig", "EventLoop", "MariaDBConnector", "MariaDBServer", "NodeLogging",
                "NodeStorage", "NodeCore", "Peering", "Sessions",
            ]),
        .target(
            name: "HTTPFrontEnd",
            dependencies: [
                "SystemIO", "ClusterModel", "LineProtocol", "MySQLProtocol", "HTTPProtocol", "Telemetry", "NodeConfig", "EventLoop", "TLS",
                "MariaDBConnector", "Sessions", "Observing",
            ], resources: [.embedInCode("Dashboard/dashboard.html"), .embedInCode("Dashboard/dashboard.js")], swiftSettings: settings),
        .plugin(name: "BuildCommit", capability: .buildTool(), path: "Sources/BuildCommit"),
        .target(
            name: "NodeRuntime",
            dependencies: [
                "SystemIO", "Telemetry", "Observing", "HTTPFrontEnd",
                "ClusterModel", "LineProtocol", "StatementGate", "BinlogFormat", "MySQLProtocol", "Replication", "Failover", "NodeConfig",
                "EventLoop", "Verification", "NodeStorage", "NodeLogging", "NodeCore", "Peering", "Verifying", "Snapshots", "Following", "Leading",
                "Sessions", "TextFrontEnd", "MySQLFrontEnd",
                "Digests", "MariaDBConnector", "MariaDBServer", "CSystem", log,
            ], swiftSettings: settings, plugins: ["BuildCommit"]),
        target("Console", ["ClusterModel", "LineProtocol", "EventLoop", "TLS", "CEdit", "CSystem"]),
        .executableTarget(
            name: "ddbnode",
            dependencies: [
                "SystemIO", "NodeConfig", "NodeRuntime", "NodeLogging", "LineProtocol", "TLS", "Console", "ClusterModel", log, argumentParser,
            ],
            swiftSettings: settings),

        // The benchmark's load generator; no product, so it is not shipped.
        .target(name: "LoadGeneratorCore", path: "Benchmarks/LoadGeneratorCore", swiftSettings: settings),
        .executableTarget(
            name: "loadgen", dependencies: ["LoadGeneratorCore", "EventLoop", "TLS", "CMariaDB", "CSystem", argumentParser],
            path: "Benchmarks/LoadGenerator",
            swiftSettings: settings),

        // The simulator of failovers; no product either.
        .target(name: "Simulation", dependencies: ["Failover", "ClusterModel"], path: "Simulator/Simulation", swiftSettings: simulated),
        .executableTarget(name: "simulate", dependencies: ["Simulation"], path: "Simulator/Simulate", swiftSettings: settings),

        // The fault campaign: real processes under load and faults; no product either.
        .target(name: "CampaignCore", dependencies: ["Failover"], path: "Campaign/CampaignCore", swiftSettings: settings),
        .target(
            name: "CampaignHarness", dependencies: ["ClusterModel", "LineProtocol", "EventLoop", "TLS", "CMariaDB", "CSystem"],
            path: "Campaign/CampaignHarness",
            swiftSettings: settings),
        .executableTarget(
            name: "campaign", dependencies: ["CampaignCore", "CampaignHarness", "ClusterModel", argumentParser], path: "Campaign/Campaign",
            swiftSettings: settings),

        // MariaDB's own test files, run on a cluster and on a plain server; no product either.
        .target(name: "SuiteCore", path: "Suite/SuiteCore", swiftSettings: settings),
        .executableTarget(
            name: "suite",
            dependencies: ["SuiteCore", "CampaignHarness", "ClusterModel", "LineProtocol", "MariaDBServer", "CMariaDB", argumentParser],
            path: "Suite/Suite", swiftSettings: settings),

        // Tests, a target a tier or module, and what several of them use.
        .target(
            name: "TestSupport",
            dependencies: [
                "SystemIO", "EventLoop", "MariaDBServer", "MariaDBConnector", "ClusterModel", "Failover", "NodeConfig", "NodeCore", "NodeLogging",
                "NodeStorage",
            ], path: "Tests/Support",
            swiftSettings: settings),
        tests("ArchitectureTests", []),
        tests("ClusterModelTests", ["ClusterModel"]),
        tests("StatementGateTests", ["StatementGate", "ClusterModel"]),
        tests("BinlogFormatTests", ["BinlogFormat", "ClusterModel"], resources: [.copy("Golden")]),
        tests("MySQLProtocolTests", ["MySQLProtocol", "ClusterModel"], resources: [.copy("Golden")]),
        tests("VerificationTests", ["Verification", "ClusterModel"]),
        tests("ReplicationTests", ["Replication", "BinlogFormat", "ClusterModel"]),
        tests("FailoverTests", ["Failover", "Simulation", "ClusterModel"]),
        tests("LineProtocolTests", ["LineProtocol", "ClusterModel"]),
        tests("HTTPProtocolTests", ["HTTPProtocol"]),
        tests("TelemetryTests", ["Telemetry", "ClusterModel", "Failover"]),
        tests("NodeConfigTests", ["NodeConfig", "ClusterModel"]),
        tests("MariaDBServerTests", ["MariaDBServer", "SystemIO", "ClusterModel", "NodeConfig"]),
        tests("LoadGeneratorTests", ["LoadGeneratorCore"]),
        tests("CampaignTests", ["CampaignCore"]),
        tests("SuiteTests", ["SuiteCore"]),
        tests("DigestsTests", ["Digests"]),
        tests("EventLoopTests", ["SystemIO", "EventLoop", "TestSupport"]),
        tests(
            "MariaDBConnectorTests",
            ["SystemIO", "MariaDBConnector", "StatementGate", "MySQLProtocol", "EventLoop", "ClusterModel", "BinlogFormat", "TestSupport"]),
        tests("NodeLoggingTests", ["SystemIO", "NodeLogging", "EventLoop", "TestSupport", log]),
        tests(
            "NodeStorageTests",
            [
                "SystemIO", "NodeStorage", "MariaDBConnector", "EventLoop", "Replication", "BinlogFormat", "Failover", "ClusterModel", "Digests",
                "TestSupport",
            ]),
        tests("PeeringTests", ["Peering", "Failover", "ClusterModel", "EventLoop", "NodeConfig", "NodeStorage", "TestSupport"]),
        tests("SnapshotsTests", ["Snapshots", "NodeStorage", "Replication", "ClusterModel", "EventLoop", "TestSupport"]),
        tests(
            "FollowingTests",
            [
                "SystemIO",
                "Following", "NodeStorage", "NodeLogging", "MariaDBConnector", "EventLoop", "Replication", "BinlogFormat", "Failover", "ClusterModel",
                "Digests", "TestSupport", log,
            ]),
        tests(
            "LeadingTests",
            [
                "SystemIO", "Leading", "NodeCore", "NodeStorage", "Peering", "Snapshots", "LineProtocol", "Replication", "Failover", "ClusterModel",
                "EventLoop",
                "TestSupport",
            ]),
        tests(
            "SessionsTests",
            [
                "SystemIO",
                "Sessions", "TextFrontEnd", "StatementGate", "LineProtocol", "MySQLProtocol", "MariaDBConnector", "NodeConfig", "NodeCore",
                "NodeLogging",
                "Verifying", "ClusterModel", "EventLoop", "TestSupport",
            ]),
        .testTarget(
            name: "CompatibilityTests",
            dependencies: [
                "ClusterModel", "EventLoop", "Failover", "MariaDBConnector", "NodeConfig", "NodeStorage", "Peering", "Replication", "Sessions",
                "Telemetry", "Verification",
            ], exclude: ["Golden"], swiftSettings: settings),
        tests("TLSTests", ["TLS", "EventLoop"]),
        tests("MySQLFrontEndTests", ["MySQLFrontEnd", "LineProtocol", "MySQLProtocol"]),
        tests("NodeRuntimeTests", ["NodeRuntime", "ClusterModel"]),
        tests("ConsoleTests", ["Console", "LineProtocol", "ClusterModel"]),
        // Whole clusters of the built program: it must be there when they run.
        tests("ClusterTests", ["ddbnode", "Digests", "LineProtocol", "MySQLProtocol", "Replication", "ClusterModel", "CSystem", "CMariaDB"]),
    ] + fuzzed
)
