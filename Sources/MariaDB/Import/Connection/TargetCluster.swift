import AdminAPI
import BlockingClient
import ByteCoding
import ClusterModel
import Console
import Digests

/// The cluster that receives the data, as its master describes it to the worker.
struct TargetCluster: Sendable {
    /// The uses of connections that write. Each holds a named lock.
    enum Slot {
        case main, definitions
        case loader(Int)

        fileprivate var number: Int {
            switch self {
            case .main: 0
            case .definitions: 1
            case .loader(let index): 2 + index
            }
        }
    }

    static let loaderCount: Int = 4
    static let accountsUser: String = "import_accounts"
    static let reverseUser: String = "import_reverse"

    let settings: ImportWorkerSettings

    var key: [UInt8] { Array(settings.key.utf8) }

    /// - Parameter slot: nil for a connection that only reads.
    func connect(_ slot: Slot?) throws(OperationFailure) -> BlockingConnection {
        try connect(slot, user: settings.user, password: settings.password)
    }

    /// Returns the variables that a client's new session gets. The node sets some of them itself.
    func sessionVariables() throws(OperationFailure) -> [String: String] {
        do throws(CommandConnection.Failure) {
            let node: CommandConnection = try .open(NodeAccess(.dataDirectory(settings.dataDirectory)))
            return try node.request("SHOW SESSION VARIABLES").rows.valuesByName
        } catch { throw .transient("the master does not tell a session's settings: \(error.reason)") }
    }

    /// Only a role's administrator can grant it, and the node's own accounts must not change. Account statements
    /// therefore run under an account of the import, which creates every role.
    func connectForAccounts(creatingOn main: BlockingConnection) throws(OperationFailure) -> BlockingConnection {
        let account = Self.accountsUser + "@localhost"
        let password = "DDb-0_" + Hex.encode(Digests.sha256(key + "accounts".utf8))
        let hash = "*" + Hex.encode(Digests.sha1(Digests.sha1(Array(password.utf8)))).uppercased()
        let grants = (try? main.textColumn("SHOW GRANTS FOR \(account)")) ?? []
        if !grants.contains(where: { $0.contains(hash) }) {
            try main.run("GRANT ALL ON *.* TO \(account) IDENTIFIED BY PASSWORD '\(hash)' WITH GRANT OPTION")
        }
        let connection = try connect(.loader(0), user: Self.accountsUser, password: password)
        // Otherwise a grant to an account that was left out would create it without a password.
        try connection.run("SET SESSION sql_mode='NO_AUTO_CREATE_USER'")
        return connection
    }

    private func connect(_ slot: Slot?, user: String, password: String) throws(OperationFailure) -> BlockingConnection {
        let connection = try BlockingConnection.forLoading(
            socket: settings.socket,
            name: "the cluster's database",
            user: user,
            password: password
        )
        if let slot { try Self.lock(slot.number, on: connection) }
        return connection
    }

    /// Waits until the statements of an earlier worker have ended, because they run on after its process has been
    /// killed.
    func awaitEarlierWorker(on main: BlockingConnection) throws(OperationFailure) {
        for number in 1..<2 + Self.loaderCount {
            try Self.lock(number, on: main)
            try main.run("DO RELEASE_LOCK('ddbnode.import.\(number)')")
        }
    }

    private static func lock(_ number: Int, on connection: BlockingConnection) throws(OperationFailure) {
        guard try connection.textValue("SELECT GET_LOCK('ddbnode.import.\(number)', 30)") == "1" else {
            throw .transient("an earlier statement of the import is still running")
        }
    }
}
