import ByteCoding
import ClusterModel
import MariaDBConnector
import MySQLProtocol
import PeerProtocol

/// On a gateway: the login that a session presents on each connection to a master.
final class GatewayLogin {
    /// The master reads requests of at most 4096 bytes before a login.
    private static let attributeBytesMax: Int = 2048

    private(set) var request: RelayedLogin
    /// False if only the client can answer the account's challenges, as with ed25519.
    private(set) var isRepeatable: Bool = true
    private(set) var hasChallengedClient: Bool = false
    /// Nil once the client's handshake is over.
    private var client: (any LoginRelay)?

    init(user: [UInt8], _ options: LoginOptions, saltSeed: [UInt8], certificateHash: [UInt8]?, _ client: any LoginRelay)
    {
        request = RelayedLogin(
            user: user,
            saltSeed: saltSeed,
            answer: client.nativePasswordResponse?.answer,
            options: options
        )
        if client.connectionAttributes.count <= Self.attributeBytesMax {
            request.attributes = client.connectionAttributes
        }
        request.certificateHash = certificateHash ?? []
        self.client = client
    }

    /// After the handshake, a challenge gets the empty response, which is right for an account without a password.
    func answer(_ challenge: [UInt8], done: @escaping ([UInt8]) -> Void) {
        // A client keeps the last salt for COM_CHANGE_USER, so it gets the database's only if that is necessary.
        let isAnswered: Bool =
            request.answer == []
            && challenge.withUnsafeBytes { AuthSwitch(payload: $0) }?.plugin == NativePassword.plugin
        guard let client, !isAnswered else { return done([]) }
        hasChallengedClient = true
        client.forwardChallenge(challenge) { if let response = $0 { done(response) } }
    }

    /// - Parameter reply: the fields of the master's reply, which has none if the cluster has no accounts.
    func accepted(_ reply: [String: String]) {
        client = nil
        isRepeatable = reply["user"] == nil || reply["answer"] != nil
        request.answer = reply["answer"].flatMap { Base64.decode($0) } ?? []
        request.attributes = []
        request.certificateHash = []
    }
}
