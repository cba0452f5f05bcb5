import EventLoop

/// Which accounts a client may log in with.
enum ClientAccount {
    /// By these the server asks who the node is, which the client is not.
    private static let pluginsThatTrustTheNode = ["unix_socket", "auth_socket", "gssapi", "named_pipe"]

    static let notForClients = DatabaseError(
        number: 1045, state: "28000", message: Array("this account is not for clients: no password proves it, or it is the node's own".utf8))

    private static let notFromThere = DatabaseError(
        number: 1045, state: "28000",
        message: Array(
            "this account is for clients of the node's own machine; another one needs a host like '10.0.0.%' (and a server without skip_name_resolve)"
                .utf8))

    /// libmariadb logs in as the system's user for an empty name, and reads no further than a NUL byte.
    static func isWritten(_ account: DatabaseAccount) -> Bool {
        !account.user.isEmpty && !account.user.utf8.contains(0) && !account.password.utf8.contains(0)
    }

    /// Asks the server who is logged in, since it takes a name in quotes for the one without; then `question`. `done` hears why a client may not be that,
    /// or what the server said against the question.
    static func check(
        _ connection: MariaDBConnection, asking question: String?, isNodesUser: Bool,
        done: @escaping (Result<DatabaseError?, DatabaseError>) -> Void
    ) {
        var user: String?
        connection.query("SELECT CURRENT_USER()") { if case .success(let found) = $0 { user = found.first } }
        connection.query("SHOW CREATE USER") { result in
            switch result {
            case .failure(let error) where error.number == mustSetPassword && isProvenByNode(connection.target.account):
                connection.isExpired = true
                // It may do nothing else.
                done(.success(question.map { _ in error }))
            case .failure(let error): done(.failure(error))
            case .success(let found):
                guard let user, let definition = found.first else { return done(.failure(notForClients)) }
                // No proof is noted, so the connection stays this client's alone.
                if isNodesUser, isTrusting(definition) { return ask(question, connection, done) }
                guard !isReserved(user), !isTrusting(definition) else { return done(.failure(notForClients)) }
                // A server that looks no names up takes whoever comes by its socket for local.
                if connection.target.account.host != nil, user.hasSuffix("@localhost") { return done(.failure(notFromThere)) }
                connection.isByPasswordAlone = isByPasswordAlone(definition)
                connection.noteProof(by: definition)
                connection.provenHash = NativePassword.publicKey(in: definition, plugin: connection.relayed?.plugin)
                ask(question, connection, done)
            }
        }
    }

    /// ER_MUST_CHANGE_PASSWORD: the server runs nothing else until that is done.
    private static let mustSetPassword = 1820

    /// Its client has shown the password of an account that is no other's.
    private static func isProvenByNode(_ account: DatabaseAccount) -> Bool { account.passwordHash != nil && !isReserved(account.user + "@") }

    private static func ask(
        _ question: String?, _ connection: MariaDBConnection, _ done: @escaping (Result<DatabaseError?, DatabaseError>) -> Void
    ) {
        guard let question else { return done(.success(nil)) }
        connection.query(question) { result in
            switch result {
            case .success: done(.success(nil))
            case .failure(let error): done(error.lostConnection ? .failure(error) : .success(error))
            }
        }
    }

    /// What else decides comes behind the password: `REQUIRE …`, `WITH MAX_…`, `PASSWORD EXPIRE …`, `ACCOUNT LOCK`.
    private static func isByPasswordAlone(_ definition: String) -> Bool { definition.hasSuffix("'") && !definition.contains("REQUIRE") }

    private static func isReserved(_ account: String) -> Bool { account.hasPrefix("root@") || account.hasPrefix("ddbnode_") }

    /// `CREATE USER … IDENTIFIED VIA plugin USING '…' OR plugin`
    private static func isTrusting(_ definition: String) -> Bool {
        let words = definition.lowercased().split { !$0.isLetter && !$0.isNumber && $0 != "_" }
        return zip(words, words.dropFirst()).contains { ["via", "or"].contains($0) && pluginsThatTrustTheNode.contains(String($1)) }
    }
}
