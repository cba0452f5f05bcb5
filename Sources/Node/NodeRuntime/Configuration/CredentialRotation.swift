import AdminAPI
import ByteCoding
import ClusterConfig
import ClusterModel
import DataDirectory
import EventLoop
import NodeConfig
import NodeCore
import SystemIO

/// Carries out this node's part of `ddbnode rotate`.
@LoopActor struct CredentialRotation {
    let context: NodeContext
    let keeper: ConfigurationKeeper
    let gateways: GatewayService

    private var directory: String { context.directory.path }

    /// The file in which a node leaves the new secret if it cannot write it into its configuration.
    static func copyPath(in directory: String) -> String { directory + "/secret" }

    func perform(_ action: RotationAction, _ secret: String?) throws(ReplyError) -> AdminReply {
        .values(action == .certificate ? try renewCertificate() : try rotateSecret(action, secret))
    }

    private func renewCertificate() throws(ReplyError) -> [String: String] {
        let generated: String = ClientCertificates.generatedCertificatePath(in: directory)
        if let obstacle = keeper.obstacleToRestart {
            throw ReplyError(.badRequest, "its configuration has an error: \(obstacle)")
        }
        FileIO.removeIfPresent(generated)
        try keeper.reload(by: "an operator's command")
        let tls: TLSSettings = context.settings.tls
        guard tls.clientEncryption != .off else { return ["certificate": "none"] }
        if let reason = ClientCertificates.invalidity(of: context.encryption) {
            throw ReplyError(.badRequest, "a certificate in \(tls.certificatePath ?? generated) \(reason)")
        }
        let values: [String: String] = [
            "certificate": tls.certificatePath == nil ? "generated" : "reloaded",
            "file": tls.certificatePath ?? generated,
        ]
        return values.merging(context.certificateDaysLeft.map { ["days_left": "\($0)"] } ?? [:]) { $1 }
    }

    private func rotateSecret(_ action: RotationAction, _ secret: String?) throws(ReplyError) -> [String: String] {
        guard let bytes = secret.flatMap({ Base64.decode($0) }), bytes == Secret.trimming(bytes),
            (16...Secret.bytesMax).contains(bytes.count)
        else { throw ReplyError(.badRequest, "the new secret must have 16 to \(Secret.bytesMax) bytes") }
        let new: Secret = Secret(bytes: bytes)
        let cluster: ClusterSettings
        do throws(ConfigProblems) { cluster = try keeper.resolver.source.load().get().settings.cluster } catch {
            throw ReplyError(.badRequest, "its configuration has an error: \(error)")
        }
        guard let configured = cluster.secret, context.hasClusterSecret else {
            throw ReplyError(.badRequest, "it has no secret to rotate")
        }
        if let mismatch = keeper.configuredSecretMismatch {
            throw ReplyError(.badRequest, "\(mismatch); put the cluster's secret there")
        }
        guard cluster.formerSecretFile == nil else {
            throw ReplyError(
                .badRequest,
                "it is in a rotation by hand; take cluster.formerSecretFile out of its configuration first"
            )
        }
        var state: RotatedSecret
        do throws(ConfigurationFailure) {
            state = RotatedSecret(configured: configured, stored: try RotatedSecret(in: directory))
        } catch {
            throw ReplyError(.notReady, error.description)
        }
        guard action != .accept || !state.isSettled(on: new) else { return ["unchanged": "true"] }
        if action == .accept {
            state.accept(new)
        } else if !(action == .use ? state.use(new) : state.retire(allBut: new)) {
            throw ReplyError(.notReady, "another rotation has begun on it")
        }
        do throws(SystemError) { try state.store(in: directory) } catch {
            throw ReplyError(.notReady, "the secret cannot be stored: \(error)")
        }
        let copy: [String: String] = action == .retire ? try replaceConfigured(cluster, with: state) : [:]
        try keeper.reload(by: "the rotation of the secret")
        return copy.merging(["gateways_waiting": "\(gateways.countAwaitingKey)"]) { $1 }
    }

    /// Returns a value that names the copy of the secret if the configuration still has the former one.
    private func replaceConfigured(_ cluster: ClusterSettings, with state: RotatedSecret) throws(ReplyError) -> [String:
        String]
    {
        let copy: String = Self.copyPath(in: directory)
        if let path = cluster.secretFile, !cluster.usesSharedSecretFile, (try? state.write(toSecretFile: path)) != nil {
            [RotatedSecret.path(in: directory), copy].forEach(FileIO.removeIfPresent)
            return [:]
        }
        do throws(SystemError) {
            try TextFile.replace(copy, with: "")
            try state.write(toSecretFile: copy)
        } catch {
            throw ReplyError(.notReady, "the secret cannot be stored: \(error)")
        }
        return ["copy": copy]
    }
}
