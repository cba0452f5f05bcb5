/// A new node's proof that it holds a join token. The fields of the command are hexadecimal.
package struct TokenProof: Equatable, Sendable {
    package let tokenID: String
    package let nonce: String
    package let proof: String
    /// The hash of the certificate that the node presented on the request's connection. The node fills it in.
    package var certificateHash: [UInt8]?

    package init(tokenID: String, nonce: String, proof: String) {
        self.tokenID = tokenID
        self.nonce = nonce
        self.proof = proof
    }

    package var line: String { ".join \(tokenID) \(nonce) \(proof)" }
}
