import EventLoop

/// Logins that prove who a client is.
extension ConnectionPool {
    /// Proves an account by a login of its own, never by a connection that is there already; that is closed again, since it counts against the account's limit.
    ///
    /// Only a password proves a client: accounts that the server trusts for the node's own sake, and the node's accounts, are refused.
    /// - Parameters:
    ///   - question: a statement that leaves nothing behind, run by that login: what the account may do now, roles and PUBLIC counted, the server says.
    ///   - done: hears why there is no such login, or what the server said against the question, nil where it ran.
    package func prove(
        _ account: DatabaseAccount, asking question: String? = nil, done: @escaping (Result<DatabaseError?, PoolError>) -> Void
    ) {
        prove(account, question, nil) { [self] result in
            if case .success(let login) = result {
                if let own = login.connection { discard(own) } else { closeIdle(of: login.account) }
            }
            done(result.map(\.answer))
        }
    }

    /// The same for a client that answers the server's questions itself; the connection then serves as any other.
    /// The node's own system user may have a `unix_socket` account, too.
    package func logIn(_ account: DatabaseAccount, _ relay: (any LoginRelay)?, done: @escaping (Result<ProvenLogin, PoolError>) -> Void) {
        prove(account, nil, relay, done)
    }

    private func prove(
        _ account: DatabaseAccount, _ question: String?, _ relay: (any LoginRelay)?, _ done: @escaping (Result<ProvenLogin, PoolError>) -> Void
    ) {
        guard !isClosed, target != nil else { return done(.failure(isClosed ? .closed : .databaseDown(retry.error))) }
        guard ClientAccount.isWritten(account) || relay != nil else { return done(.failure(.refused(ClientAccount.notForClients))) }
        guard proofs.count < limits.waitersMax else { return done(.failure(.exhausted(connectionsMax: limits.connectionsMax))) }
        let ticket = nextTicket()
        let timer = loop.after(milliseconds: limits.waitMs) { [weak self] in self?.waitedTooLong(ticket) }
        proofs.append(AccountProof(ticket: ticket, account: account, question: question, timer: timer, relay: relay, done: done))
        openForWaiters()
    }

    func prove(_ proof: AccountProof, _ target: DatabaseTarget) {
        loop.cancel(proof.timer)
        var target = target
        target.account = proof.account
        budget.use(number, proof.account.owner, 1)
        let age = rightsAge
        // Strong: until it is answered the connection is the check's.
        MariaDBConnection.open(loop, target, relay: proof.relay) { [self] result in
            switch result {
            case .success(let connection):
                connection.rightsAge = age
                retry.reached()
                ClientAccount.check(connection, asking: proof.question, isNodesUser: proof.relay?.isNodesUser ?? false) { [self] found in
                    // What is known of the account by now makes it another one for the pool.
                    budget.use(number, proof.account.owner, -1)
                    use(connection)
                    let kept = connection.isIrreplaceable ? connection : nil
                    if case .failure = found { discard(connection) } else if kept == nil { release(connection) }
                    proof.done(
                        found.mapError(PoolError.refused).map {
                            ProvenLogin(
                                account: connection.target.account, answer: $0, connection: kept, isByPasswordAlone: connection.isByPasswordAlone)
                        })
                }
            case .failure(let error):
                budget.use(number, proof.account.owner, -1)
                budget.leavePlace()
                let isUnreachable = error.isUnreachable
                if isUnreachable { retryLater(error) } else { openForWaiters() }
                proof.done(.failure(isUnreachable ? .databaseDown(error) : .refused(error)))
            }
        }
    }
}
