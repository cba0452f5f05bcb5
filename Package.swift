// swift-tools-version: 6.2
import PackageDescription

// The lists of imports below are the layer rules: ArchitectureTests fails on an import that is not listed here.

/// These flags are here and not in a script, so that `swift build`, `swift test` and the scripts reuse each other's
/// work. `DDBNODE_DEBUG_INFO=1` keeps what a debugger needs.
let lean: [String] =
    Context.environment["DDBNODE_DEBUG_INFO"] == "1"
    ? [] : ["-Xfrontend", "-gnone", "-Xfrontend", "-disable-llvm-verify"]

/// One compiler process for a module takes half the time of one for every few files.
let wholeModule: [String] = [
    "-whole-module-optimization", "-disable-batch-mode", "-no-emit-module-separately-wmo", "-num-threads", "2",
]

/// A change of one file recompiles only that file, which matters in a large module.
let incremental: [SwiftSetting] = [
    .swiftLanguageMode(.v6),
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("InferIsolatedConformances"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("MemberImportVisibility"),
    // These checks cost 7 % of a statement's time in the node. Debug builds, which the tests run, keep them.
    .unsafeFlags(["-enforce-exclusivity=unchecked"] + lean, .when(configuration: .release)),
    .unsafeFlags(lean + ["-index-ignore-system-modules"], .when(configuration: .debug)),
]

let settings: [SwiftSetting] = incremental + [.unsafeFlags(wholeModule, .when(configuration: .debug))]

/// The simulator runs thousands of clusters in a test, which takes twenty times as long without the optimizer.
let simulated = settings + [.unsafeFlags(["-O"], .when(configuration: .debug))]

/// The optimizer takes two thirds of a release build's time. These modules run no code per statement, row or
/// transaction, so they go without.
let unoptimized: Set = [
    "AdminAPI", "AdminClient", "AdminService", "ClusterConfig", "ConsistencyCheck", "DataDirectory", "JoinTokens",
    "Maintenance", "NodeConfig", "Provisioning", "TableChecksums",
]

/// Release builds are optimized by the counts that `scripts/profile.sh` has recorded. A function that has changed since
/// then goes without.
let profileGuided: [String] = {
    #if compiler(>=6.3)
        // The compiler's driver accepts these options, but does not pass them on.
        guard Context.environment["DDBNODE_RECORD_PROFILE"] != "1" else {
            return ["-Xfrontend", "-ir-profile-generate"]
        }
        return [
            "-Xfrontend", "-ir-profile-use=\(Context.packageDirectory)/scripts/release.profdata", "-Xllvm",
            "-no-pgo-warn-mismatch",
        ]
    #else
        return []
    #endif
}()

let packages = [
    "ArgumentParser": "swift-argument-parser", "DequeModule": "swift-collections", "HeapModule": "swift-collections",
    "Logging": "swift-log",
]

func dependencies(_ imports: [String]) -> [Target.Dependency] {
    imports.map { name in packages[name].map { .product(name: name, package: $0) } ?? .target(name: name) }
}

func name(_ path: String) -> String { String(path.reversed().prefix { $0 != "/" }.reversed()) }

func module(
    _ path: String,
    _ imports: [String],
    settings: [SwiftSetting] = settings,
    resources: [Resource]? = nil,
    plugins: [Target.PluginUsage]? = nil
) -> Target {
    let optimization: [String] =
        unoptimized.contains(name(path)) ? ["-Onone"] : path.hasPrefix("Sources/") ? profileGuided : []
    let settings = settings + [.unsafeFlags(optimization, .when(configuration: .release))]
    return .target(
        name: name(path),
        dependencies: dependencies(imports),
        path: path,
        resources: resources,
        swiftSettings: settings,
        plugins: plugins
    )
}

/// A pure module does no I/O and reads no clock. It imports only other pure modules.
func pure(_ path: String, _ imports: [String], settings: [SwiftSetting] = settings) -> Target {
    module(path, imports, settings: settings)
}

func program(_ path: String, _ imports: [String], named: String? = nil) -> Target {
    .executableTarget(
        name: named ?? name(path),
        dependencies: dependencies(imports),
        path: path,
        swiftSettings: settings
    )
}

func tests(
    _ path: String,
    _ imports: [String],
    exclude: [String] = [],
    resources: [Resource]? = nil,
    runs: [String] = [],
    named: String? = nil,
    settings: [SwiftSetting] = settings
) -> Target {
    .testTarget(
        name: named ?? name(path),
        dependencies: dependencies(imports + runs),
        path: path,
        exclude: exclude,
        resources: resources,
        swiftSettings: settings
    )
}

func library(_ path: String, pkgConfig: String?, apt: String) -> Target {
    .systemLibrary(name: name(path), path: path, pkgConfig: pkgConfig, providers: [.apt([apt])])
}

let product: [Target] = [
    program(
        "Sources/ddbnode",
        [
            "AdminAPI", "AdminClient", "ArgumentParser", "BackupRepository", "BlockingClient", "CSystem",
            "ClusterConfig", "ClusterModel", "Console", "EventLoop", "Import", "JSONCoding", "JoinTokens",
            "LocalDatabase", "Maintenance", "NodeConfig", "NodeLogging", "NodeRuntime", "Provisioning", "Restore",
            "SystemIO", "TLS", "Telemetry",
        ]
    ),

    module(
        "Sources/Node/NodeRuntime",
        [
            "AdminAPI", "AdminService", "Authentication", "Backup", "BackupMachine", "BlockingClient", "ByteCoding",
            "CSystem", "ClusterConfig", "ClusterModel", "Consensus", "ConsistencyCheck", "DataDirectory", "Digests",
            "EventLoop", "GatewayMachine", "HTTPFrontEnd", "JSONCoding", "JoinTokens", "LocalDatabase", "Logging",
            "MariaDBConnector", "MariaDBServer", "Master", "Monitoring", "MySQLFrontEnd", "MySQLProtocol", "NodeConfig",
            "NodeCore", "NodeLogging", "PeerProtocol", "PeerTransport", "Replication", "ReplicationLog", "SeriesCheck",
            "SessionMachine", "SessionRuntime", "Slave", "SlaveMachine", "Snapshots", "StatementGate", "SystemIO",
            "TLS", "TableChecksums", "Telemetry", "TextFrontEnd", "TextProtocol",
        ],
        plugins: ["BuildCommit"]
    ),
    module(
        "Sources/Node/NodeCore",
        [
            "AdminAPI", "ByteCoding", "ClusterModel", "Consensus", "DataDirectory", "Digests", "EventLoop",
            "JSONCoding", "LocalDatabase", "MariaDBConnector", "NodeConfig", "NodeLogging", "Replication",
            "ReplicationLog", "StatementGate", "SystemIO", "TLS", "Telemetry",
        ]
    ),
    .plugin(name: "BuildCommit", capability: .buildTool(), path: "Sources/Node/BuildCommit"),

    pure("Sources/Control/AdminAPI", ["ClusterModel", "JSONCoding", "Telemetry"]),
    module(
        "Sources/Control/AdminService",
        ["AdminAPI", "Authentication", "ClusterModel", "EventLoop", "NodeCore", "NodeLogging"]
    ),
    module(
        "Sources/Control/AdminClient",
        [
            "AdminAPI", "ByteCoding", "ClusterModel", "Console", "Digests", "JSONCoding", "Maintenance", "NodeConfig",
            "NodeLogging", "SystemIO", "Telemetry",
        ]
    ),
    pure("Sources/Control/Maintenance", ["AdminAPI", "ClusterModel", "JSONCoding", "Telemetry"]),
    module("Sources/Control/JoinTokens", ["AdminAPI", "ByteCoding", "ClusterModel", "DataDirectory", "Digests"]),
    module(
        "Sources/Control/Provisioning",
        [
            "AdminAPI", "AdminClient", "BackupRepository", "BlockingClient", "ByteCoding", "ClusterConfig",
            "ClusterModel", "Consensus", "Console", "DataDirectory", "Digests", "EventLoop", "JSONCoding", "JoinTokens",
            "LocalDatabase", "Logging", "Maintenance", "MariaDBConnector", "MariaDBServer", "NodeConfig", "NodeLogging",
            "Replication", "Restore", "SeriesCheck", "SystemIO", "TLS", "Telemetry",
        ]
    ),
    module(
        "Sources/Control/Console",
        ["ByteCoding", "CEdit", "CSystem", "ClusterModel", "EventLoop", "StatementGate", "TLS", "TextProtocol"]
    ),
    module(
        "Sources/Control/HTTPFrontEnd",
        [
            "AdminAPI", "AdminService", "Authentication", "ClusterModel", "EventLoop", "HTTPProtocol", "JSONCoding",
            "Monitoring", "NodeConfig", "NodeCore", "NodeLogging", "SessionRuntime", "SystemIO", "TLS", "Telemetry",
        ],
        resources: [
            .embedInCode("Dashboard/dashboard.html"), .embedInCode("Dashboard/dashboard.js"),
            .embedInCode("Dashboard/activity.js"),
        ]
    ),
    module(
        "Sources/Control/Monitoring",
        [
            "CurlClient", "ClusterModel", "Consensus", "DataDirectory", "Digests", "EventLoop", "JSONCoding",
            "LocalDatabase", "MariaDBServer", "NodeConfig", "NodeCore", "NodeLogging", "PeerProtocol", "PeerTransport",
            "Replication", "SessionRuntime", "SystemIO", "Telemetry",
        ]
    ),
    module(
        "Sources/Control/ConsistencyCheck",
        [
            "AdminAPI", "BlockingClient", "ByteCoding", "ClusterModel", "Consensus", "DataDirectory", "Digests",
            "EventLoop", "LocalDatabase", "MariaDBConnector", "MariaDBServer", "NodeConfig", "NodeCore", "NodeLogging",
            "PeerProtocol", "PeerTransport", "Replication", "SchemaCatalog", "SystemIO", "TableChecksums", "Telemetry",
        ]
    ),
    pure("Sources/Control/TableChecksums", ["ClusterModel", "SchemaCatalog"]),
    pure("Sources/Control/Telemetry", ["ClusterModel", "Consensus", "JSONCoding"]),

    module(
        "Sources/Sessions/MySQLFrontEnd",
        [
            "Authentication", "ClusterModel", "DequeModule", "Digests", "EventLoop", "MariaDBConnector",
            "MySQLProtocol", "NodeConfig", "NodeCore", "NodeLogging", "SessionMachine", "SessionRuntime",
            "StatementGate", "SystemIO", "TLS", "TextProtocol",
        ]
    ),
    module(
        "Sources/Sessions/TextFrontEnd",
        [
            "Authentication", "ClusterModel", "EventLoop", "MariaDBConnector", "MySQLProtocol", "NodeConfig",
            "NodeCore", "NodeLogging", "PeerProtocol", "SessionMachine", "SessionRuntime", "SystemIO", "TLS",
            "TextProtocol",
        ]
    ),
    module(
        "Sources/Sessions/SessionRuntime",
        [
            "AdminAPI", "AdminService", "Authentication", "BinlogFormat", "ByteCoding", "CSystem", "ClusterModel",
            "Consensus", "DequeModule", "Digests", "EventLoop", "LocalDatabase", "MariaDBConnector", "MySQLProtocol",
            "NodeConfig", "NodeCore", "NodeLogging", "PeerProtocol", "ReplicationLog", "SchemaCatalog",
            "SessionMachine", "StatementGate", "SystemIO", "TLS", "Telemetry", "TextProtocol",
        ]
    ),
    pure("Sources/Sessions/SessionMachine", ["ClusterModel", "MySQLProtocol", "StatementGate"]),
    module(
        "Sources/Sessions/Authentication",
        [
            "ByteCoding", "CSystem", "ClusterModel", "Digests", "EventLoop", "MariaDBConnector", "MySQLProtocol",
            "NodeConfig", "NodeCore", "NodeLogging", "SystemIO",
        ]
    ),
    pure("Sources/Sessions/StatementGate", ["ByteCoding", "ClusterModel"]),

    module(
        "Sources/Cluster/Master",
        [
            "AdminAPI", "BinlogFormat", "ClusterModel", "Consensus", "DataDirectory", "DequeModule", "Digests",
            "EventLoop", "LocalDatabase", "MariaDBConnector", "MariaDBServer", "NodeConfig", "NodeCore", "NodeLogging",
            "PeerProtocol", "PeerTransport", "Replication", "ReplicationLog", "SchemaCatalog", "Slave", "SlaveMachine",
            "Snapshots", "SystemIO", "Telemetry",
        ]
    ),
    module(
        "Sources/Cluster/Slave",
        [
            "AdminAPI", "BinlogFormat", "ClusterModel", "Consensus", "ConsistencyCheck", "DataDirectory", "Digests",
            "EventLoop", "LocalDatabase", "MariaDBConnector", "MariaDBServer", "MySQLProtocol", "NodeConfig",
            "NodeCore", "NodeLogging", "PeerTransport", "Replication", "ReplicationLog", "SchemaCatalog",
            "SlaveMachine", "Snapshots", "SystemIO", "Telemetry",
        ]
    ),
    module(
        "Sources/Cluster/Snapshots",
        [
            "AdminAPI", "ClusterModel", "Consensus", "DataDirectory", "Digests", "EventLoop", "LocalDatabase",
            "MariaDBConnector", "MariaDBServer", "NodeConfig", "NodeCore", "NodeLogging", "PeerTransport",
            "Replication", "ReplicationLog", "SlaveMachine", "SystemIO", "Telemetry",
        ]
    ),
    module(
        "Sources/Cluster/PeerTransport",
        [
            "ClusterModel", "Consensus", "DataDirectory", "Digests", "EventLoop", "JSONCoding", "NodeConfig",
            "NodeCore", "NodeLogging", "PeerProtocol", "Replication", "SystemIO", "TLS", "Telemetry",
        ]
    ),
    pure("Sources/Cluster/GatewayMachine", ["ClusterModel", "PeerProtocol"], settings: simulated),
    pure("Sources/Cluster/SlaveMachine", ["ClusterModel", "Consensus", "Replication"], settings: simulated),
    pure("Sources/Cluster/BackupMachine", ["ClusterModel"]),
    pure("Sources/Cluster/Replication", ["BinlogFormat", "ClusterModel"], settings: simulated),
    pure("Sources/Cluster/Consensus", ["ClusterModel"], settings: simulated),

    module(
        "Sources/Storage/ReplicationLog",
        [
            "AdminAPI", "BinlogFormat", "CSystem", "ClusterModel", "Consensus", "DataDirectory", "Digests", "EventLoop",
            "LocalDatabase", "MariaDBConnector", "MariaDBServer", "MySQLProtocol", "NodeConfig", "NodeLogging",
            "Replication", "SchemaCatalog", "SystemIO",
        ]
    ),
    module(
        "Sources/Storage/ClusterConfig",
        ["ByteCoding", "ClusterModel", "DataDirectory", "Digests", "JSONCoding", "NodeConfig", "SystemIO"]
    ),
    module(
        "Sources/Storage/DataDirectory",
        ["CSystem", "ClusterModel", "Consensus", "Digests", "EventLoop", "SystemIO"]
    ),

    module(
        "Sources/MariaDB/LocalDatabase",
        [
            "BinlogFormat", "ByteCoding", "CSystem", "ClusterModel", "Consensus", "DataDirectory", "Digests",
            "EventLoop", "MariaDBConnector", "MariaDBServer", "NodeConfig", "NodeLogging", "SchemaCatalog",
            "StatementGate", "SystemIO", "TLS",
        ]
    ),
    module(
        "Sources/MariaDB/Import",
        [
            "AdminAPI", "BinlogFormat", "BlockingClient", "ByteCoding", "CSystem", "ClusterModel", "Console", "Digests",
            "ImportMachine", "JSONCoding", "LocalDatabase", "NodeConfig", "SchemaCatalog", "SeriesCheck",
            "StatementGate", "SystemIO",
        ]
    ),
    module(
        "Sources/MariaDB/SeriesCheck",
        ["AdminAPI", "BlockingClient", "ClusterModel", "MariaDBServer", "StatementGate", "SystemIO"]
    ),
    pure("Sources/MariaDB/SchemaCatalog", ["ClusterModel", "StatementGate"]),
    pure("Sources/MariaDB/ImportMachine", ["AdminAPI", "ClusterModel"]),
    module(
        "Sources/MariaDB/BlockingClient",
        [
            "AdminAPI", "BinlogFormat", "ByteCoding", "CMariaDB", "ClusterModel", "LocalDatabase", "SchemaCatalog",
            "StatementGate", "SystemIO", "TableChecksums",
        ]
    ),
    module(
        "Sources/MariaDB/Restore",
        [
            "AdminAPI", "BackupRepository", "BinlogFormat", "BlockingClient", "CSystem", "ClusterModel", "Digests",
            "JSONCoding", "LocalDatabase", "MariaDBServer", "NodeConfig", "SchemaCatalog", "StatementGate", "SystemIO",
        ]
    ),
    module(
        "Sources/Storage/BackupRepository",
        [
            "AdminAPI", "BinlogFormat", "BlockingClient", "ByteCoding", "CZstd", "ClusterModel", "CurlClient",
            "Digests", "JSONCoding", "NodeConfig", "NodeLogging", "StatementGate", "SystemIO",
        ]
    ),
    module(
        "Sources/Cluster/Backup",
        [
            "AdminAPI", "BackupMachine", "BackupRepository", "BlockingClient", "ClusterConfig", "ClusterModel",
            "Consensus", "DataDirectory", "Digests", "EventLoop", "LocalDatabase", "MariaDBConnector", "MariaDBServer",
            "NodeConfig", "NodeCore", "NodeLogging", "ReplicationLog", "Restore", "SlaveMachine", "Snapshots",
            "SystemIO", "Telemetry",
        ]
    ),
    module(
        "Sources/MariaDB/MariaDBConnector",
        [
            "ByteCoding", "CMariaDB", "ClusterModel", "DequeModule", "Digests", "EventLoop", "MySQLProtocol",
            "SystemIO",
        ]
    ),
    module("Sources/MariaDB/MariaDBServer", ["CSystem", "ClusterModel", "EventLoop", "JSONCoding", "SystemIO"]),

    pure("Sources/Protocols/BinlogFormat", ["ByteCoding", "ClusterModel"]),
    pure("Sources/Protocols/ByteCoding", []),
    pure("Sources/Protocols/HTTPProtocol", ["ByteCoding"]),
    pure("Sources/Protocols/JSONCoding", ["ByteCoding"]),
    pure("Sources/Protocols/MySQLProtocol", ["ByteCoding", "ClusterModel"]),
    pure(
        "Sources/Protocols/PeerProtocol",
        [
            "AdminAPI", "ClusterModel", "Consensus", "MySQLProtocol", "SessionMachine", "StatementGate",
            "TableChecksums", "Telemetry",
        ]
    ),
    pure("Sources/Protocols/TextProtocol", ["AdminAPI", "ByteCoding", "ClusterModel", "JSONCoding"]),

    pure("Sources/Model/ClusterModel", ["ByteCoding"], settings: simulated),

    module("Sources/Platform/CurlClient", ["CCurl"]),
    module("Sources/Platform/Digests", ["ByteCoding", "COpenSSL", "CXXHash", "CZlib"]),
    module("Sources/Platform/EventLoop", ["ByteCoding", "CSystem", "HeapModule", "SystemIO"]),
    module("Sources/Platform/NodeConfig", ["ByteCoding", "ClusterModel", "JSONCoding", "SystemIO"]),
    module(
        "Sources/Platform/NodeLogging",
        ["CSystem", "ClusterModel", "EventLoop", "JSONCoding", "Logging", "SystemIO", "TextProtocol"]
    ),
    module("Sources/Platform/SystemIO", ["CSystem"]),
    module("Sources/Platform/TLS", ["ByteCoding", "COpenSSL", "Digests", "EventLoop", "NodeConfig"]),
    .target(name: "CSystem", path: "Sources/Platform/C/CSystem"),
    library("Sources/Platform/C/CEdit", pkgConfig: "libedit", apt: "libedit-dev"),
    // pkg-config would link the library, which is loaded on first use.
    library("Sources/Platform/C/CCurl", pkgConfig: nil, apt: "libcurl4-openssl-dev"),
    library("Sources/Platform/C/CZstd", pkgConfig: "libzstd", apt: "libzstd-dev"),
    library("Sources/Platform/C/CMariaDB", pkgConfig: "libmariadb", apt: "libmariadb-dev"),
    library("Sources/Platform/C/COpenSSL", pkgConfig: "openssl", apt: "libssl-dev"),
    library("Sources/Platform/C/CXXHash", pkgConfig: "libxxhash", apt: "libxxhash-dev"),
    library("Sources/Platform/C/CZlib", pkgConfig: "zlib", apt: "zlib1g-dev"),
]

/// The scripts run these programs. They are not shipped.
let tools: [Target] = [
    program(
        "Tests/Benchmarks/LoadGenerator",
        ["ArgumentParser", "CMariaDB", "CSystem", "EventLoop", "LoadGeneratorCore", "TLS"],
        named: "loadgen"
    ),
    module("Tests/Benchmarks/LoadGeneratorCore", []),
    program("Tests/Simulator/Simulate", ["Simulation"], named: "simulate"),
    pure(
        "Tests/Simulator/Simulation",
        ["BinlogFormat", "ClusterModel", "Consensus", "GatewayMachine", "PeerProtocol", "Replication", "SlaveMachine"],
        settings: simulated
    ),
    program(
        "Tests/Faults/Campaign",
        ["ArgumentParser", "CampaignCore", "ClusterHarness", "ClusterModel"],
        named: "campaign"
    ),
    pure("Tests/Faults/CampaignCore", ["Consensus"]),
    module(
        "Tests/Support/ClusterHarness",
        ["CMariaDB", "CSystem", "ClusterModel", "EventLoop", "TLS", "TextProtocol"]
    ),
]

/// This program links only with libFuzzer's runtime, which scripts/test/fuzz.sh supplies.
let fuzzer: Target = program("Tests/Fuzz/Fuzz", ["FuzzTargets"], named: "fuzz")

let testTargets: [Target] = [
    module(
        "Tests/Fuzz/FuzzTargets",
        [
            "BinlogFormat", "ClusterModel", "Consensus", "DataDirectory", "Digests", "EventLoop", "HTTPProtocol",
            "JSONCoding", "MySQLProtocol", "NodeConfig", "PeerProtocol", "PeerTransport", "Replication",
            "StatementGate", "TLS", "Telemetry", "TextProtocol",
        ]
    ),
    module(
        "Tests/Support/ComponentHarness",
        [
            "ClusterModel", "Consensus", "DataDirectory", "EventLoop", "LocalDatabase", "Logging", "MariaDBConnector",
            "MariaDBServer", "NodeConfig", "NodeCore", "NodeLogging", "SystemIO",
        ]
    ),
    tests(
        "Tests/Cluster",
        [
            "ByteCoding", "CMariaDB", "ClusterHarness", "ClusterModel", "Consensus", "Digests", "MySQLProtocol",
            "Replication", "TextProtocol",
        ],
        runs: ["ddbnode"],
        named: "ClusterTests",
        settings: incremental
    ),
    tests(
        "Tests/Component/Cluster/MasterTests",
        [
            "ClusterModel", "Consensus", "EventLoop", "LocalDatabase", "MariaDBConnector", "Master", "NodeConfig",
            "NodeCore", "PeerTransport", "Replication", "Snapshots", "SystemIO", "ComponentHarness", "TextProtocol",
        ]
    ),
    tests(
        "Tests/Component/Cluster/PeerTransportTests",
        [
            "ClusterModel", "Consensus", "DataDirectory", "EventLoop", "NodeConfig", "NodeCore", "PeerProtocol",
            "PeerTransport", "ComponentHarness",
        ]
    ),
    tests(
        "Tests/Component/Cluster/SlaveTests",
        [
            "BinlogFormat", "ClusterModel", "DataDirectory", "Digests", "EventLoop", "LocalDatabase", "Logging",
            "MariaDBConnector", "NodeCore", "NodeLogging", "Replication", "ReplicationLog", "Slave", "ComponentHarness",
        ]
    ),
    tests(
        "Tests/Component/Cluster/SnapshotsTests",
        [
            "ClusterModel", "EventLoop", "NodeCore", "Replication", "SlaveMachine", "Snapshots", "ComponentHarness",
            "TextProtocol",
        ]
    ),
    tests(
        "Tests/Component/MariaDB/LocalDatabaseTests",
        [
            "ClusterModel", "ComponentHarness", "EventLoop", "LocalDatabase", "MariaDBConnector", "MariaDBServer",
            "SchemaCatalog", "StatementGate",
        ]
    ),
    tests(
        "Tests/Component/MariaDB/MariaDBConnectorTests",
        [
            "BinlogFormat", "ClusterModel", "EventLoop", "MariaDBConnector", "MySQLProtocol", "StatementGate",
            "SystemIO", "ComponentHarness",
        ]
    ),
    tests(
        "Tests/Component/MariaDB/MariaDBServerTests",
        ["ClusterModel", "LocalDatabase", "MariaDBServer", "MySQLProtocol", "NodeConfig", "SystemIO"]
    ),
    tests(
        "Tests/Component/MariaDB/RestoreTests",
        ["AdminAPI", "BlockingClient", "ClusterModel", "ComponentHarness", "MariaDBConnector", "Restore"]
    ),
    tests("Tests/Component/Platform/DigestsTests", ["ByteCoding", "Digests"]),
    tests("Tests/Component/Platform/EventLoopTests", ["EventLoop", "SystemIO", "ComponentHarness"]),
    tests("Tests/Component/Platform/NodeLoggingTests", ["EventLoop", "NodeLogging", "ComponentHarness"]),
    tests("Tests/Component/Platform/SystemIOTests", ["SystemIO"]),
    tests(
        "Tests/Component/Sessions/SessionRuntimeTests",
        [
            "AdminAPI", "AdminService", "Authentication", "ClusterModel", "ConsistencyCheck", "EventLoop",
            "LocalDatabase", "Logging", "MariaDBConnector", "MySQLProtocol", "NodeConfig", "NodeCore", "NodeLogging",
            "PeerProtocol", "SchemaCatalog", "SessionRuntime", "StatementGate", "ComponentHarness", "SessionMachine",
            "BinlogFormat", "TextFrontEnd", "TextProtocol",
        ]
    ),
    tests(
        "Tests/Component/Storage/StorageTests",
        [
            "BinlogFormat", "ClusterModel", "Consensus", "DataDirectory", "Digests", "EventLoop", "LocalDatabase",
            "MariaDBConnector", "NodeCore", "Replication", "ReplicationLog", "SystemIO", "ComponentHarness",
        ]
    ),
    tests("Tests/Unit/ArchitectureTests", ["ClusterModel", "LocalDatabase", "Telemetry"]),
    tests("Tests/Unit/Cluster/BackupMachineTests", ["BackupMachine", "ClusterModel"]),
    tests("Tests/Unit/Cluster/ConsensusTests", ["ClusterModel", "Consensus", "Simulation"]),
    tests("Tests/Unit/Cluster/GatewayMachineTests", ["ClusterModel", "GatewayMachine", "JSONCoding", "PeerProtocol"]),
    tests("Tests/Unit/Cluster/SlaveMachineTests", ["ClusterModel", "Consensus", "Replication", "SlaveMachine"]),
    tests("Tests/Unit/Cluster/ReplicationTests", ["BinlogFormat", "ClusterModel", "Replication"]),
    tests("Tests/Unit/Control/ConsoleTests", ["ClusterModel", "Console", "TextProtocol"]),
    tests("Tests/Unit/Control/MaintenanceTests", ["AdminAPI", "ClusterModel", "Maintenance", "Telemetry"]),
    tests(
        "Tests/Unit/Control/ProvisioningTests",
        [
            "AdminAPI", "AdminClient", "ClusterModel", "JoinTokens", "NodeConfig", "Provisioning", "SystemIO",
            "TextProtocol",
        ]
    ),
    tests(
        "Tests/Unit/Control/TableChecksumsTests",
        ["ClusterModel", "JSONCoding", "SchemaCatalog", "TableChecksums"]
    ),
    tests(
        "Tests/Unit/Control/TelemetryTests",
        ["ClusterModel", "Consensus", "JSONCoding", "Telemetry"]
    ),
    tests("Tests/Unit/MariaDB/ImportMachineTests", ["AdminAPI", "ClusterModel", "ImportMachine"]),
    tests(
        "Tests/Unit/MariaDB/ImportTests",
        ["AdminAPI", "BinlogFormat", "BlockingClient", "ClusterModel", "Digests", "Import"]
    ),
    tests("Tests/Unit/MariaDB/SchemaCatalogTests", ["SchemaCatalog", "StatementGate"]),
    tests("Tests/Unit/Model/ClusterModelTests", ["ClusterModel"]),
    tests(
        "Tests/Unit/Platform/NodeConfigTests",
        ["ClusterConfig", "ClusterModel", "JSONCoding", "NodeConfig", "SystemIO"]
    ),
    tests("Tests/Unit/Platform/TLSTests", ["EventLoop", "TLS"]),
    tests("Tests/Unit/Protocols/BinlogFormatTests", ["BinlogFormat", "ClusterModel"], resources: [.copy("Golden")]),
    tests("Tests/Unit/Protocols/ByteCodingTests", ["ByteCoding"]),
    tests("Tests/Unit/Protocols/HTTPProtocolTests", ["HTTPProtocol"]),
    tests("Tests/Unit/Protocols/MySQLProtocolTests", ["ClusterModel", "MySQLProtocol"], resources: [.copy("Golden")]),
    tests(
        "Tests/Unit/Protocols/PeerProtocolTests",
        ["ClusterModel", "MySQLProtocol", "PeerProtocol", "SessionMachine", "StatementGate", "TextProtocol"]
    ),
    tests("Tests/Unit/Protocols/TextProtocolTests", ["AdminAPI", "ClusterModel", "TextProtocol"]),
    tests(
        "Tests/Unit/ReleasedFormatTests",
        [
            "AdminAPI", "ClusterConfig", "ClusterModel", "Consensus", "DataDirectory", "Digests", "EventLoop",
            "JSONCoding", "MariaDBConnector", "NodeConfig", "PeerProtocol", "PeerTransport", "Replication",
            "ReplicationLog", "SystemIO", "TableChecksums", "Telemetry",
        ],
        exclude: ["Golden"]
    ),
    tests(
        "Tests/Unit/Sessions/MySQLFrontEndTests",
        ["ClusterModel", "MySQLFrontEnd", "MySQLProtocol", "TextProtocol"]
    ),
    tests(
        "Tests/Unit/Sessions/SessionMachineTests",
        ["ClusterModel", "Consensus", "MySQLProtocol", "SessionMachine", "StatementGate"]
    ),
    tests("Tests/Unit/Sessions/StatementGateTests", ["ClusterModel", "StatementGate"]),
    tests(
        "Tests/Unit/Storage/BackupRepositoryTests",
        [
            "BackupRepository", "BinlogFormat", "BlockingClient", "ByteCoding", "ClusterModel", "Digests", "NodeConfig",
            "NodeLogging", "StatementGate",
        ],
        exclude: ["Golden"]
    ),
    tests("Tests/Unit/Tools/CampaignTests", ["CampaignCore"]),
    tests("Tests/Unit/Tools/FuzzTargetsTests", ["FuzzTargets"]),
    tests("Tests/Unit/Tools/LoadGeneratorTests", ["LoadGeneratorCore"]),
]

/// All test targets are linked into one program. `DDBNODE_TESTS` names those to keep, so that only they and their
/// imports are built.
let selected: [Substring] = Context.environment["DDBNODE_TESTS"]?.split(separator: " ") ?? []
let selectedTests: [Target] = testTargets.filter { !$0.isTest || selected.isEmpty || selected.contains($0.name[...]) }

let package = Package(
    name: "ddbnode",
    products: [.executable(name: "ddbnode", targets: ["ddbnode"])],
    dependencies: [
        .package(url: "https://github.com/apple/swift-argument-parser", exact: "1.8.2"),
        .package(url: "https://github.com/apple/swift-collections", exact: "1.6.0"),
        .package(url: "https://github.com/apple/swift-log", exact: "1.16.2"),
    ],
    targets: product + tools + selectedTests + (Context.environment["DDBNODE_FUZZ"] == "1" ? [fuzzer] : [])
)
