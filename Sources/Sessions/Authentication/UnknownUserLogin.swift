import Digests
import MariaDBConnector
import MySQLProtocol

/// The login of a user who has no account. The server refuses such a user in the way of some account, whose plugin the
/// driver may lack.
///
/// The client therefore answers one challenge of the node's, as it would for a wrong password, and the node answers the
/// server.
final class UnknownUserLogin: LoginRelay {
    /// ER_ACCESS_DENIED_NO_PASSWORD_ERROR
    private static let deniedWithoutPasswordNumber: UInt32 = 1698
    private static let signatureBytes: Int = 64

    let connectionAttributes: [UInt8]
    let nativePasswordResponse: NativePasswordResponse? = nil
    let isNodeSystemUser: Bool = false
    let challengeSentMs: Int? = nil
    let hasForwardedChallenge: Bool = false
    private var clientResponse: [UInt8] = []

    private init(_ client: any LoginRelay) { connectionAttributes = client.connectionAttributes }

    /// The database still sees the login, so that its log and its counters have it.
    static func run(
        _ account: DatabaseAccount,
        _ client: any LoginRelay,
        _ pool: ConnectionPool,
        done: @escaping (Result<VerifiedLogin, PoolError>) -> Void
    ) {
        let login: UnknownUserLogin = UnknownUserLogin(client)
        let salt: [UInt8] = LoginProofs.salt(fromSeed: (try? Digests.randomBytes(Greeting.saltBytes)) ?? [])
        client.forwardChallenge(AuthSwitch(plugin: NativePassword.plugin, data: salt + [0]).payload) { response in
            login.clientResponse = response ?? []
            pool.logIn(account, login) { done($0.mapError(login.refusal)) }
        }
    }

    func forwardChallenge(_ question: [UInt8], answer: @escaping ([UInt8]?) -> Void) {
        let isNative: Bool = question.withUnsafeBytes { AuthSwitch(payload: $0) }?.plugin == NativePassword.plugin
        answer(isNative ? clientResponse : Array(repeating: 0, count: Self.signatureBytes))
    }

    private func refusal(_ error: PoolError) -> PoolError {
        guard case .refused(let denial) = error, denial.number == Self.deniedWithoutPasswordNumber else { return error }
        let suffix: String = " (using password: \(clientResponse.isEmpty ? "NO" : "YES"))"
        return .refused(DatabaseError(number: 1045, state: "28000", message: denial.message + suffix.utf8))
    }
}
