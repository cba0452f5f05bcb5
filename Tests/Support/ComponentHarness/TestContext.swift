import ClusterModel
import Consensus
import DataDirectory
package import EventLoop
import LocalDatabase
import Logging
import MariaDBConnector
package import NodeConfig
package import NodeCore
import NodeLogging

/// What a part of a node is given, in a folder of its own: node 1 of a cluster whose nodes `n` have folders `u<n>`.
@LoopActor package final class TestContext {
    package let context: NodeContext
    private let folder: TestDirectory

    package nonisolated var path: String { folder.path }

    private init(_ context: NodeContext, _ folder: TestDirectory) {
        self.context = context
        self.folder = folder
    }

    /// - Parameters:
    ///   - members: the cluster's nodes, this one among them.
    ///   - server: the node's database, as an external one; nil: it is down.
    package static func make(
        _ members: [UInt32],
        on server: TestServer? = nil,
        _ change: (inout NodeSettings) -> Void = { _ in }
    ) async throws
        -> TestContext
    {
        var settings = NodeSettings(role: .master)
        settings.id = NodeID(rawValue: 1)
        if let server {
            settings.database.mode = .external
            settings.database.socketPath = server.socket
            settings.database.user = TestServer.account.user
            settings.database.password = Secret(bytes: Array(TestServer.account.password.utf8))
        }
        change(&settings)
        let kept = settings
        let folder = try TestDirectory()
        let log = NodeLog(level: .critical, json: false)
        let made = try await onLoop { loop in
            let directory = try NodeDirectory.open(
                folder.path,
                role: kept.role,
                id: kept.id,
                cluster: kept.cluster.name
            )
            let context = try NodeContext(loop, kept, directory, address: "127.0.0.1:1", log: log)
            let list = members.compactMap { number -> Member? in
                guard let id = NodeID(rawValue: number) else { return nil }
                let uuid = id == context.id ? directory.state.uuid : "u\(number)"
                // Nobody listens there.
                return Member(id: id, uuid: uuid, address: NodeAddress(host: "127.0.0.1", port: 1), kind: .voter)
            }
            try context.membership.install(
                MemberList(MemberSet(stamp: MemberSetStamp(epoch: .first, version: 1), members: list))
            )
            return TestContext(context, folder)
        }
        guard server != nil else { return made }
        let context = made.context
        _ = try await answer("the database") { (loop, done: @escaping @LoopActor (Bool) -> Void) in
            let database = try DatabaseServer(loop, kept, directory: context.directory.path, log: log) {
                if case .up = $0 { done(true) }
            }
            context.database.server = database
            database.start(DatabaseServer.StartParameters(role: .master, serverID: 1))
        }
        context.database.control.setTarget(context.adminTarget)
        return made
    }

    package func end() {
        context.database.control.setTarget(nil)
        context.database.server?.stop()
    }
}
