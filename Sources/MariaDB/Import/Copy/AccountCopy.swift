import BlockingClient

/// Makes the cluster's imported accounts equal to the source's present ones. It changes only what differs.
struct AccountCopy {
    private let cluster: TargetCluster
    private let record: ImportRecord

    init(_ cluster: TargetCluster, _ record: ImportRecord) {
        self.cluster = cluster
        self.record = record
    }

    /// Returns a note for everything that the cluster refuses. The comparison reports that as a difference.
    func run(from source: BlockingConnection) throws(OperationFailure) -> [String] {
        let existing: Set<String> = Set(record.list(.existing))
        func imported(_ all: [Account]) throws(OperationFailure) -> [Account] {
            let own: Set<String> = existing.union(
                try GatewayAccountList.copies(on: record.connection).map(ImportedObjects.key)
            )
            return all.filter { $0.isPublic || !own.contains(ImportedObjects.key(of: $0)) }
        }
        func byName(_ all: [Account]) -> [String: Account] {
            Dictionary(all.map { ($0.quotedName, $0) }) { first, _ in first }
        }
        let wanted: [Account] = try imported(Account.converted(from: source))
        var present: [String: Account] = byName(try imported(Account.all(on: record.connection)))
        guard !Catalog(wanted).differences(from: Catalog(Array(present.values))).isEmpty else { return [] }
        let target: BlockingConnection = try cluster.connectForAccounts(creatingOn: record.connection)
        var notes: [String] = []
        let logins: [String: [String]] = byName(wanted).mapValues(\.login)
        for account in present.values where !account.isPublic && logins[account.quotedName] == nil {
            try target.run(account.dropSQL)
        }
        for account in wanted where !account.isPublic && present[account.quotedName]?.login != account.login {
            // An installation leaves a PROXY grant for an account that it does not create, so even a new account is
            // dropped first. The server's message can quote a password hash.
            guard
                let refusal = try Self.refusal(
                    of: [account.dropSQL, "SET timestamp = \(account.passwordTime?.description ?? "DEFAULT")"]
                        + account.login,
                    on: target
                )
            else { continue }
            notes.append(
                "The account \(account.quotedName) was left out: the cluster refuses it with error \(refusal.number)."
            )
        }
        present = byName(try imported(Account.all(on: record.connection)))
        let grants: [String: [Grant]] = byName(wanted).mapValues(\.grants)
        for (name, account) in present {
            for grant in account.grants where grants[name]?.contains(grant) != true {
                if account.isPublic, existing.contains(ImportedObjects.key(ofPublic: grant)) { continue }
                _ = try Self.refusal(of: grant.revokeSQL(from: name), on: target)
            }
        }
        let missing: [(name: String, grant: Grant)] = wanted.filter { $0.isPublic || present[$0.quotedName] != nil }
            .flatMap { account in
                account.grants.filter { present[account.quotedName]?.grants.contains($0) != true }.map {
                    (account.quotedName, $0)
                }
            }
        // A default role can be set only after it has been granted.
        for (name, grant) in missing.filter({ $0.grant.kind != .defaultRole })
            + missing.filter({ $0.grant.kind == .defaultRole })
        {
            guard let refusal = try Self.refusal(of: [grant.grantSQL(to: name)], on: target),
                try Self.refusal(of: Self.detour(for: grant, to: name, refusal, roles: present), on: target) != nil
            else { continue }
            notes.append("A grant of \(name) was left out (\(grant.summary)): \(refusal).")
        }
        return notes
    }

    /// A server keeps a privilege on a dropped table and a default role that was revoked, but does not grant them
    /// directly. For any other refusal, this repeats the statement.
    private static func detour(for grant: Grant, to name: String, _ refusal: OperationFailure, roles: [String: Account])
        -> [String]
    {
        let sql: String = grant.grantSQL(to: name)
        if grant.kind == .defaultRole {
            let use: [String] = ["GRANT \(grant.subject) TO \(name)", sql]
            return roles[grant.subject] == nil
                ? ["CREATE ROLE \(grant.subject)"] + use + ["DROP ROLE \(grant.subject)"]
                : use + ["REVOKE \(grant.subject) FROM \(name)"]
        }
        guard refusal.number == 1146, grant.kind == .privileges else { return [sql] }
        var wider: Grant = grant
        wider.privileges.append("CREATE")
        return [wider.grantSQL(to: name), "REVOKE CREATE ON \(grant.subject) FROM \(name)"]
    }

    /// Runs statements up to the first that fails.
    static func refusal(of statements: [String], on target: BlockingConnection) throws(OperationFailure)
        -> OperationFailure?
    {
        do throws(OperationFailure) { for sql in statements { try target.run(sql) } } catch {
            if error.isTransient { throw error }
            return error
        }
        return nil
    }
}
