import ClusterModel
import DataDirectory
import EventLoop
import Glibc
package import NodeConfig
import NodeLogging
import SystemIO
package import TLS

/// Loads the TLS configuration for clients, with the operator's certificate or one that the node generates.
package enum ClientCertificates {
    /// A configuration error, with its cause and remedy.
    package struct Problem: Error, CustomStringConvertible {
        package let description: String
    }

    /// The node warns when its certificate expires within this time.
    package static let expiryWarningSeconds = 30 * 86400
    private static let fileBytesMax = 1 << 20
    private static let generatedCertificateFile = "certificate.pem"
    private static let generatedKeyFile = "certificate.key"

    /// Returns nil if TLS for clients is off.
    /// - Parameters:
    ///   - folder: the data directory, which stores the generated certificate.
    ///   - address: the node's advertised address.
    private static func load(_ settings: TLSSettings, in folder: String, address: String) throws(Problem) -> ClientTLS?
    {
        guard settings.clientEncryption != .off else { return nil }
        let identity: TLSIdentity
        if let certificate = settings.certificatePath, let key = settings.keyPath {
            guard !isWorldReadable(key) else {
                throw Problem(description: "tls.key: all users can read \(key): chmod 640 it, and make a new one")
            }
            identity = TLSIdentity(
                key: try read(key, "tls.key"),
                certificates: try read(certificate, "tls.certificate")
            )
        } else {
            identity = try loadOrGenerateIdentity(in: folder, address)
        }
        var clients = ClientTLS(identity: identity)
        clients.caCertificates = try settings.caCertificatesPath.map { (path) throws(Problem) in
            try read(path, "tls.authorities")
        }
        clients.revocationLists = try settings.revocationListsPath.map { (path) throws(Problem) in
            try read(path, "tls.revocations")
        }
        clients.minimumVersion = settings.minimumVersion == .tls13 ? .tls13 : .tls12
        clients.ciphers = settings.ciphers
        clients.keyExchangeGroups = settings.keyExchangeGroups
        clients.isRequired = settings.clientEncryption == .require
        return clients
    }

    /// Loads the configuration, and makes `encryption` use it. If this throws, the previous configuration stays in use.
    ///
    /// - Parameter isStart: a process that starts has no other certificate, so it also accepts one that is not valid
    ///   now.
    package static func install(
        _ settings: TLSSettings,
        in folder: String,
        address: String,
        into encryption: Encryption,
        isStart: Bool
    )
        throws(Problem)
    {
        let clients: ClientTLS? = try check(
            settings,
            in: folder,
            address: address,
            replacing: isStart ? nil : encryption
        )
        try use(clients, in: encryption)
    }

    /// Returns the reason why a node could not use the settings, or nil if it could.
    ///
    /// - Parameter running: the configuration in use, or nil at the start.
    package static func problem(
        with settings: TLSSettings,
        in folder: String,
        address: String,
        replacing running: Encryption?
    ) -> String? {
        do throws(Problem) { _ = try check(settings, in: folder, address: address, replacing: running) } catch {
            return error.description
        }
        return nil
    }

    private static func check(
        _ settings: TLSSettings,
        in folder: String,
        address: String,
        replacing running: Encryption?
    ) throws(Problem)
        -> ClientTLS?
    {
        let clients: ClientTLS? = try load(settings, in: folder, address: address)
        let trial: Encryption = Encryption(nil, isRequired: true)
        try use(clients, in: trial)
        // The certificate in use may have expired, which must not keep other settings from being reloaded.
        guard let running, running.clientIdentity?.certificates != clients?.identity.certificates,
            let reason = invalidity(of: trial)
        else {
            return clients
        }
        throw Problem(
            description:
                """
                tls.certificate: a certificate in \(settings.certificatePath ?? generatedCertificatePath(in: folder)) \
                \(reason)
                """
        )
    }

    private static func use(_ clients: ClientTLS?, in encryption: Encryption) throws(Problem) {
        do throws(TransportError) { try encryption.setClientTLS(clients) } catch {
            throw Problem(description: "TLS for clients can't be set up: \(error); see the settings below \"tls\"")
        }
    }

    /// Returns a predicate such as `has expired` if a client that verifies the certificates would refuse them now.
    package static func invalidity(of encryption: Encryption) -> String? {
        guard let (start, end) = encryption.certificateValidity else { return nil }
        func text(_ seconds: Int) -> String {
            WallClock.iso8601Timestamp(UInt64(clamping: seconds) * 1000).prefix(16) + "Z"
        }
        return end < time(nil)
            ? "has expired (\(text(end)))" : start > time(nil) ? "is not valid yet (\(text(start)))" : nil
    }

    /// Without this file, the next load generates another key and certificate.
    package static func generatedCertificatePath(in folder: String) -> String {
        "\(folder)/\(generatedCertificateFile)"
    }

    private static func read(_ path: String, _ setting: String) throws(Problem) -> [UInt8] {
        do throws(SystemError) {
            if let bytes = try FileIO.readAll(path, bytesMax: fileBytesMax) { return bytes }
        } catch {
            throw Problem(description: "\(setting): \(path) can't be read: \(error.reason)")
        }
        throw Problem(description: "\(setting): there is no file \(path)")
    }

    private static func isWorldReadable(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & 0o004 != 0
    }

    /// Returns the generated certificate. It is stored so that clients can keep trusting it, and regenerated if either
    /// file is missing.
    private static func loadOrGenerateIdentity(in folder: String, _ address: String) throws(Problem) -> TLSIdentity {
        let certificate = generatedCertificatePath(in: folder)
        let key = "\(folder)/\(generatedKeyFile)"
        do {
            if let kept = try TextFile.read(key), let shown = try TextFile.read(certificate) {
                return TLSIdentity(key: Array(kept.utf8), certificates: Array(shown.utf8))
            }
            let made = try TLSIdentity.generate("ddbnode", .server(subjectAltNames(address)))
            try TextFile.replace(key, with: String(decoding: made.key, as: UTF8.self))
            try TextFile.replace(certificate, with: String(decoding: made.certificates, as: UTF8.self))
            return made
        } catch {
            throw Problem(description: "the node's own certificate can't be stored in \(folder): \(error)")
        }
    }

    /// Returns the host names and addresses by which clients may reach the node.
    private static func subjectAltNames(_ address: String) -> [String] {
        let all = ["localhost", "127.0.0.1", "::1", NodeAddress(address)?.host ?? "", ProcessEnvironment.hostName]
        return all.indices.filter { !all[$0].isEmpty && all.firstIndex(of: all[$0]) == $0 }.map { all[$0] }
    }
}
