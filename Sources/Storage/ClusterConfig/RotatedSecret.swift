import ByteCoding
import DataDirectory
import Glibc
package import NodeConfig
package import SystemIO

/// A node's progress in `ddbnode rotate secret`. It overrides the configured secret until that is the new one.
///
///     accept(new) ──on every node──► use(new) ──on every node──► retire(allBut: new)
///
/// A node uses a secret only after all accept it, and refuses one only after none uses it. An interrupted rotation
/// therefore cuts no node off. A step fails if a later rotation has begun, so that two of them cannot do so either.
package struct RotatedSecret: Equatable, Sendable {
    private static let fileName: String = "cluster.secret"
    private static let acceptedMax: Int = 8

    /// The fingerprint of the configured secret. An operator who configures another one overrides this state.
    private let replaced: String
    private var current: Secret
    /// The secret of the latest rotation.
    private var latest: Secret
    private var accepted: [Secret] = []

    /// Continues the stored state if that applies to the configured secret.
    package init(configured: Secret, stored: RotatedSecret?) {
        let state: RotatedSecret? = stored?.applies(to: configured) == true ? stored : nil
        replaced = fingerprint(of: configured.bytes)
        current = state?.current ?? Secret(bytes: configured.bytes)
        latest = state?.latest ?? current
        accepted = state?.accepted ?? []
    }

    /// Whether this is the only secret that the node accepts.
    package func isSettled(on secret: Secret) -> Bool { secret == current && accepted.isEmpty }

    package mutating func accept(_ new: Secret) {
        accepted = (accepted.filter { $0 != new } + [new]).suffix(Self.acceptedMax)
        latest = new
    }

    /// Returns false if this is not the latest secret.
    package mutating func use(_ new: Secret) -> Bool {
        guard new == latest else { return false }
        accepted = (accepted + [current]).filter { $0 != new }
        current = new
        return true
    }

    /// Returns false unless this is the latest secret and in use.
    package mutating func retire(allBut new: Secret) -> Bool {
        guard new == latest, new == current else { return false }
        accepted = []
        return true
    }

    /// Nodes on one machine can share a file, which the first of them to finish rewrites.
    private func applies(to configured: Secret) -> Bool {
        fingerprint(of: configured.bytes) == replaced || configured.bytes == current.bytes
    }

    func apply(to cluster: inout ClusterSettings) {
        guard let configured = cluster.secret, applies(to: configured) else { return }
        if configured.bytes != current.bytes { cluster.secret = current }
        cluster.acceptedSecrets = accepted
    }

    // MARK: Files

    /// Returns nil if the directory has no such state.
    package init?(in directory: String) throws(ConfigurationFailure) {
        let path: String = Self.path(in: directory)
        let advice: String = "delete it, and configure the secret that the other nodes use"
        guard let lines = try readStateFile(path, advice: advice)?.split(separator: "\n") else { return nil }
        let secrets: [Secret] = lines.dropFirst().compactMap { Base64.decode($0).map(Secret.init(bytes:)) }
        guard secrets.count >= 2 else { throw ConfigurationFailure("\(path) is malformed; \(advice)") }
        replaced = String(lines[0])
        current = secrets[0]
        latest = secrets[1]
        accepted = Array(secrets[2...])
    }

    package static func path(in directory: String) -> String { directory + "/" + fileName }

    package func store(in directory: String) throws(SystemError) {
        let lines: [String] = [replaced] + ([current, latest] + accepted).map { Base64.encode($0.bytes) }
        try TextFile.replaceChecksummed(Self.path(in: directory), with: lines.map { $0 + "\n" }.joined())
    }

    /// Overwrites the configured file in place, because the service may not create files in its directory.
    ///
    /// One write covers all of the old contents, and a reader ignores the blank lines that pad it.
    package func write(toSecretFile path: String) throws(SystemError) {
        let descriptor: Int32 = open(path, O_RDWR | O_CLOEXEC)
        guard descriptor >= 0 else { throw SystemError("open \(path)") }
        defer { close(descriptor) }
        let oldCount: Int = try FileIO.readAll(descriptor, bytesMax: TextFile.bytesMax).count
        let padding: [UInt8] = [UInt8](repeating: 0x0A, count: max(1, oldCount - current.bytes.count))
        try FileIO.write(current.bytes + padding, to: descriptor, at: 0)
        guard fsync(descriptor) == 0, ftruncate(descriptor, current.bytes.count + 1) == 0, fsync(descriptor) == 0 else {
            throw SystemError("write \(path)")
        }
    }
}
