import ClusterModel
import Digests
import MariaDBConnector

/// Follows the changes of a session's account since its connection has logged in.
final class SessionAccount {
    private let generation: PrivilegeGeneration
    private var account: WatchedAccount?
    private var loginGeneration: UInt64 = 0
    /// A hash of what the server has matched to find the connection's privileges.
    private(set) var privilegesHash: UInt64 = 0
    private var checked: (generation: UInt64, change: WatchedAccount.Change?) = (0, nil)

    init(_ generation: PrivilegeGeneration) { self.generation = generation }

    var change: WatchedAccount.Change? {
        guard let account else { return nil }
        let current: UInt64 = generation.value
        if current != checked.generation { checked = (current, account.change(since: loginGeneration)) }
        return checked.change
    }

    /// Whether the pool can still log in with the session's credentials.
    var canLogIn: Bool { change == nil || change == .privileges }

    func loggedIn(_ login: LoginFacts, from host: String?) {
        let names: [UInt8] = Array("\(login.watchedAccount?.name ?? "")\0\(host ?? "")".utf8)
        privilegesHash = names.withUnsafeBytes { Digests.xxh3($0, seed: 0) }
        account = login.watchedAccount
        loginGeneration = login.privilegeGeneration
        checked = (loginGeneration, nil)
    }

    func loggedOut() { account = nil }

    /// Returns the error with which the session ends. A driver's connection closes after error 4151 or 1927, also at a
    /// gateway.
    func refusal(isDriver: Bool) -> ReplyError? {
        switch change {
        case nil, .privileges?, .password?: return nil
        case .locked?:
            return ReplyError(
                number: 4151,
                state: "HY000",
                message: Array("Access denied, this account is locked".utf8)
            )
        case .dropped?:
            let message: [UInt8] = Array("Access denied, this account has been dropped".utf8)
            return ReplyError(number: isDriver ? 1927 : 1045, state: isDriver ? "70100" : "28000", message: message)
        }
    }
}
