import ClusterHarness
import ClusterModel
import Glibc

/// A database as a node makes it at its first start, to be copied: that takes seconds each time, and little of it is
/// the node's work.
final class EmptyDatabase {
    private let folder: String

    /// Has a node make it.
    init(in work: String, ddbnode: String) throws(Failure) {
        let home = work + "/empty"
        try Files.makeDirectory(home)
        let node = try NodeProcess(
            1,
            at: .init(host: "127.0.0.1", port: try Ports.free()),
            in: home,
            ddbnode: ddbnode,
            through: []
        )
        defer { node.remove() }
        node.configure(id: nil, master: nil, Cluster.settings(electionTimeoutMs: nil))
        try node.launch()
        let trouble = try wait(milliseconds: 60_000) {
            node.end ?? (node.ask("SELECT 1") == nil ? "it does not serve" : nil)
        }
        if let trouble { throw Failure("no empty database could be made: \(trouble)") }
        node.signal(SIGTERM)
        guard try node.waitForEnd(milliseconds: 30_000) else {
            throw Failure("the node that made an empty database does not end")
        }
        folder = node.data + "/mariadb"
        for name in Files.names(in: folder) where name.hasPrefix("binlog.") || name.hasSuffix(".pid") {
            unlink("\(folder)/\(name)")
        }
    }

    func copy(to node: NodeProcess, log: String) throws(Failure) {
        guard try Processes.run(["cp", "-a", folder, node.data + "/mariadb"], log: log, within: 60_000) == 0 else {
            throw Failure("\(folder) can't be copied; see \(log)")
        }
    }
}
