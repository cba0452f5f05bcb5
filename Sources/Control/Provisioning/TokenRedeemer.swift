import AdminAPI
import AdminClient
import ClusterModel
import Console
import Digests
import JoinTokens
import SystemIO

/// Presents a token to the node that has issued it.
struct TokenRedeemer {
    private static let startingSecondsMax: Int = 60

    let token: JoinToken

    func redeem(_ terminal: Terminal) throws(CommandFailure) -> JoinGrant {
        guard let nonce = try? Digests.randomHex(16) else {
            throw CommandFailure("the system's random source is not readable")
        }
        let deadline = ContinuousClock.now + .seconds(Self.startingSecondsMax)
        while true {
            do throws(CommandConnection.Failure) {
                let connection = try CommandConnection.open(NodeAccess(.address(token.issuer), tls: ConsoleTLS()))
                let hash = connection.peerCertificateHash ?? []
                let rows = try connection.request(token.request(nonce: nonce, certificateHash: hash).line).rows
                guard let grant = JoinGrant(rows: rows),
                    token.isIssuerProof(grant.issuerProof, nonce: nonce, certificateHash: hash)
                else {
                    throw .refused(.auth, message: "it cannot prove that it issued this token, so it is not trusted")
                }
                return grant
            } catch {
                guard case .refused(.notReady, let reason) = error, ContinuousClock.now < deadline else {
                    throw failure(error)
                }
                terminal.progress(reason)
                SystemThread.pause(milliseconds: 1000)
            }
        }
    }

    private func failure(_ error: CommandConnection.Failure) -> CommandFailure {
        switch error {
        case .unreachable(let reason):
            CommandFailure(
                """
                the node \(token.issuer), which issued the token, is unreachable: \(reason); check that it runs and \
                that no firewall blocks its port, or create a token on another node
                """
            )
        case .refused(.unknownCommand, _):
            CommandFailure("incompatible version: the release on \(token.issuer) takes no tokens; upgrade it")
        case .refused(_, let message): CommandFailure("\(token.issuer) refused to admit this node: \(message)")
        }
    }
}
