import Authentication
import CSystem
import ClusterModel
import EventLoop
import Glibc
import Monitoring
import MySQLFrontEnd
import NodeConfig
import NodeCore
import NodeLogging
import SessionRuntime
import StatementGate
import SystemIO

/// The listeners for MySQL or HTTP clients, which are separate from the node's own port.
@LoopActor final class ProtocolListeners {
    enum ClientProtocol: String {
        case mysql = "MySQL"
        case masterPort = "master port"
        case http = "HTTP"

        fileprivate var listenSettingKey: String {
            self == .masterPort ? "mysql.masterListen" : rawValue.lowercased() + ".listen"
        }
        fileprivate var portOffset: UInt16 { self == .mysql ? MySQLSettings.portOffset : HTTPSettings.portOffset }
    }

    /// Returns false while drivers are admitted only through the Unix socket.
    var admitsNetworkClients: @LoopActor () -> Bool = { true }
    /// Listens on the HTTP loop.
    var serveHTTP: (@Sendable (ClientService, Listener.BoundSocket) throws(SystemError) -> Void)?
    /// Receives the message for `health` if `serveHTTP` fails.
    var onHTTPFailure: @LoopActor @Sendable (String) -> Void = { _ in }

    private let loop: EventLoop
    private let log: NodeLog
    private let clients: ClientLoops
    private let clientProtocol: ClientProtocol
    private var listeners: [Listener] = []
    private(set) var addresses: [NodeAddress] = []
    /// The absolute path of the Unix socket; empty if there is none.
    private var socketPath = ""

    var endpoints: EndpointVariables {
        EndpointVariables(socket: socketPath, host: addresses.first?.host ?? "", port: addresses.first?.port ?? 0)
    }

    init(_ front: ClientProtocol, _ loop: EventLoop, _ log: NodeLog, _ clients: ClientLoops) {
        self.loop = loop
        self.log = log
        self.clients = clients
        self.clientProtocol = front
    }

    /// - Parameter port: the port of the text protocol.
    /// - Returns: an error message if an explicitly configured address cannot be bound.
    func open(_ listening: ListenMode, socket: String? = nil, besides port: UInt16) -> String? {
        switch listening {
        case .off: break
        case .automatic: if let address = listenOnDefaultPort(port) { addresses = [address] }
        case .addresses(let wanted):
            for address in wanted {
                do throws(SystemError) { addresses.append(try listen(address)) } catch {
                    let advice =
                        error.code == EADDRINUSE
                        ? """
                        ; another program listens there: stop it, or choose another with \
                        \(clientProtocol.listenSettingKey)
                        """
                        : """
                        ; set \(clientProtocol.listenSettingKey) to an address of this machine, or to \
                        \":\(address.port)\", which follows listen
                        """
                    return
                        "cannot listen on \(address) for \(clientProtocol.rawValue) clients: \(error.reason)\(advice)"
                }
            }
        }
        do throws(SystemError) { if let socket { try listen(socket: socket) } } catch {
            return "cannot listen on mysql.socket \(socket ?? ""): \(error.reason)"
        }
        let words = addresses.map(\.description) + (socket.map { [$0] } ?? [])
        if !words.isEmpty {
            log.notice("listening for \(clientProtocol.rawValue) clients", ["address": words.joined(separator: ", ")])
        }
        return nil
    }

    /// Listens on the default port. The operator did not configure it, so a failure is only a warning.
    private func listenOnDefaultPort(_ port: UInt16) -> NodeAddress? {
        let (own, isTooLarge) = port.addingReportingOverflow(clientProtocol.portOffset)
        let advice = "set \(clientProtocol.listenSettingKey) to another address, or to \"off\""
        guard !isTooLarge else {
            log.warning(
                """
                there is no port for \(clientProtocol.rawValue) clients \(clientProtocol.portOffset) above this \
                node's; \(advice)
                """
            )
            return nil
        }
        let address = NodeAddress(host: "127.0.0.1", port: own)
        do throws(SystemError) { return try listen(address) } catch {
            log.warning(
                "\(clientProtocol.rawValue) clients are not served; \(advice)",
                ["address": "\(address)", "error": error.reason]
            )
            return nil
        }
    }

    private func listen(_ address: NodeAddress) throws(SystemError) -> NodeAddress {
        let bound = try Listener.BoundSocket(host: address.host, port: address.port)
        switch clientProtocol {
        case .mysql, .masterPort:
            listeners.append(
                try Listener(loop, bound, accepted: acceptNetworkClient, exhausted: reportDescriptorShortage)
            )
        case .http:
            clients.postToHTTPLoop { [serveHTTP, onHTTPFailure] in
                do throws(SystemError) { try serveHTTP?($0, bound) } catch {
                    $0.environment.log.error(
                        "HTTP clients are not served; restart the node",
                        ["address": "\(address)", "error": error.reason]
                    )
                    LoopActor.post {
                        onHTTPFailure("HTTP clients are not served at \(address) (\(error.reason)): restart the node.")
                    }
                }
            }
        }
        return NodeAddress(host: address.host, port: bound.port)
    }

    /// Listens on a Unix socket. It replaces a stale socket at `path`, but no other file.
    private func listen(socket path: String) throws(SystemError) {
        let (folder, name) =
            path.lastIndex(of: "/").map { (String(path[..<$0]), String(path[path.index(after: $0)...])) } ?? (".", path)
        let place = folder.isEmpty ? "/" : folder
        var status = stat()
        if lstat(path, &status) == 0 {
            guard status.st_mode & S_IFMT == S_IFSOCK else { throw SystemError("bind", EEXIST) }
            let other = ddb_connect_in(place, name)
            guard other < 0 else {
                Glibc.close(other)
                throw SystemError("bind", EADDRINUSE)
            }
        }
        let listener = try Listener(
            loop,
            folder: place,
            name: name,
            accepted: acceptMySQLClient,
            exhausted: reportDescriptorShortage
        )
        listeners.append(listener)
        guard chmod(path, 0o777) == 0 else { throw SystemError("chmod") }
        guard let resolved = realpath(path, nil) else { throw SystemError("realpath") }
        defer { free(resolved) }
        socketPath = path.hasPrefix("/") ? path : String(cString: resolved)
    }

    /// An application that retries its connection must not find a schema that is half created.
    private func acceptNetworkClient(_ descriptor: Int32) {
        if admitsNetworkClients() { acceptMySQLClient(descriptor) } else { Glibc.close(descriptor) }
    }

    private func acceptMySQLClient(_ descriptor: Int32) {
        guard clients.sharedState.slots.beginHandoff(descriptor) else { return _ = Glibc.close(descriptor) }
        clients.postToNextClientLoop { [isMasterPort = clientProtocol == .masterPort] in
            $0.environment.sharedState.slots.endHandoff()
            MySQLAcceptor($0).accepted(descriptor, onMasterPort: isMasterPort)
        }
    }

    private func reportDescriptorShortage(_ error: SystemError) { clients.reportShortage(of: .descriptors) }

    /// Closes the listeners, except those for HTTP, which stay open until the process exits.
    func close() {
        // No successor can have replaced the socket while it accepts connections.
        if !listeners.isEmpty, !socketPath.isEmpty { unlink(socketPath) }
        for listener in listeners { listener.close() }
        listeners = []
    }
}
