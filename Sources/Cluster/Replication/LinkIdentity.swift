import ClusterModel

/// A node's credentials on a link: its cluster name, and the means to prove that it has the cluster secret.
package struct LinkIdentity: Sendable {
    package let clusterName: String
    /// The UUID of this node's data directory.
    package let uuid: String
    /// Computes HMAC-SHA256 keyed with the secret. Nil if no secret is set.
    package let computeProof: (@Sendable ([UInt8]) -> [UInt8])?
    package let constantTimeEquals: @Sendable ([UInt8], [UInt8]) -> Bool
    /// Provides domain separation: a proof made for one kind of connection is invalid on another.
    private var proofDomain = "link"

    package init(
        cluster: String,
        uuid: String = "",
        prove: (@Sendable ([UInt8]) -> [UInt8])?,
        equal: @escaping @Sendable ([UInt8], [UInt8]) -> Bool
    ) {
        self.clusterName = cluster
        self.uuid = uuid
        self.computeProof = prove
        self.constantTimeEquals = equal
    }

    /// The same identity, for use on a peer RPC connection.
    package var forPeerRPC: LinkIdentity {
        var identity = self
        identity.proofDomain = "peer"
        return identity
    }

    /// Returns the accepting side's first frame. `random` must be 32 random bytes that are used only for this
    /// connection.
    func makeChallenge(_ own: NodeID, _ epoch: Epoch, random: [UInt8]) -> Frame.Challenge {
        Frame.Challenge(
            cluster: clusterName,
            master: own,
            epoch: epoch,
            secured: computeProof != nil,
            nonce: Frame.Challenge.nonce(random, uuid: uuid)
        )
    }

    /// Whether the challenge comes from a build before commit 0543cd3. Those builds do not send the UUID of their data
    /// directory.
    func isOfEarlyRelease(_ challenge: Frame.Challenge) -> Bool { challenge.uuid == nil && !uuid.isEmpty }

    /// The slave's proof of the secret covers its identity and both nonces, so that the handshake cannot be altered or
    /// replayed.
    func slaveProof(_ challenge: Frame.Challenge, _ hello: Frame.Hello) -> [UInt8] {
        computeProof?(handshakeTranscript("slave", challenge, hello, id: hello.id)) ?? []
    }

    /// The master's proof also covers the ID that it assigns.
    func masterProof(_ challenge: Frame.Challenge, _ hello: Frame.Hello, id: NodeID) -> [UInt8] {
        computeProof?(handshakeTranscript("master", challenge, hello, id: id.rawValue)) ?? []
    }

    private func handshakeTranscript(_ side: String, _ challenge: Frame.Challenge, _ hello: Frame.Hello, id: UInt32)
        -> [UInt8]
    {
        var writer = ByteWriter()
        for text in [
            "ddbnode \(proofDomain) 1", side, challenge.clusterName, hello.clusterName, hello.uuid, hello.address,
        ] {
            writer.writeString(text)
        }
        writer.writeInteger(challenge.master.rawValue)
        writer.writeInteger(challenge.epoch.rawValue)
        writer.writeInteger(id)
        writer.writeInteger(UInt8(hello.isWitness ? 1 : 0))
        writer.writeString(challenge.nonce)
        writer.writeString(hello.nonce)
        return writer.bytes
    }
}
