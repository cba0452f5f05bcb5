import NodeCore
import TextProtocol

extension Command {
    /// A witness has nothing to answer it with.
    var isAboutData: Bool {
        switch self {
        case .wait, .verify, .promote, .rebuild, .id, .outcome, .pause, .digests, .sessions, .kill: true
        case .ping, .role, .status, .nodes, .format, .reset, .auth, .consistency, .maxStaleness, .remove, .switchover, .shutdown, .events, .whoami,
            .restart, .reload, .help, .quit, .link, .peer, .forwarded:
            false
        }
    }
}
