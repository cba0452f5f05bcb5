package import AdminAPI
import DataDirectory
import Digests

/// The tokens that one node has issued, which it keeps in its data directory. Times are in seconds since 1970.
package struct IssuedTokens {
    package enum State: String, Sendable { case valid, expired, revoked }

    package struct Entry {
        fileprivate let key: String
        package let expiry: Int
        fileprivate var isRevoked: Bool
        package let isForGateways: Bool

        /// Release 0.2.0 takes any word but `issued` for a revocation, so it never gives the secret for a gateway's
        /// token.
        fileprivate var word: String { isRevoked ? "revoked" : isForGateways ? "gateway" : "issued" }

        package var id: String { JoinToken.id(ofKey: key) }
        package func state(at now: Int) -> State { isRevoked ? .revoked : now < expiry ? .valid : .expired }
    }

    package struct Failure: Error { package let reason: String }

    package static let fileName: String = "join.tokens"
    /// Expired and revoked tokens are kept up to this limit, so that a refusal can name its cause.
    private static let entriesMax: Int = 100

    package private(set) var entries: [Entry] = []
    private let path: String

    package init(directory: String) throws(Failure) {
        path = directory + "/" + Self.fileName
        let content: TextFile.Content?
        do { content = try TextFile.readChecksummed(path) } catch {
            throw Failure(reason: "\(path) can't be read (\(error)); delete it, which revokes its tokens")
        }
        guard let content else { return }
        guard case .checked(let text) = content else {
            throw Failure(reason: "\(path) is damaged; delete it, which revokes its tokens")
        }
        for line in text.split(separator: "\n") {
            let fields: [String] = line.split(separator: " ").map(String.init)
            if fields.count >= 3 {
                entries.append(
                    Entry(
                        key: fields[0],
                        expiry: Int(fields[1]) ?? 0,
                        isRevoked: !["issued", "gateway"].contains(fields[2]),
                        isForGateways: fields[2] == "gateway"
                    )
                )
            }
        }
    }

    package mutating func add(_ token: JoinToken, expiry: Int, now: Int) throws(Failure) {
        if entries.count >= Self.entriesMax {
            guard let unusable = entries.firstIndex(where: { $0.state(at: now) != .valid }) else {
                throw Failure(reason: "this node has \(Self.entriesMax) valid tokens already; revoke one")
            }
            entries.remove(at: unusable)
        }
        entries.append(Entry(key: token.key, expiry: expiry, isRevoked: false, isForGateways: token.isForGateways))
        try save()
    }

    /// Returns false if there is no such token.
    package mutating func revoke(id: String) throws(Failure) -> Bool {
        guard let index = entries.firstIndex(where: { $0.id == id }) else { return false }
        entries[index].isRevoked = true
        try save()
        return true
    }

    /// Returns the token that the request proves, with the issuer's proof for the reply. Returns nil if it proves none.
    package func verify(_ request: TokenProof) -> (entry: Entry, proof: String)? {
        guard let entry = entries.first(where: { $0.id == request.tokenID }), let hash = request.certificateHash else {
            return nil
        }
        let proof = { (side: String) in
            JoinToken.proof(of: side, key: entry.key, nonce: request.nonce, certificateHash: hash)
        }
        return Digests.constantTimeEquals(Array(request.proof.utf8), Array(proof("joiner").utf8))
            ? (entry, proof("issuer")) : nil
    }

    private func save() throws(Failure) {
        let text = entries.map { "\($0.key) \($0.expiry) \($0.word)\n" }.joined()
        do { try TextFile.replaceChecksummed(path, with: text) } catch {
            throw Failure(reason: "\(path) can't be written: \(error)")
        }
    }
}
