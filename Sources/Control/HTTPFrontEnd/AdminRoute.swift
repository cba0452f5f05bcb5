import AdminAPI
import ClusterModel
import JSONCoding
import NodeConfig

/// The HTTP paths that an operator can POST to. Each path maps to an `AdminCommand`.
enum AdminRoute: String {
    case switchover = "/switchover"
    case pause = "/pause"
    case resume = "/resume"
    case restart = "/restart"
    case reload = "/reload"

    /// Returns the command and the `leader` parameter, which names the node that the client expects to be master.
    /// An unknown parameter is an error, because the client may have meant it as a precondition.
    ///
    /// - Parameter body: empty, or a JSON object of parameters. The query string may carry the same parameters.
    func parse(body: [UInt8], query: [String: String]) throws(ReplyError) -> (command: AdminCommand, leader: NodeID?) {
        guard
            var rest = (body.isEmpty ? [:] : JSON.members(of: body))?.merging(
                query,
                uniquingKeysWith: { first, _ in first }
            )
        else {
            throw ReplyError(.badRequest, #"the body is not a JSON object of plain values, such as {"candidate": "2"}"#)
        }
        func node(_ name: String) throws(ReplyError) -> NodeID? {
            guard let text = rest.removeValue(forKey: name) else { return nil }
            guard let id = NodeID(text) else {
                throw ReplyError(.badRequest, "\(name) is a node's number; /cluster lists them")
            }
            return id
        }
        let found: (AdminCommand, NodeID?) =
            switch self {
            case .switchover: (.switchover(try node("candidate")), try node("leader"))
            case .pause: (.pause, nil)
            case .resume: (.resume, nil)
            case .restart: (.restart, nil)
            case .reload: (.reload, nil)
            }
        if let name = rest.keys.min() {
            throw ReplyError(.badRequest, "\(rawValue) does not know \"\(name.prefix(40))\", so nothing was done")
        }
        return found
    }
}
