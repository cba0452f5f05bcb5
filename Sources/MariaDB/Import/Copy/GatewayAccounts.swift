import AdminAPI
import BlockingClient
import ClusterModel
import Glibc

/// `ddbnode gateway allow`: copies local accounts to the addresses of gateways. The originals stay, as definers and for
/// the way back.
struct GatewayAccounts {
    let cluster: TargetCluster
    let connection: BlockingConnection
    /// During an import, only its own account may grant the roles.
    let isImporting: Bool

    /// Returns an address as the server spells it. Nil for anything but one machine's address, because the server reads
    /// other texts as patterns.
    static func host(_ address: String) -> String? {
        var bytes: [UInt8] = [UInt8](repeating: 0, count: 16)
        var text: [CChar] = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN))
        let family: Int32 = address.contains(":") ? AF_INET6 : AF_INET
        guard inet_pton(family, address, &bytes) == 1, bytes.contains(where: { $0 != 0 }),
            inet_ntop(family, bytes, &text, socklen_t(text.count)) != nil
        else { return nil }
        let spelled: String = String(decoding: text.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
        if family == AF_INET6, spelled.contains(".") {
            return spelled.split(separator: ":").last.flatMap { host(String($0)) }
        }
        return GatewayLogins.isLocal(spelled) ? nil : spelled
    }

    /// Nothing is changed unless every name is that of one local account. Returns the grants that a copy lacks, or
    /// `ImportFinding.noChange`.
    ///
    /// - Parameter names: each is `user@host`, or a user with one local account.
    func allow(_ names: [String], from addresses: [String]) throws(OperationFailure) -> [ImportFinding] {
        let all: [Account] = try Account.list(on: connection)
        let copies: Set<String> = Set(try GatewayAccountList.copies(on: connection).map(ImportedObjects.key))
        let local: [Account] = all.filter { !$0.isRole && !$0.isReserved && GatewayLogins.isLocal($0.host) }
        var originals: [String: Account] = [:]
        for name in names {
            let found: [Account] = local.filter { $0.plainName == name || $0.user == name }
            guard let account = found.first, found.count == 1,
                originals.updateValue(account, forKey: account.user) == nil
            else {
                let listed: String = local.prefix(20).map(\.plainName).joined(separator: ", ")
                throw OperationFailure(
                    "nothing was changed, because \(name) does not name exactly one local account of a further user. "
                        + (local.isEmpty
                            ? "The cluster has none; an import must have copied it first."
                            : "The cluster has \(listed).")
                )
            }
            guard account.plugin != "unix_socket" else {
                throw OperationFailure(
                    """
                    nothing was changed, because \(account.plainName) logs in by unix_socket, which a gateway cannot \
                    pass on
                    """
                )
            }
            if let taken = all.first(where: {
                $0.user == account.user && addresses.contains($0.host) && !copies.contains(ImportedObjects.key(of: $0))
            }) {
                throw OperationFailure(
                    "nothing was changed, because \(taken.plainName) exists already, and is not a copy; drop it first"
                )
            }
        }
        if copies.isEmpty { try GatewayAccountList.create(on: connection) }
        var findings: [ImportFinding] = []
        var hasChanged: Bool = false
        for original in originals.values {
            for address in addresses {
                try GatewayAccountList.add(original, at: address, on: connection)
                let existing: Account? = all.first { $0.user == original.user && $0.host == address }
                // While an account is replaced, its sessions lack their privileges.
                if let existing, try definition(of: existing) == definition(of: original) { continue }
                hasChanged = true
                findings += try copy(original, to: address)
            }
        }
        return hasChanged ? findings : [.noChange]
    }

    /// Returns the statements that would create the account, without its name.
    private func definition(of listed: Account) throws(OperationFailure) -> [[UInt8]] {
        var account: Account = listed
        try account.read(from: connection)
        let login: [String] = account.login.map { $0.replacing(account.quotedName, with: "") }
        let statements: [String] = login + account.grants.map { $0.grantSQL(to: "") }.sorted()
        return (statements + ["\(account.passwordTime ?? 0)"]).map { Array($0.utf8) }
    }

    /// Gives the copies the changes of their originals. A source that follows the cluster receives them in this way.
    func renew() throws(OperationFailure) -> [ImportFinding] {
        let all: [Account] = try Account.list(on: connection)
        var findings: [ImportFinding] = []
        for entry in try GatewayAccountList.entries(on: connection) {
            let namesakes: [Account] = all.filter { $0.user == entry.copy.user }
            guard namesakes.contains(where: { $0.host == entry.copy.host }) else { continue }
            if let original = namesakes.first(where: { $0.host == entry.originalHost }) {
                findings += try copy(original, to: entry.copy.host)
            } else {
                try connection.run(entry.copy.dropSQL)
            }
        }
        return findings
    }

    private func copy(_ listed: Account, to address: String) throws(OperationFailure) -> [ImportFinding] {
        var original: Account = listed
        try original.read(from: connection)
        let name: String = Account(user: original.user, host: address, isRole: false, plugin: "").quotedName
        let target: BlockingConnection =
            isImporting ? try cluster.connectForAccounts(creatingOn: connection) : connection
        try target.run("SET timestamp = \(original.passwordTime?.description ?? "DEFAULT")")
        defer { try? target.run("SET timestamp = DEFAULT") }
        let login: [String] = original.login.map {
            $0.replacing(original.quotedName, with: name, maxReplacements: 1).replacing(
                #/^CREATE /#,
                with: "CREATE OR REPLACE "
            )
        }
        guard login.allSatisfy({ $0.contains(name) }) else {
            throw OperationFailure("the definition of \(original.plainName) cannot be read")
        }
        // The server's message can quote a password hash.
        if let refusal = try AccountCopy.refusal(of: login, on: target) {
            throw OperationFailure("the cluster refuses \(name) with error \(refusal.number)")
        }
        // Only a role's administrators may grant it, and the node is none of them.
        let copiesRoles: Bool = !isImporting && original.grants.contains { $0.kind == .role }
        if copiesRoles {
            let user: String = Quoting.stringLiteral(original.user)
            let host: String = Quoting.stringLiteral(original.host)
            try target.run(
                """
                REPLACE INTO mysql.roles_mapping SELECT \(Quoting.stringLiteral(address)), User, Role, Admin_option \
                FROM mysql.roles_mapping WHERE User = \(user) AND Host = \(host)
                """,
                "FLUSH PRIVILEGES"
            )
        }
        var findings: [ImportFinding] = []
        for grant in original.grants.filter({ $0.kind != .defaultRole && !(copiesRoles && $0.kind == .role) })
            + original.grants.filter({ $0.kind == .defaultRole })
        {
            guard let refusal = try AccountCopy.refusal(of: [grant.grantSQL(to: name)], on: target) else { continue }
            findings.append(
                ImportFinding(
                    .warning,
                    check: "privilege",
                    message: "The account \(name) lacks \(grant.summary): \(refusal).",
                    fix: grant.grantSQL(to: name) + ";"
                )
            )
        }
        return findings
    }
}
