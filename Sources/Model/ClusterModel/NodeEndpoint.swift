/// The endpoint at which a client connects to a node.
package enum NodeEndpoint: Hashable, Sendable, CustomStringConvertible {
    /// A TCP address. The node may require authentication.
    case address(NodeAddress)
    /// The data directory of a local node. Only the node's user and root can open the socket in it, so no login is
    /// required.
    case dataDirectory(String)

    /// The name of the Unix socket in the data directory.
    package static let socketName = "node.sock"

    /// Parses `host:port`, or a directory path, which must contain a slash. Returns nil for anything else.
    package init?(_ text: String) {
        if text.contains("/") {
            self = .dataDirectory(text)
        } else {
            guard let address = NodeAddress(text), address.port > 0 else { return nil }
            self = .address(address)
        }
    }

    package var description: String {
        switch self {
        case .address(let address): address.description
        case .dataDirectory(let path): path
        }
    }
}
