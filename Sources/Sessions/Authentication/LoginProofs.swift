import ByteCoding
import Digests
import MySQLProtocol

/// The values of a login that a gateway and its master must compute alike.
package enum LoginProofs {
    /// Returns the salt of a greeting. A salt has no NUL byte and no byte above 127.
    package static func salt(fromSeed seed: [UInt8]) -> [UInt8] {
        Digests.sha256(Array("ddbnode salt ".utf8) + seed).prefix(Greeting.saltBytes).map { $0 % 126 + 1 }
    }

    /// Lets a client verify a certificate without a CA. Computing this proof requires the password or its hash.
    ///
    /// Source: https://github.com/mariadb-corporation/mariadb-connector-c, `run_plugin_auth`
    package static func certificateProof(credential: [UInt8], salt: [UInt8], certificateHash: [UInt8]) -> String {
        Hex.encode(Digests.sha256(credential + salt + certificateHash)).uppercased()
    }
}
