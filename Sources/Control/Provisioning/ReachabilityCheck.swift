import AdminAPI
import AdminClient
import ClusterModel
import Console
import EventLoop
import Glibc
import Telemetry

/// Tests the connections between a joining machine and the running members, in both directions.
///
/// A node that only one side can reach still replicates. It fails later, when it is needed as master.
struct ReachabilityCheck {
    /// The member first looks this machine's name up, which takes 30 s if three name servers are silent.
    private static let timeoutMs: Int = 40_000

    let installation: Installation
    let issuer: NodeAddress
    let secret: [UInt8]

    private func client(of address: NodeAddress) -> ClusterClient {
        var tls: ConsoleTLS = ConsoleTLS()
        tls.clusterSecret = secret
        return ClusterClient(NodeAccess(.address(address), tls: tls))
    }

    /// Returns a sentence for each connection that fails. Members that are down, or too old for the test, have none.
    func problems(_ terminal: Terminal) -> [String] {
        let own: NodeAddress = installation.address
        guard let cluster = try? client(of: issuer).overview(),
            let socket = try? Listener.BoundSocket(host: installation.bindHost, port: own.port)
        else { return [] }
        defer { close(socket.descriptor) }
        return cluster.members.filter { $0.state != nil }.compactMap { member in
            guard let address = NodeAddress(member.address) else { return nil }
            terminal.progress("testing the connections to and from node \(member.id)")
            do throws(CommandFailure) {
                let reply: CommandConnection.Reply = try client(of: address).request(
                    ".reach \(own)",
                    timeoutMs: Self.timeoutMs
                )
                guard reply["reached"] == "no" else { return nil }
                let reason: String = reply["why"]?.replacing("_", with: " ") ?? "-"
                return "Node \(member.id) at \(address) cannot connect to \(own): \(reason)."
            } catch {
                return error.code == .unavailable
                    ? "This machine cannot connect to node \(member.id) at \(address), which runs." : nil
            }
        }
    }
}
