import AdminAPI
import BlockingClient
import ByteCoding
import ClusterModel
import Digests
import SystemIO

extension ImportSource {
    func connect(timeoutSeconds: UInt32 = 60) throws(OperationFailure) -> BlockingConnection {
        let connection: BlockingConnection = try logIn(timeoutSeconds: timeoutSeconds)
        // The server's own defaults must not change what is read.
        try connection.run(
            "SET NAMES utf8mb4",
            """
            SET SESSION sql_mode='NO_DIR_IN_CREATE', time_zone='+00:00', autocommit=1, wait_timeout=86400, \
            net_write_timeout=86400, lock_wait_timeout=3, sql_select_limit=\(UInt64.max), sql_big_selects=1, \
            sql_quote_show_create=1, completion_type=0
            """,
            connection.isMariaDB
                ? "SET SESSION max_statement_time=0, idle_transaction_timeout=0, idle_readonly_transaction_timeout=0"
                : "SET SESSION max_execution_time=0, information_schema_stats_expiry=0",
            "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ"
        )
        return connection
    }

    /// Whether a new session gets the character set that its client announces. No server's default is this one.
    func takesClientsCharacterSet() throws(OperationFailure) -> Bool {
        try logIn(timeoutSeconds: 60, characterSet: "ascii").textValue("SELECT @@character_set_client") == "ascii"
    }

    /// Uses TLS if the server offers it, and insists on it if there are trusted CAs.
    private func logIn(timeoutSeconds: UInt32, characterSet: String = "utf8mb4") throws(OperationFailure)
        -> BlockingConnection
    {
        func open(usesTLS: Bool, trusting file: String? = nil) throws(OperationFailure) -> BlockingConnection {
            try BlockingConnection(
                .tcp(host: address.host, port: address.port),
                name: "the source \(address)",
                user: user,
                password: password,
                timeoutSeconds: timeoutSeconds,
                usesTLS: usesTLS,
                trustedCAs: file,
                characterSet: characterSet
            )
        }
        guard !trustedCAs.isEmpty else {
            do throws(OperationFailure) { return try open(usesTLS: true) } catch {
                guard BlockingConnection.isMissingTLS(error) else { throw error }
                return try open(usesTLS: false)
            }
        }
        // The library takes certificates only from a file.
        let directory: String = try OperationFailure.catching { () throws(SystemError) in
            try FileTree.createTemporary(prefix: "ddbnode-import")
        }
        defer { try? FileTree.remove(directory) }
        try OperationFailure.catching { () throws(SystemError) in
            try FileIO.write(Array(trustedCAs.utf8), toFile: directory + "/ca.pem")
        }
        do throws(OperationFailure) { return try open(usesTLS: true, trusting: directory + "/ca.pem") } catch {
            guard error.number == BlockingConnection.tlsErrorNumber else { throw error }
            throw error.adding("its certificate must name \(address.host), and be signed by a CA of --source-ca")
        }
    }

    /// The password is stored in a replicated table, and therefore in binlogs. It is encrypted there with AES-256-GCM.
    func sealedPassword(key: [UInt8]) throws(OperationFailure) -> String {
        guard let sealed = AuthenticatedCipher(key: key).seal(Array(password.utf8), context: "") else {
            throw OperationFailure("OpenSSL cannot encrypt the source's password")
        }
        return Base64.encode(sealed)
    }

    /// Returns nil if the key is another one.
    static func password(sealed: String, key: [UInt8]) -> String? {
        Base64.decode(sealed).flatMap { AuthenticatedCipher(key: key).open($0, context: "") }.map {
            String(decoding: $0, as: UTF8.self)
        }
    }
}
