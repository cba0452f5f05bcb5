import ClusterModel
import Digests

/// Decides which accounts a client may log in with.
enum ClientAccount {
    /// These plugins authenticate the node's process instead of the client.
    private static let pluginsThatTrustTheNode = ["unix_socket", "auth_socket", "gssapi", "named_pipe"]

    static let notForClientsError = DatabaseError(
        number: 1045,
        state: "28000",
        message: Array(
            "this account is not for clients: it allows login without a password, or is reserved for the node".utf8
        )
    )

    private static let localOnlyError = DatabaseError(
        number: 1045,
        state: "28000",
        message: Array(
            """
            this account is for local clients only; a remote client needs a host like '10.0.0.%' (and a server without \
            skip_name_resolve)
            """
            .utf8
        )
    )

    /// A local root that matches no other account is told that `root@localhost` is reserved, because the address in the
    /// server's error is not its own.
    static func refusal(_ error: DatabaseError, of account: DatabaseAccount) -> DatabaseError {
        error.number == hostNotPrivilegedCode && account.clientHost == DatabaseAccount.localRootHost
            ? notForClientsError : error
    }

    /// ER_HOST_NOT_PRIVILEGED
    private static let hostNotPrivilegedCode: UInt32 = 1130

    /// Rejects an empty name, which libmariadb replaces with the system user, and NUL bytes, at which libmariadb
    /// truncates.
    static func hasUsableCredentials(_ account: DatabaseAccount) -> Bool {
        !account.user.isEmpty && !account.user.utf8.contains(0) && !account.password.utf8.contains(0)
    }

    /// Checks that clients may use the connection's account, then runs the statement `question`. The account is read
    /// back from the server, which strips quotes from a user name. `done` receives a failure if clients may not use the
    /// account, and otherwise the error of `question`, if any.
    static func check(
        _ connection: MariaDBConnection,
        asking question: String?,
        isNodesUser: Bool,
        done: @escaping (Result<DatabaseError?, DatabaseError>) -> Void
    ) {
        var currentUser = Result<String?, DatabaseError>.success(nil)
        var sessionsMax: Int = 0
        connection.query("SELECT CURRENT_USER(), @@max_user_connections AS most LIMIT 1") { result in
            currentUser = result.map(\.firstField)
            sessionsMax = (try? result.get())?["most"].flatMap { Int($0) } ?? 0
        }
        connection.query("SHOW CREATE USER") { result in
            switch result {
            case .failure(let error)
            where error.number == mustChangePasswordCode && isVerifiedByNode(connection.target.account):
                connection.login.isPasswordExpired = true
                // An account with an expired password may only change that password.
                done(.success(question.map { _ in error }))
            case .failure(let error): done(.failure(error))
            case .success(let found):
                if case .failure(let error) = currentUser { return done(.failure(error)) }
                guard case .success(let user?) = currentUser, let definition = found.firstField else {
                    return done(.failure(notForClientsError))
                }
                // Return without recording a password hash, so that this connection is never shared with other clients.
                if isNodesUser, trustsNodeProcess(definition) { return runPrivilegeCheck(question, connection, done) }
                if let hash = connection.login.recoverPasswordHash(by: definition) {
                    connection.target.account = connection.target.account.with(passwordHash: hash)
                }
                guard !isReserved(user), !trustsNodeProcess(definition) || hasPassword(of: definition, connection),
                    !isInstallersRoot(user, definition)
                else {
                    return done(.failure(notForClientsError))
                }
                // With skip_name_resolve, the server treats every client on its Unix socket as localhost.
                if connection.target.account.clientHost != nil, user.hasSuffix("@localhost") {
                    return done(.failure(localOnlyError))
                }
                connection.login.requiresOnlyPassword = requiresOnlyPassword(definition) && sessionsMax <= 0
                connection.login.verifiedCredential = NativePassword.publicKey(
                    in: definition,
                    plugin: connection.login.relayedExchange?.plugin
                )
                guard sessionsMax > 0 else { return runPrivilegeCheck(question, connection, done) }
                recordLimit(
                    ConnectionLimit(
                        account: user,
                        sessionsMax: sessionsMax,
                        isAccountsOwn: definition.contains(#/\sMAX_USER_CONNECTIONS \d+[^']*$/#)
                    ),
                    on: connection
                ) {
                    runPrivilegeCheck(question, connection, done)
                }
            }
        }
    }

    /// The server's limit does not hold for an administrator.
    private static func recordLimit(
        _ limit: ConnectionLimit,
        on connection: MariaDBConnection,
        done: @escaping () -> Void
    ) {
        connection.query("SHOW GRANTS") { result in
            let grants: [String] = (try? result.get())?.rows.firstColumn ?? []
            let isExempt: Bool = grants.contains {
                $0.contains(#/^GRANT ([A-Z_ ]+, )*(ALL PRIVILEGES|SUPER|CONNECTION ADMIN)(, [A-Z_ ]+)* ON \*\.\*\s/#)
            }
            connection.login.connectionLimit = limit.isAccountsOwn || !isExempt ? limit : nil
            done()
        }
    }

    /// ER_MUST_CHANGE_PASSWORD. The server runs no other statement until the password is changed.
    private static let mustChangePasswordCode = 1820

    /// Whether the node has verified the client's password for an account that is not reserved.
    private static func isVerifiedByNode(_ account: DatabaseAccount) -> Bool {
        account.passwordHash != nil && !isReserved(account.user + "@localhost")
    }

    private static func runPrivilegeCheck(
        _ question: String?,
        _ connection: MariaDBConnection,
        _ done: @escaping (Result<DatabaseError?, DatabaseError>) -> Void
    ) {
        guard let question else { return done(.success(nil)) }
        connection.query(question) { result in
            switch result {
            case .success: done(.success(nil))
            case .failure(let error):
                done(error.lostConnection || error.isUnreachable ? .failure(error) : .success(error))
            }
        }
    }

    /// `SHOW CREATE USER` prints other conditions after the quoted password hash: `REQUIRE …`, `WITH MAX_…`,
    /// `PASSWORD EXPIRE …`, `ACCOUNT LOCK`.
    private static func requiresOnlyPassword(_ definition: String) -> Bool {
        definition.hasSuffix("'") && !definition.contains("REQUIRE")
    }

    /// Whether the client has proved one of the account's passwords, whichever plugin the server has then accepted.
    private static func hasPassword(of definition: String, _ connection: MariaDBConnection) -> Bool {
        let proved: [UInt8] = connection.target.account.passwordSHA1
        return !proved.isEmpty
            && NativePassword.storedHashes(in: definition).contains {
                Digests.constantTimeEquals($0, Digests.sha1(proved))
            }
    }

    private static func isReserved(_ account: String) -> Bool {
        account == "root@localhost" || account.hasPrefix("ddbnode_")
    }

    /// `mariadb-install-db` can leave root accounts without a password for the machine's own name and addresses.
    private static func isInstallersRoot(_ account: String, _ definition: String) -> Bool {
        account.hasPrefix("root@") && !["root@%", "root@" + DatabaseAccount.localRootHost].contains(account)
            && !definition.contains(" IDENTIFIED ")
    }

    /// Looks for one of `pluginsThatTrustTheNode` in `CREATE USER … IDENTIFIED VIA plugin USING '…' OR plugin`.
    private static func trustsNodeProcess(_ definition: String) -> Bool {
        let words = definition.lowercased().split { !$0.isLetter && !$0.isNumber && $0 != "_" }
        return zip(words, words.dropFirst()).contains {
            ["via", "or"].contains($0) && pluginsThatTrustTheNode.contains(String($1))
        }
    }
}
