package import EventLoop
import Synchronization

/// How the node reaches its private database for accounts that may log in by TLS alone: the server, which sees nobody but the node, is to find what the account
/// asks of its client's connection.
///
/// Of a client's certificate the names count, so the node shows one of its own making with the same names. The server believes who the node vouches for.
package final class DatabaseTLS: Sendable {
    private static let keptMax = 256

    private let authority: TLSIdentity
    private let isBelieved: Bool
    /// What the server shows.
    package let server: TLSIdentity
    private let contexts = Mutex<[TransportAgreement: TLSContext]>([:])

    /// - Parameter isBelieved: the server was told whom to believe; another one would refuse certificates that it can't judge.
    package init(isBelieved: Bool) throws(TransportError) {
        self.isBelieved = isBelieved
        authority = try TLSIdentity.make("ddbnode", .authority)
        server = try TLSIdentity.make("ddbnode database", .server(["localhost"]))
    }

    /// What the server is to believe, as PEM.
    package var authorities: [UInt8] { authority.certificates }

    /// For a connection of a client that has agreed on that with the node.
    package func transport(like client: TransportAgreement) throws(TransportError) -> any Transport {
        if let known = contexts.withLock({ $0[client] }) { return try known.transport() }
        let identity = try (isBelieved ? client.certificate : nil).map { (names) throws(TransportError) in
            try authority.issue(names.issuer, .authority).issue(names.subject, .client)
        }
        let new = try TLSContext.toServer(identity: identity, ciphers: client.version == "TLSv1.3" ? client.cipher : nil)
        contexts.withLock {
            if $0.count >= Self.keptMax { $0 = [:] }
            $0[client] = new
        }
        return try new.transport()
    }
}
