import ClusterModel
import NodeConfig
import TextProtocol

/// What an operator can POST, by its path.
enum Order: String {
    case switchover = "/switchover"
    case pause = "/pause"
    case resume = "/resume"
    case restart = "/restart"
    case reload = "/reload"

    /// The command that it stands for, and which node has to be master for it. What is not understood is refused: it may be a condition, or a time.
    /// - Parameter body: nothing, or a JSON object; `query` may say the same.
    func read(body: [UInt8], query: [String: String]) throws(ReplyError) -> (command: Command, leader: NodeID?) {
        guard var rest = (body.isEmpty ? [:] : FlatJSON.members(of: body))?.merging(query, uniquingKeysWith: { first, _ in first }) else {
            throw ReplyError(.badRequest, #"the body is no JSON object of plain values, such as {"candidate": "2"}"#)
        }
        func node(_ name: String) throws(ReplyError) -> NodeID? {
            guard let text = rest.removeValue(forKey: name) else { return nil }
            guard let id = NodeID(text) else { throw ReplyError(.badRequest, "\(name) is a node's number; /cluster lists them") }
            return id
        }
        let found: (Command, NodeID?) =
            switch self {
            case .switchover: (.switchover(try node("candidate")), try node("leader"))
            case .pause: (.pause(true), nil)
            case .resume: (.pause(false), nil)
            case .restart: (.restart, nil)
            case .reload: (.reload, nil)
            }
        if let name = rest.keys.min() { throw ReplyError(.badRequest, "\(rawValue) does not know \"\(name.prefix(40))\", so nothing was done") }
        return found
    }
}
