import Authentication
import ByteCoding
import ClusterModel
import MariaDBConnector
import PeerProtocol

/// On the master: relays the login of a gateway's client, and composes the reply.
struct GatewayLoginCheck {
    let handshake: ClientHandshake
    private let login: RelayedLogin
    private let salt: [UInt8]

    init(_ login: RelayedLogin, _ replies: ForwardedReplies) {
        let salt: [UInt8] = LoginProofs.salt(fromSeed: login.saltSeed)
        self.login = login
        self.salt = salt
        let response: NativePasswordResponse? = login.answer.map { NativePasswordResponse(salts: [salt], answer: $0) }
        handshake = ClientHandshake(attributes: login.attributes, response, sequence: 0) { challenge, _ in
            replies.send(.authChallenge(challenge))
        }
    }

    /// The gateway gets no password hash. It gets the answer to its own salt instead, with which it can log in at the
    /// next master.
    func acceptance(of identity: ClientIdentity) -> [ReplyField] {
        var fields: [ReplyField] = [
            .text("user", identity.account?.user ?? String(decoding: login.user, as: UTF8.self))
        ]
        if identity.boundConnection == nil {
            fields.append(
                .text(
                    "answer",
                    Base64.encode(NativePassword.challengeResponse(identity.account?.passwordHash ?? [], salt: salt))
                )
            )
        }
        guard let credential = identity.verifiedCredential, login.certificateHash.count == 32 else { return fields }
        let proof: String = LoginProofs.certificateProof(
            credential: credential,
            salt: handshake.salt ?? salt,
            certificateHash: login.certificateHash
        )
        return fields + [.text("proof", proof)]
    }
}
