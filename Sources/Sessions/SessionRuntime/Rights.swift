import ClusterModel
import EventLoop
import MariaDBConnector
import NodeConfig
import NodeCore
package import TextProtocol

/// Whether a client's account may do what is no statement. The database decides, on a fresh login of that very account: it counts roles that are active
/// by default, and PUBLIC, and what was granted or revoked since the client came.
extension ClientSession {
    /// It needs what `.remove`, `.promote` and their like need, and changes nothing.
    private static let operatorsQuestion = "SET GLOBAL rpl_semi_sync_master_trace_level = @@GLOBAL.rpl_semi_sync_master_trace_level"

    /// For commands that change the cluster. `done` hears why the client may not, or nil; everybody may where clients have no accounts.
    package func ifAdministrator(_ done: @escaping (ReplyError?) -> Void) {
        // It has no accounts, whether or not the others have.
        if service.settings.role == .witness, service.settings.cluster.secret != nil, !isOperator {
            let words = "a witness knows no accounts: come by its data folder, with the cluster's secret, or with a certificate of tls.operators"
            return done(ReplyError(.adminRefused, words))
        }
        askDatabase(Self.operatorsQuestion, isOfServer: true, done) { account, error in
            guard let error else { return nil }
            guard error.number == Self.missingPrivilege else { return error.reply }
            return ReplyError(
                .adminRefused,
                "\(account) may not operate the cluster: it lacks REPLICATION MASTER ADMIN; GRANT REPLICATION MASTER ADMIN ON *.* TO it")
        }
    }

    /// For KILL of another account's session, which needs CONNECTION ADMIN.
    func ifConnectionAdministrator(_ done: @escaping (ReplyError?) -> Void) {
        askDatabase("SET GLOBAL connect_timeout = @@GLOBAL.connect_timeout", isOfServer: true, done) { _, error in error?.reply }
    }

    /// For what tells of all rows in `scope`.
    func ifReader(of scope: VerifyScope, _ done: @escaping (ReplyError?) -> Void) {
        askDatabase(scope.readersQuestion, done) { account, error in
            guard let error, error.number != Self.noSuchTable, error.number != Self.noSuchDatabase else { return nil }
            guard Self.denied.contains(error.number) else { return error.reply }
            return ReplyError(
                .adminRefused,
                "\(account) may not verify \(scope.words): it lacks SELECT on it\(scope.table == nil ? "" : " (\(error.text))"); GRANT SELECT ON \(scope.grant) TO it"
            )
        }
    }

    /// ER_SPECIFIC_ACCESS_DENIED_ERROR
    private static let missingPrivilege = 1227
    /// ER_DBACCESS_DENIED_ERROR, ER_TABLEACCESS_DENIED_ERROR, ER_COLUMNACCESS_DENIED_ERROR
    private static let denied: Set<UInt32> = [1044, 1142, 1143]
    /// ER_NO_SUCH_TABLE, ER_BAD_DB_ERROR
    private static let noSuchTable = 1146
    private static let noSuchDatabase = 1049

    /// - Parameter isOfServer: nothing that a session has made, as a temporary table, changes the answer.
    private func askDatabase(
        _ question: String, isOfServer: Bool = false, _ done: @escaping (ReplyError?) -> Void,
        judging judge: @escaping (String, DatabaseError?) -> ReplyError?
    ) {
        guard let account = local.account else { return done(nil) }
        // With an expired password every SET is allowed.
        if local.isBoundToLogin, local.pinned?.isExpired != true {
            guard let own = local.pinned else { return done(.loginLost) }
            guard isOfServer else {
                let words = "this takes a second login, which the node can't make for \(account.user); use ddbnode console, or ddbnode verify"
                return done(ReplyError(.adminRefused, words))
            }
            // A connection keeps the rights that it logged in with.
            service.pool.noticeRights()
            guard service.pool.isCurrent(own) else {
                return done(ReplyError(.adminRefused, "accounts or the node's role have changed since \(account.user) logged in; connect again"))
            }
            return own.query(question) { [weak self] result in
                guard let self, self.isConnected else { return }
                if case .failure(let error) = result { done(judge(account.user, error)) } else { done(judge(account.user, nil)) }
            }
        }
        service.ask {
            $0.logins.ask(question, as: account, done: $1)
        } done: { [weak self] (result: Result<DatabaseError?, PoolError>) in
            guard let self, self.isConnected else { return }
            switch result {
            case .success(let error): done(judge(account.user, error))
            case .failure(.refused(let error)) where !error.isAccountsLimit:
                let why = "the database does not let \(account.user) in any more (\(error.text))"
                done(ReplyError(.auth, "\(why); say who you are: .auth <user> <password>"))
            case .failure(let error): done(PoolWords.reply(error))
            }
        }
    }
}

extension VerifyScope {
    /// Who may read all of a database is told that there is no such table in it; others are told that they may not read it.
    fileprivate var readersQuestion: String {
        let database = Quoting.name(database ?? "ddbnode: every database")
        guard let table else { return "SELECT 1 FROM \(database).`ddbnode: every table` LIMIT 0" }
        return "SELECT * FROM \(database).\(Quoting.name(table)) LIMIT 0"
    }

    fileprivate var grant: String { database.map { "\(Quoting.name($0)).\(table.map { Quoting.name($0) } ?? "*")" } ?? "*.*" }
    var words: String { database == nil ? "every database" : grant }
}
