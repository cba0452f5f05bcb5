import ByteCoding
import Digests

/// A client that answers the server's authentication challenges itself, so that the node never sees its password.
package protocol LoginRelay: AnyObject {
    var connectionAttributes: [UInt8] { get }
    /// The client's response to the current or previous salt that the node sent. Nil if the client did not use
    /// `mysql_native_password`.
    var nativePasswordResponse: NativePasswordResponse? { get }
    /// Whether the client connected over a Unix socket as the node's system user, so that the node's peer credentials
    /// apply to it too.
    var isNodeSystemUser: Bool { get }
    /// The event loop time at which the pending challenge was sent, or nil if no response is pending.
    var challengeSentMs: Int? { get }
    var hasForwardedChallenge: Bool { get }
    /// Forwards the server's challenge unchanged. `answer` is called once, with nil if the client has disconnected.
    func forwardChallenge(_ question: [UInt8], answer: @escaping ([UInt8]?) -> Void)
}

package struct NativePasswordResponse {
    /// The salts sent on this connection. When a client logs in again, its library decides which one to use.
    package let salts: [[UInt8]]
    package let answer: [UInt8]

    package init(salts: [[UInt8]], answer: [UInt8]) {
        self.salts = salts
        self.answer = answer
    }

    /// Returns the SHA-1 of the password if the response matches one of `hashes`.
    /// - Parameter hashes: the account's password hashes, as stored in its `CREATE USER` statement.
    package func passwordHash(by hashes: [[UInt8]]) -> [UInt8]? {
        for salt in salts {
            for hash in hashes {
                if let found = NativePassword.recoverPasswordSHA1(answer, salt: salt, hash: hash) { return found }
            }
        }
        return nil
    }
}

/// The `mysql_native_password` computations. The SHA-1 of a password suffices to log in again but cannot be reversed.
package enum NativePassword {
    package static let plugin = "mysql_native_password"

    /// Computes the response to a salt. `once` is the SHA-1 of the password.
    package static func challengeResponse(_ once: [UInt8], salt: [UInt8]) -> [UInt8] {
        once.isEmpty ? [] : zip(once, Digests.sha1(salt + Digests.sha1(once))).map { $0 ^ $1 }
    }

    /// Recovers the SHA-1 of the password from a client's response and the server's stored hash. Returns nil if they do
    /// not match.
    static func recoverPasswordSHA1(_ answer: [UInt8], salt: [UInt8], hash: [UInt8]) -> [UInt8]? {
        guard answer.count == hash.count else { return nil }
        let once = zip(answer, Digests.sha1(salt + hash)).map { $0 ^ $1 }
        return Digests.constantTimeEquals(Digests.sha1(once), hash) ? once : nil
    }

    /// The stored credential of an `ed25519` or `parsec` account, in the binary form that its client derives from the
    /// password.
    static func publicKey(in definition: String, plugin: String?) -> [UInt8]? {
        let isParsec = plugin == "parsec"
        guard let start = definition.firstRange(of: isParsec ? "parsec USING '" : "ed25519 USING '")?.upperBound else {
            return nil
        }
        let stored = definition[start...].prefix { $0 != "'" }
        guard isParsec else { return Base64.decode(stored) }
        // The text is `P<iteration factor>:<salt>:<key>`; the binary form has the factor as one byte.
        let parts = stored.split(separator: ":")
        guard parts.count == 3, let factor = UInt8(parts[0].dropFirst(), radix: 36),
            let salt = Base64.decode(parts[1]), let key = Base64.decode(parts[2])
        else { return nil }
        return [UInt8(ascii: "P"), factor] + salt + key
    }

    /// Extracts the password hashes, each a `*` and 40 hexadecimal digits, from a `CREATE USER` statement.
    package static func storedHashes(in definition: String) -> [[UInt8]] {
        definition.split(separator: "*").dropFirst().compactMap { text in
            let digits = text.prefix(40).compactMap(\.hexDigitValue)
            guard digits.count == 40 else { return nil }
            return stride(from: 0, to: 40, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
        }
    }
}

extension DatabaseAccount {
    /// It is empty for an account without a password.
    var passwordSHA1: [UInt8] { passwordHash ?? (password.isEmpty ? [] : Digests.sha1(Array(password.utf8))) }

    /// A copy for comparisons only. It holds the double SHA-1 that the database stores, which cannot be used to log in.
    package var comparisonCopy: DatabaseAccount? {
        passwordHash.map { with(passwordHash: Digests.sha1($0)) }
    }
}

/// The challenge and response of a relayed login. Together with the account's stored hash they suffice to log in again.
struct RelayedExchange {
    var plugin = ""
    var salt: [UInt8] = []
    var clientResponse: [UInt8] = []
}
