import AdminAPI
import BlockingClient
import ClusterConfig
import ClusterModel
import DataDirectory
import Dispatch
import EventLoop
import LocalDatabase
import MariaDBConnector
import MariaDBServer
import NodeConfig
import NodeCore
import SeriesCheck

/// Runs a `SeriesCheck` on this node's programs and settings.
///
/// The node's own database judges if it has the newer series, and a scratch server if that series is installed.
struct NodeSeriesCheck: Sendable {
    private static let queue: DispatchQueue = DispatchQueue(label: "ddbnode.series-check")

    private let former: ServerSeries, target: ServerSeries
    private let settings: DatabaseSettings
    /// The settings lack those that the cluster has set since the node's start.
    private let clusterOptionNames: [String]
    private let directory: String
    private let endpoint: BlockingConnection.Endpoint
    private let user: String, password: String

    @LoopActor init(_ context: NodeContext, from former: ServerSeries, to target: ServerSeries) throws(ReplyError) {
        guard let database = context.database.administratorTarget else {
            throw ReplyError(.notReady, "its database is down")
        }
        self.former = former
        self.target = target
        settings = context.settings.database
        clusterOptionNames = context.clusterConfiguration.entries.compactMap {
            $0.value.value == nil ? nil : ClusterKeys.option(in: $0.key)
        }
        directory = context.directory.path
        endpoint =
            switch database.endpoint {
            case .socket(let path): .socket(path)
            case .tcp(let host, let port): .tcp(host: host, port: port)
            }
        user = database.account.user
        password = database.account.password
    }

    @LoopActor func run(on loop: EventLoop, done: @escaping @LoopActor (Result<[ImportFinding], ReplyError>) -> Void) {
        loop.run(on: Self.queue) {
            Result { () throws(OperationFailure) in try findings() }.mapError { ReplyError(.notReady, $0.description) }
        } done: {
            done($0)
        }
    }

    private func findings() throws(OperationFailure) -> [ImportFinding] {
        let own: BlockingConnection = try BlockingConnection(
            endpoint,
            name: "the node's database",
            user: user,
            password: password,
            timeoutSeconds: 600,
            usesTLS: false
        )
        try own.run(DatabaseServer.administratorSetupSQL)
        let variables: [String] = try chosenVariables(on: own)
        let isPrivate: Bool = settings.mode != .external
        let programs: [StoredProgram] =
            isPrivate
            ? try StoredProgram.all(in: directory + "/mariadb", tablesIn: "mysql", on: own)
            : try StoredProgram.all(on: own)
        func judge(by server: BlockingConnection?) throws(OperationFailure) -> [ImportFinding] {
            let check: SeriesCheck = SeriesCheck(from: former, to: target, on: server)
            return try check.findings(of: programs) + check.findings(ofVariables: variables)
        }
        if ServerSeries(version: own.version) == target { return try judge(by: own) }
        let installed: MariaDBPrograms = MariaDBPrograms(server: settings.serverProgramPath)
        guard isPrivate, installed.series() == target else { return try judge(by: nil) }
        return try EmptyServer.run(installed, in: directory, judge) + refusedOptions
    }

    /// An option need not have a variable, so only those count that the node's database knows as one.
    private func chosenVariables(on own: BlockingConnection) throws(OperationFailure) -> [String] {
        let known: Set<String> = try target.additions(since: former).removedVariables.union(own.variables().keys)
        let options: [String] = (settings.options.map(\.plainName) + clusterOptionNames).map(
            DatabaseOption.variable(of:)
        ).filter(
            known.contains
        )
        let plugins: [String] = try own.textColumn(
            "SELECT LOWER(PLUGIN_NAME) FROM information_schema.PLUGINS WHERE PLUGIN_LIBRARY IS NOT NULL"
        )
        // A scratch server has no plugins.
        return try Set(options + own.textRowsIfPresent("SELECT name FROM ddbnode.settings").joined()).filter {
            !plugins.contains(where: $0.hasPrefix)
        }
    }

    private var refusedOptions: [ImportFinding] {
        guard case .rejected(let errors) = DatabaseOptionCheck(settings) else { return [] }
        return errors.prefix(3).map {
            ImportFinding(
                .obstacle,
                check: "series-option",
                message: "MariaDB \(target) would not start with database.options: \($0).",
                fix: "Correct or remove that option."
            )
        }
    }
}
