package import BlockingClient
package import NodeConfig

/// The objects with which nodes prove that they can write to one location. That need not be a repository yet.
package struct ProbeObjects {
    static let prefix: String = "ddbnode-probe-"

    private let store: any ObjectStore
    private let token: UInt64

    package init(_ settings: BackupSettings, token: UInt64) throws(OperationFailure) {
        store = try makeStore(settings) { _ in }
        self.token = token
    }

    private func name(_ node: Int) -> String { "\(Self.prefix)\(token)-\(node)" }

    package func write(as node: Int) throws(OperationFailure) { try store.put(name(node), Array(name(node).utf8)) }

    package func hasObject(of node: Int) throws(OperationFailure) -> Bool {
        // A share may cache the absence of a file.
        _ = try? store.list("", after: "", continuing: nil)
        return try store.find(name(node)) == Array(name(node).utf8)
    }

    /// A store with a retention rule keeps the object, which does no harm.
    package func remove(of node: Int) { try? store.remove(name(node)) }
}

func makeStore(_ settings: BackupSettings, onTrouble: @escaping TroubleHandler) throws(OperationFailure)
    -> any ObjectStore
{
    settings.isInBucket ? try S3Store(settings, onTrouble: onTrouble) : DirectoryStore(root: settings.repository ?? "")
}
