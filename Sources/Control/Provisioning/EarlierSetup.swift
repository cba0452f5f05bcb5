package import AdminClient
import ClusterModel
import DataDirectory
import JSONCoding
import NodeConfig
import SystemIO

/// The node or gateway that an earlier `init`, `join` or `adopt` has set up at an installation's paths.
package struct EarlierSetup {
    private let installation: Installation
    private let settings: NodeSettings
    private let state: NodeDirectory.State?

    /// Returns nil if the command still has to write files.
    package init?(at installation: Installation) {
        guard FileIO.exists(installation.configPath) else { return nil }
        self.installation = installation
        settings = SettingsSource(file: installation.configPath).loadValidParts()
        guard let data = settings.dataDirectory, (settings.role == .gateway) == (installation.role == .gateway) else {
            return nil
        }
        state = (try? NodeDirectory.readStoredState(in: data))?.0
        // A first node whose data directory is lost has a file that names no master, and cannot start.
        let canStart: Bool =
            state != nil || FileIO.exists(data + "/" + StartFiles.firstStart) || settings.role == .gateway
            || settings.masterAddress != nil
        guard canStart else { return nil }
    }

    private var data: String { settings.dataDirectory ?? "" }
    private var address: NodeAddress? { settings.advertisedAddress ?? settings.listenAddress }

    /// Ends a command whose work is done.
    ///
    /// - Parameters:
    ///   - cluster: the name that the operator expects, if one is known.
    ///   - isAccepted: whether that is a success.
    package func report(cluster: String?, isAccepted: Bool, _ terminal: Terminal) throws(CommandFailure) {
        try requireUsableData()
        let summary: String =
            "is a \(installation.role.rawValue) already, of the cluster \(settings.cluster.name); "
            + "its configuration is in \(installation.configPath)"
        if let difference = difference(cluster: cluster) {
            throw CommandFailure("nothing was changed, because this machine \(summary), and \(difference)")
        }
        guard isAccepted else {
            let renewal: String = installation.role == .gateway ? ", and --force gives the gateway a new key" : ""
            throw CommandFailure("this machine \(summary). Nothing was changed; --if-needed accepts that\(renewal).")
        }
        let hasStarted: Bool = try startIfNew(terminal)
        let isGateway: Bool = installation.role == .gateway
        terminal.result(
            ["This machine \(summary). " + (hasStarted ? "Its service has been started." : "Nothing was changed.")],
            json: .object([
                ("config", .text(installation.configPath)), ("data", .text(data)),
                ("address", .text(isGateway ? nil : address?.description)), ("cluster", .text(settings.cluster.name)),
                ("service", .text(installation.service.name)), ("started", .boolean(installation.service.isRunning)),
                ("changed", .boolean(hasStarted)),
            ])
        )
    }

    private func requireUsableData() throws(CommandFailure) {
        let isExported: Bool = FileIO.exists(data + "/" + NodeDirectory.exportMarker)
        guard isExported || state?.isRemoved == true else { return }
        throw CommandFailure(
            """
            nothing was changed, because the node in \(data) was \(isExported ? "exported" : "removed from its cluster"); \
            stop its service, move that directory away, and repeat the command with --force
            """
        )
    }

    private func difference(cluster: String?) -> String? {
        if let cluster, cluster != settings.cluster.name { return "it does not belong to \(cluster)" }
        if data != installation.dataPath { return "its data directory is \(data)" }
        guard installation.role == .node else { return nil }
        if let address, address != installation.address { return "its address is \(address)" }
        guard (settings.role == .witness) != installation.isWitness else { return nil }
        return installation.isWitness ? "it is no witness" : "it is a witness"
    }

    /// Finishes a command that has ended before the first start. A service that an operator has stopped stays so.
    private func startIfNew(_ terminal: Terminal) throws(CommandFailure) -> Bool {
        guard !installation.service.isRunning, !FileIO.exists(data + "/" + NodeDirectory.lockName) else { return false }
        return try installation.role == .gateway
            ? installation.startGateway(terminal) : installation.start(terminal) != nil
    }
}
