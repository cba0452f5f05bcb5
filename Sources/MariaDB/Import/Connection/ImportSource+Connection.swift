import AdminAPI
import BlockingClient
import ClusterModel
import Digests

extension ImportSource {
    /// Uses TLS if the server offers it.
    func connect(timeoutSeconds: UInt32 = 60) throws(OperationFailure) -> BlockingConnection {
        func open(usesTLS: Bool) throws(OperationFailure) -> BlockingConnection {
            try BlockingConnection(
                .tcp(host: address.host, port: address.port), name: "the source \(address)", user: user,
                password: password,
                timeoutSeconds: timeoutSeconds, usesTLS: usesTLS)
        }
        let connection: BlockingConnection
        do throws(OperationFailure) { connection = try open(usesTLS: true) } catch {
            guard BlockingConnection.isMissingTLS(error) else { throw error }
            connection = try open(usesTLS: false)
        }
        // The server's own defaults must not change what is read.
        try connection.run(
            "SET NAMES utf8mb4",
            """
            SET SESSION sql_mode='NO_DIR_IN_CREATE', time_zone='+00:00', autocommit=1, wait_timeout=86400, net_write_timeout=86400, \
            lock_wait_timeout=3, sql_select_limit=\(UInt64.max), sql_big_selects=1, sql_quote_show_create=1, completion_type=0
            """,
            connection.isMariaDB
                ? "SET SESSION max_statement_time=0, idle_transaction_timeout=0, idle_readonly_transaction_timeout=0"
                : "SET SESSION max_execution_time=0, information_schema_stats_expiry=0",
            "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ")
        return connection
    }

    /// The password is stored in a replicated table, and therefore in binlogs. It is encrypted there with AES-256-GCM.
    func sealedPassword(key: [UInt8]) throws(OperationFailure) -> String {
        guard let sealed = AuthenticatedCipher(key: key).seal(Array(password.utf8), context: "") else {
            throw OperationFailure("OpenSSL cannot encrypt the source's password")
        }
        return Digests.base64(sealed)
    }

    /// Returns nil if the key is another one.
    static func password(sealed: String, key: [UInt8]) -> String? {
        Digests.decodedBase64(sealed).flatMap { AuthenticatedCipher(key: key).open($0, context: "") }.map {
            String(decoding: $0, as: UTF8.self)
        }
    }
}
