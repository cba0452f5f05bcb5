package import AdminClient
import ClusterModel
import DataDirectory
import Glibc
import Logging
package import NodeConfig
import NodeLogging
import SystemIO

/// The settings that a configuration without `role` leaves open. They follow from the data directory, or else from the
/// peers.
package struct StartPlan: Sendable {
    private static let resolveSecondsMax: Int = 60

    private var role: NodeKind?
    private var master: NodeAddress?
    private var addresses: (listen: NodeAddress, advertised: NodeAddress)?

    /// With `peers` and an empty data directory, this blocks until the peers have answered.
    package init(_ settings: NodeSettings) throws(CommandFailure) {
        guard !settings.isRoleConfigured, let data = settings.dataDirectory else { return }
        let state: NodeDirectory.State?
        do throws(NodeDirectory.Problem) { state = try NodeDirectory.readStoredState(in: data)?.0 } catch {
            throw CommandFailure(error.description)
        }
        role = state?.role ?? .master
        guard !settings.peers.isEmpty else { return }
        let own = try Self.ownAddress(settings)
        let listen = settings.listenAddress ?? NodeAddress(host: LocalNetwork.bindHost(for: own), port: own.port)
        addresses = (listen, own)
        guard state?.id == nil else {
            master = role == .master ? nil : settings.peers.first { $0 != own }
            return
        }
        let log = NodeLog(level: .notice, json: settings.log.format == .json)
        do throws(SystemError) {
            master = try PeerDiscovery(settings: settings, own: own, listen: listen, log: log).run()
        } catch {
            throw CommandFailure("cannot listen on \(listen): \(error.reason)")
        }
        role = master == nil ? .master : .slave
    }

    package func applied(to configured: NodeSettings) -> NodeSettings {
        guard let role, !configured.isRoleConfigured else { return configured }
        var settings = configured
        settings.role = role
        settings.masterAddress = master
        if let addresses {
            settings.listenAddress = settings.listenAddress ?? addresses.listen
            settings.advertisedAddress = settings.advertisedAddress ?? addresses.advertised
        }
        return settings
    }

    /// Finds this node in `peers`: by its configured address, else by its host name, else by the addresses of its
    /// interfaces.
    private static func ownAddress(_ settings: NodeSettings) throws(CommandFailure) -> NodeAddress {
        if let advertised = settings.advertisedAddress { return advertised }
        if let listen = settings.listenAddress, !listen.isWildcard { return listen }
        let candidates = settings.peers.filter {
            settings.listenAddress == nil || $0.port == settings.listenAddress?.port
        }
        let name = ProcessEnvironment.hostName.prefix { $0 != "." }
        var found = candidates.filter { !$0.isNumeric && $0.host.prefix { $0 != "." } == name }
        // A container's name may appear in DNS only after the container has started.
        for _ in 0..<resolveSecondsMax where found.count != 1 {
            let resolved = candidates.map { LocalNetwork.resolve($0.host) }
            found = zip(candidates, resolved).filter {
                $1.contains { LocalNetwork.bindError(NodeAddress(host: $0, port: 0)) == nil }
            }.map(\.0)
            guard found.isEmpty, resolved.contains([]) else { break }
            SystemThread.pause(milliseconds: 1000)
        }
        guard found.count == 1 else {
            let matches = found.isEmpty ? "none of the peers is" : "several peers are"
            throw CommandFailure(
                "peers: \(matches) at an address of this machine; name this node's own with advertise or --listen",
                .usage
            )
        }
        return found[0]
    }
}
