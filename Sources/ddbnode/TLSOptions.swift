import ArgumentParser
import Console
import NodeConfig
import SystemIO
import TLS

/// The TLS options of the subcommands that connect to a node.
struct TLSOptions: ParsableArguments {
    private static let fileBytesMax = 1 << 20

    @Flag(help: "Encrypt the connection. Not needed when connecting through a data directory.")
    var tls = false

    @Option(
        name: .customLong("tls-authorities"),
        help: ArgumentHelp(
            """
            Verify the node's certificate and host name against the CAs in this PEM file, such as a copy of the node's \
            certificate.pem.
            """,
            valueName: "file"
        )
    )
    var authorities: String?

    @Option(
        name: .customLong("tls-certificate"),
        help: ArgumentHelp("Authenticate with this client certificate (PEM).", valueName: "file")
    )
    var certificate: String?

    @Option(
        name: .customLong("tls-key"),
        help: ArgumentHelp("The client certificate's private key (PEM).", valueName: "file")
    )
    var key: String?

    @Option(
        help: ArgumentHelp(
            "Authenticate as an operator with the cluster secret in this file. Works even if the database is down.",
            valueName: "file"
        )
    )
    var secretFile: String?

    func validate() throws {
        if (certificate == nil) != (key == nil) {
            throw ValidationError("--tls-certificate and --tls-key must be given together.")
        }
        if secretFile != nil, authorities != nil || certificate != nil {
            throw ValidationError(
                """
                --secret-file authenticates both sides and cannot be combined with --tls-authorities or \
                --tls-certificate.
                """
            )
        }
    }

    func makeConsoleTLS() throws -> ConsoleTLS? {
        guard tls || authorities != nil || certificate != nil || secretFile != nil else { return nil }
        var wanted = ConsoleTLS()
        if let secretFile {
            do throws(SecretFile.Refusal) { wanted.clusterSecret = try SecretFile.read(secretFile).bytes } catch {
                printError("--secret-file: \(error)")
                throw ExitStatus.usageError
            }
        }
        wanted.caCertificates = try authorities.map { try readFile($0, "--tls-authorities") }
        if let certificate, let key {
            wanted.identity = TLSIdentity(
                key: try readFile(key, "--tls-key"),
                certificates: try readFile(certificate, "--tls-certificate")
            )
        }
        return wanted
    }

    private func readFile(_ path: String, _ option: String) throws -> [UInt8] {
        do throws(SystemError) {
            if let bytes = try FileIO.readAll(path, bytesMax: Self.fileBytesMax) { return bytes }
            printError("\(option): there is no file \(path)")
        } catch {
            printError("\(option): \(path) can't be read: \(error.reason)")
        }
        throw ExitStatus.usageError
    }
}
