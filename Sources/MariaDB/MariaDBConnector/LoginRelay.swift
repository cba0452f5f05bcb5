import Digests
import MySQLProtocol

/// A client that answers itself what the server asks in its login. The node sees no password.
package protocol LoginRelay: AnyObject {
    /// What the client says of itself.
    var attributes: [UInt8] { get }
    /// What it has answered already: to a salt of the node's own, or to the one before; nil where that is not by `mysql_native_password`.
    var nativeAnswer: NativeAnswer? { get }
    /// It came by a Unix socket and runs as the node's own system user: what the system tells the server of the node is true of it, too.
    var isNodesUser: Bool { get }
    /// Since when it owes an answer, by the loop's clock; nil: it owes none.
    var askedMs: Int? { get }
    /// The server's question, as it came; `answer` is called once, with nil where the client is gone.
    func ask(_ question: [UInt8], answer: @escaping ([UInt8]?) -> Void)
}

package struct NativeAnswer {
    /// Those that it was given on this connection: which one a client answers to when it logs in again is up to its library.
    package let salts: [[UInt8]]
    package let answer: [UInt8]

    package init(salts: [[UInt8]], answer: [UInt8]) { (self.salts, self.answer) = (salts, answer) }

    /// SHA-1 of the password, where one of these hashes is the account's.
    /// - Parameter hashes: of its passwords, as definitions of accounts hold them.
    package func passwordHash(by hashes: [[UInt8]]) -> [UInt8]? {
        salts.lazy.flatMap { salt in hashes.lazy.compactMap { NativePassword.once(answer, salt: salt, hash: $0) } }.first
    }
}

/// What proves an account of `mysql_native_password` again, and can't be made into the password.
package enum NativePassword {
    package static let plugin = "mysql_native_password"

    /// The answer to a salt. `once`: SHA-1 of the password.
    static func answer(_ once: [UInt8], salt: [UInt8]) -> [UInt8] {
        once.isEmpty ? [] : zip(once, Digests.sha1(salt + Digests.sha1(once))).map { $0 ^ $1 }
    }

    /// SHA-1 of the password, from an answer that the server took, and the hash that it holds; nil where that is another account's.
    static func once(_ answer: [UInt8], salt: [UInt8], hash: [UInt8]) -> [UInt8]? {
        guard answer.count == hash.count else { return nil }
        let once = zip(answer, Digests.sha1(salt + hash)).map { $0 ^ $1 }
        return Digests.equal(Digests.sha1(once), hash) ? once : nil
    }

    /// The stored credential of an `ed25519` or `parsec` account, in the binary form that its client derives from the password.
    static func publicKey(in definition: String, plugin: String?) -> [UInt8]? {
        let isParsec = plugin == "parsec"
        guard let start = definition.firstRange(of: isParsec ? "parsec USING '" : "ed25519 USING '")?.upperBound else { return nil }
        let stored = definition[start...].prefix { $0 != "'" }
        guard isParsec else { return Digests.decodedBase64(stored) }
        // The text is `P<iteration factor>:<salt>:<key>`; the binary form has the factor as one byte.
        let parts = stored.split(separator: ":")
        guard parts.count == 3, let factor = UInt8(parts[0].dropFirst(), radix: 36), let salt = Digests.decodedBase64(parts[1]),
            let key = Digests.decodedBase64(parts[2])
        else { return nil }
        return [UInt8(ascii: "P"), factor] + salt + key
    }

    /// As `CREATE USER` has it: `*` and forty digits.
    package static func hashes(in definition: String) -> [[UInt8]] {
        definition.split(separator: "*").dropFirst().compactMap { text in
            let digits = text.prefix(40).compactMap(\.hexDigitValue)
            guard digits.count == 40 else { return nil }
            return stride(from: 0, to: 40, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
        }
    }
}

extension DatabaseAccount {
    /// To compare with: no one can log in by it, since it holds of the password what the database does.
    package var sealed: DatabaseAccount? {
        passwordHash.map { with(passwordHash: Digests.sha1($0)) }
    }
}

/// What a relayed login showed: with the account's hash it is enough to log in again.
struct RelayedAnswer {
    var plugin = ""
    var salt: [UInt8] = []
    var answer: [UInt8] = []
}

extension MariaDBConnection {
    /// Its client has logged in itself. Where the account's definition and what the client answered give the password's hash, others can be opened like it.
    func noteProof(by definition: String) {
        guard let shown = relayed, shown.plugin == NativePassword.plugin else { return }
        let hashes = NativePassword.hashes(in: definition)
        let hash = shown.answer.isEmpty ? [] : hashes.lazy.compactMap { NativePassword.once(shown.answer, salt: shown.salt, hash: $0) }.first
        guard let hash else { return }
        target.account = target.account.with(passwordHash: hash)
        relayed = nil
    }

    /// Nobody else can have one like it.
    package var isIrreplaceable: Bool { relayed != nil || isExpired }
}
