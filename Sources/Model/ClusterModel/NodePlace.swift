/// Where a program on some machine finds a node.
package enum NodePlace: Hashable, Sendable, CustomStringConvertible {
    /// From anywhere: the node may ask who one is.
    case address(NodeAddress)
    /// On the node's own machine, by its data folder: whoever may open the socket there is the node's user, or root, and is asked for no account.
    case folder(String)

    /// The socket in the data folder.
    package static let socketName = "node.sock"

    /// Reads `host:port`, or a folder's path, which has a slash in it; nil for anything else.
    package init?(_ text: String) {
        if text.contains("/") {
            self = .folder(text)
        } else {
            guard let address = NodeAddress(text), address.port > 0 else { return nil }
            self = .address(address)
        }
    }

    package var description: String {
        switch self {
        case .address(let address): address.description
        case .folder(let path): path
        }
    }
}
