import ClusterModel
import Digests
import EventLoop
import MariaDBConnector
import MySQLProtocol

/// An account as the server has it in memory. That may differ from the grant tables until `FLUSH PRIVILEGES`.
struct AccountDefinition: Equatable {
    /// The digest of the clauses that decide whether a login succeeds: `IDENTIFIED`, `REQUIRE` and `PASSWORD EXPIRE`.
    var credentials: [UInt8] = []
    /// The digest of its limits, its grants, those of its roles and of PUBLIC, and the hosts of its user.
    var privileges: [UInt8] = []
    var isLocked: Bool = false
    var exists: Bool = true

    /// A nil entry says that the account is unlocked again.
    func changes(since old: AccountDefinition?, mayHaveChanged: Bool) -> [WatchedAccount.Change?] {
        guard exists else { return [.dropped] }
        let wasLocked: Bool = old?.isLocked ?? false
        var changes: [WatchedAccount.Change?] = isLocked == wasLocked ? [] : [isLocked ? .locked : nil]
        if let old, old.credentials != credentials { changes.append(.password) }
        if old.map({ $0.privileges != privileges }) ?? mayHaveChanged { changes.append(.privileges) }
        return changes
    }
}

/// Reads the definitions of accounts.
@LoopActor struct AccountReader {
    /// ER_PASSWORD_NO_MATCH and ER_NONEXISTING_GRANT
    private static let unknownAccountErrorNumbers: Set<UInt32> = [1133, 1141]

    let connection: ControlConnection

    /// Leaves out the accounts that cannot be read now.
    func read(_ accounts: [WatchedAccount]) async -> [(WatchedAccount, AccountDefinition)] {
        var found: [(WatchedAccount, AccountDefinition)] = []
        for account in accounts {
            do throws(DatabaseError) { found.append((account, try await definition(of: account.name))) } catch {
                if Self.unknownAccountErrorNumbers.contains(error.number) {
                    found.append((account, AccountDefinition(exists: false)))
                }
            }
        }
        return found
    }

    private func definition(of name: String) async throws(DatabaseError) -> AccountDefinition {
        let at: String.Index = name.lastIndex(of: "@") ?? name.endIndex
        let parts: [Substring] = [name[..<at], name[at...].dropFirst()]
        let account: String = parts.map { String(decoding: SQLText.quoted(name: Array($0.utf8)), as: UTF8.self) }
            .joined(separator: "@")
        let creation: String = try await lines("SHOW CREATE USER \(account)").first ?? ""
        // These clauses follow the last quoted text. The grants have the limits too.
        let tail: String.Index = creation.lastIndex { "'`\"".contains($0) } ?? creation.startIndex
        let credentials: Substring =
            creation[..<tail] + creation[tail...].replacing(#/ ACCOUNT LOCK|( WITH)? MAX_\w+ \S+/#, with: "")
        let own: [String] = try await lines("SHOW GRANTS FOR \(account)")
        var grants: [String] = own
        for role in own.compactMap({ $0.prefixMatch(of: #/GRANT (`(?:[^`]|``)*`|"(?:[^"]|"")*") TO /#)?.1 }) + [
            "PUBLIC"
        ] {
            // PUBLIC does not exist before its first grant.
            grants += (try? await lines("SHOW GRANTS FOR \(role)")) ?? []
        }
        // Another account of the user may now be the one that a login matches.
        grants += try await lines(
            "SELECT Host FROM mysql.global_priv WHERE User=\(SQLText.hexLiteral(Array(parts[0].utf8)))"
        )
        return AccountDefinition(
            credentials: Digests.sha1(Array(credentials.utf8)),
            privileges: Digests.sha1(Array(grants.sorted().joined(separator: "\n").utf8)),
            isLocked: creation[tail...].contains(" ACCOUNT LOCK")
        )
    }

    private func lines(_ sql: String) async throws(DatabaseError) -> [String] {
        try await connection.result(of: sql).rows.firstColumn
    }
}
