import EventLoop

/// Logins that authenticate a client.
extension ConnectionPool {
    /// Authenticates an account with a new login, never with a pooled connection. The connection is then closed,
    /// because it counts against the account's connection limit.
    ///
    /// Only a password authenticates a client: the node's own accounts, and accounts that trust the node's process, are
    /// refused.
    /// - Parameters:
    ///   - question: a statement without side effects, with which the server checks the current privileges, including
    ///     roles and PUBLIC.
    ///   - done: receives the login failure, or else the error of `question`, which is nil if the statement succeeded.
    package func authenticate(
        _ account: DatabaseAccount,
        asking question: String? = nil,
        done: @escaping (Result<DatabaseError?, PoolError>) -> Void
    ) {
        authenticate(account, question, nil) { [self] result in
            if case .success(let login) = result {
                if let own = login.connection { discard(own) } else { closeIdle(of: login.account) }
            }
            done(result.map(\.privilegeCheckError))
        }
    }

    /// Authenticates a client that may answer the server's challenges itself. The connection then joins the pool. A
    /// client that runs as the node's system user may also use a `unix_socket` account.
    package func logIn(
        _ account: DatabaseAccount,
        _ relay: (any LoginRelay)?,
        done: @escaping (Result<VerifiedLogin, PoolError>) -> Void
    ) {
        authenticate(account, nil, relay, done)
    }

    private func authenticate(
        _ account: DatabaseAccount,
        _ question: String?,
        _ relay: (any LoginRelay)?,
        _ done: @escaping (Result<VerifiedLogin, PoolError>) -> Void
    ) {
        guard !isClosed, target != nil else {
            return done(.failure(isClosed ? .closed : .databaseDown(reconnectBackoff.lastError)))
        }
        guard ClientAccount.hasUsableCredentials(account) || relay != nil else {
            return done(.failure(.refused(ClientAccount.notForClientsError)))
        }
        guard pendingLogins.count < limits.waitersMax else {
            return done(.failure(.exhausted(connectionsMax: limits.connectionsMax)))
        }
        let ticket = nextTicket()
        let timer = loop.after(milliseconds: limits.waitTimeoutMs) { [weak self] in self?.failWaitingRequest(ticket) }
        pendingLogins.append(
            PendingLogin(
                ticket: ticket,
                account: account,
                privilegeCheckSQL: question,
                timer: timer,
                relay: relay,
                done: done
            )
        )
        openForWaiters()
    }

    /// Idle connections count toward an account's limit of connections, so they give way. A client answers only one
    /// round of challenges.
    func connect(
        to target: DatabaseTarget,
        relay: (any LoginRelay)? = nil,
        retriesLeft: Int = 5,
        done: @escaping (Result<MariaDBConnection, DatabaseError>) -> Void
    ) {
        MariaDBConnection.open(loop, target, relay: relay) {
            [budget = clientBudget ?? budget, loop, weak self] result in
            guard case .failure(let error) = result, error.isConnectionLimit else { return done(result) }
            budget.requestIdleClose(of: target.account.user)
            guard relay == nil, retriesLeft > 0 else { return done(result) }
            loop.after(milliseconds: 20) { self?.connect(to: target, retriesLeft: retriesLeft - 1, done: done) }
        }
    }

    func authenticate(_ proof: PendingLogin, _ target: DatabaseTarget) {
        loop.cancel(proof.timer)
        var target = target
        target.account = proof.account
        budget.adjustInUseCount(poolIndex, proof.account.withoutLoginOptions, 1)
        let age = privilegeGeneration
        // Capture self strongly: the check owns the connection until it has completed.
        connect(to: target, relay: proof.relay) { [self] result in
            switch result {
            case .success(let connection):
                loginSucceeded(on: connection, generation: age)
                ClientAccount.check(
                    connection,
                    asking: proof.privilegeCheckSQL,
                    isNodesUser: proof.relay?.isNodeSystemUser ?? false
                ) {
                    [self] found in
                    // The check may have added the password hash to the account, which changes its key in the pool.
                    budget.adjustInUseCount(poolIndex, proof.account.withoutLoginOptions, -1)
                    use(connection)
                    let kept = connection.login.isIrreplaceable ? connection : nil
                    connection.clearCounts()
                    if case .failure = found { discard(connection) } else if kept == nil { addToPool(connection) }
                    // A check that the database did not finish says nothing about the password.
                    proof.done(
                        found.mapError { $0.isUnreachable ? .databaseDown($0) : .refused($0) }.map {
                            VerifiedLogin(
                                account: connection.target.account,
                                privilegeCheckError: $0,
                                connection: kept,
                                requiresOnlyPassword: connection.login.requiresOnlyPassword,
                                connectionLimit: connection.login.connectionLimit
                            )
                        }
                    )
                }
            case .failure(let error):
                budget.adjustInUseCount(poolIndex, proof.account.withoutLoginOptions, -1)
                budget.releaseSlot()
                let isUnreachable = error.isUnreachable
                if isUnreachable { retryLater(error) } else { openForWaiters() }
                proof.done(
                    .failure(
                        isUnreachable ? .databaseDown(error) : .refused(ClientAccount.refusal(error, of: proof.account))
                    )
                )
            }
        }
    }
}
