import ClusterModel
import EventLoop
import MariaDBConnector
import Master
import NodeConfig
import NodeCore
import NodeLogging
import SessionRuntime
import Slave

/// Looks at what the cluster depends on in the node's database, once a second, and sets it right where somebody changed it behind the node's back:
/// root on its socket, a client with an account of its own and all rights, or a way that nobody thought of.
@LoopActor final class DatabaseWatch {
    private unowned let node: Node
    /// What the node's accounts looked like when they were made: before anybody else came.
    private var accountsMark: String?
    /// What the last look at them found, and how often rights had changed by then.
    private var accountsSeen: (changes: Int, differ: Bool)?
    private var refusalsSeen: Int?
    private var foreignWrites = ForeignWrites()
    private var isLooking = false
    /// What the last look found wrong, in words; empty: nothing.
    private(set) var wrong: [String] = []
    /// Why the node's accounts can't be looked at.
    private var unseen: String?
    /// How often something was set right.
    private(set) var corrections = 0

    init(_ node: Node) { self.node = node }

    /// A sentence for a tired operator; nil when all is as it must be.
    var words: String? {
        if let write = foreignWrites.found {
            return "Somebody wrote to this slave's database past its node, \(write) last; a copy of another node's takes its place."
        }
        if let unseen { return "Whether somebody changed the node's accounts in its database can't be seen: \(unseen)." }
        return wrong.isEmpty ? nil : "Its database was changed behind the node's back, which sets it right: \(wrong.joined(separator: "; "))."
    }

    /// The server was started.
    func begin() {
        (accountsMark, accountsSeen, refusalsSeen, isLooking, wrong, unseen) = (nil, nil, nil, false, [], nil)
        foreignWrites = ForeignWrites()
    }

    /// Notes what the accounts look like, once a start: only the server itself has made any, and nobody else was let in yet.
    func markAccounts(_ done: @escaping @LoopActor (DatabaseError?) -> Void) {
        guard node.settings.database.mode == .private, accountsMark == nil else { return done(nil) }
        node.control.query(Self.accounts) { [weak self] result in
            switch result {
            case .success(let found):
                self?.accountsMark = found.first
                done(nil)
            case .failure(let error): done(error)
            }
        }
    }

    func tick() {
        guard !isLooking, let needs = node.databaseNeeds else { return }
        isLooking = true
        node.control.query("\(needs.query), \(Self.refusals) AS refusals, @@GLOBAL.gtid_binlog_state AS written") { [weak self] result in
            guard let self else { return }
            switch result {
            case .failure(let error): self.couldNotLook(error)
            case .success(let found):
                self.note(refusals: found["refusals"].flatMap { Int($0) } ?? 0)
                self.lookForWrites(found["written"] ?? "", needs)
                self.lookAtAccounts { self.judge(needs, found, accounts: $0) }
            }
        }
    }

    /// How many connections the server turned away since all that it takes were open.
    private static let refusals =
        "(SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME = 'CONNECTION_ERRORS_MAX_CONNECTIONS')"

    private func lookForWrites(_ state: String, _ needs: DatabaseNeeds) {
        // A master's are the cluster's, whoever wrote them.
        if needs.isMaster { foreignWrites = ForeignWrites() } else { foreignWrites.looked(state, server: needs.serverID) }
        if let write = foreignWrites.found { node.takeBack(write) }
    }

    private func note(refusals: Int) {
        if let before = refusalsSeen, refusals > before { node.clients.ranOut(of: .databaseConnections) }
        refusalsSeen = refusals
    }

    /// Hears whether the node's accounts are other than they were made.
    private func lookAtAccounts(_ done: @escaping @LoopActor (Result<Bool, DatabaseError>) -> Void) {
        guard let accountsMark else { return done(.success(false)) }
        // They change seldom.
        let changes = node.clients.rights.changes
        if let accountsSeen, accountsSeen.changes == changes { return done(.success(accountsSeen.differ)) }
        node.control.query(Self.accounts) { [weak self] in
            let found = $0.map { $0.first != accountsMark }
            if case .success(let differ) = found { self?.accountsSeen = (changes, differ) }
            done(found)
        }
    }

    private func judge(_ needs: DatabaseNeeds, _ found: SmallResult, accounts: Result<Bool, DatabaseError>) {
        isLooking = false
        // The node itself changes these as its role changes; what was asked for before counts no more.
        guard node.databaseNeeds == needs else { return }
        let unmet = needs.unmet { found[$0] }
        var words = unmet.map { $0.words(found: found[$0.variable]) }
        var accountsDiffer = false
        let unseenBefore = unseen
        unseen = nil
        switch accounts {
        case .success(let differ):
            accountsDiffer = differ
            if differ { words.append("the accounts of the node were changed") }
        // A database that is down says so elsewhere.
        case .failure(let error) where error.lostConnection: break
        case .failure(let error):
            unseen = error.text
            if unseen != unseenBefore { node.log.warning("the node's accounts in its database can't be looked at", ["why": "\(error)"]) }
        }
        let before = wrong
        wrong = words
        guard !words.isEmpty else { return }
        if words != before {
            let event = "the database was changed behind the node's back"
            node.log.error(event, ["what": words.joined(separator: "; ")])
            // The values may be SQL.
            AuditLog.node.add(event, [("set_right", (unmet.map(\.variable) + (accountsDiffer ? ["accounts"] : [])).joined(separator: ","))])
        }
        if !unmet.isEmpty || accountsDiffer { corrections += 1 }
        if !unmet.isEmpty { setRight(unmet) }
        if accountsDiffer { makeAccounts() }
    }

    private func setRight(_ unmet: [DatabaseNeeds.Need]) {
        for need in unmet {
            node.control.query(need.statement) { [node] result in
                guard case .failure(let error) = result else { return }
                node.log.error("a setting of the database could not be set right", ["statement": need.statement, "why": "\(error)"])
            }
        }
        if unmet.contains(where: \.isOfGate), let master = node.activeRole as? MasterRole { master.gate.setUpAgain() }
        // Sessions that began meanwhile have what was wrong.
        node.renewClientConnections()
    }

    /// First in a way that leaves clients no moment without their rights; where the accounts are not as they were then, by replacing them.
    private func makeAccounts(replacing: Bool = false) {
        guard let statements = node.database?.accountStatements(replacing: replacing) else { return }
        node.control.queries(["SET SESSION sql_log_bin=0"] + statements + OutcomeTable.grants) { [weak self] result in
            guard let self else { return }
            // Whatever became of it: what the node writes later belongs into the log.
            self.node.control.query("SET SESSION sql_log_bin=1") { _ in }
            if case .failure(let error) = result {
                guard replacing else { return self.makeAccounts(replacing: true) }
                return self.node.log.error("the node's accounts could not be made again", ["why": ServerMessage.withoutValues("\(error)")])
            }
            self.node.control.query(Self.accounts) { [weak self] result in
                guard let self, case .success(let found) = result else { return }
                if !replacing, found.first != self.accountsMark { return self.makeAccounts(replacing: true) }
                (self.accountsMark, self.accountsSeen) = (found.first, nil)
                self.node.renewClientConnections()
            }
        }
    }

    private func couldNotLook(_ error: DatabaseError) {
        isLooking = false
        if error.number == 1040 { node.clients.ranOut(of: .databaseConnections) }
        // ER_ACCESS_DENIED_ERROR, ER_ACCOUNT_HAS_BEEN_LOCKED, ER_MUST_CHANGE_PASSWORD_LOGIN: a database that is down or busy says so elsewhere.
        guard [1045, 1698, 4151, 1862].contains(error.number) else { return }
        let words = ["it does not let the node's own account in (\(error.text)); restart the node, which makes its accounts at every start"]
        if wrong != words { node.log.error("the database does not let the node in", ["why": "\(error)"]) }
        wrong = words
    }

    private static let privileges = [
        "Select", "Insert", "Update", "Delete", "Create", "Drop", "Grant", "References", "Index", "Alter", "Create_tmp_table", "Lock_tables",
        "Create_view", "Show_view", "Create_routine", "Alter_routine", "Execute", "Event", "Trigger", "Delete_history",
    ]

    /// Passwords, rights, roles and locks of the node's accounts, and what everybody may in its own database, as one number. A role that a client makes belongs to
    /// the account that makes it for the client.
    private static let accounts = """
        SELECT MD5(CONCAT_WS('#', \
        (SELECT GROUP_CONCAT(User, '@', Host, '=', JSON_REMOVE(Priv, '$.password_last_changed') ORDER BY User, Host) \
        FROM mysql.global_priv WHERE User LIKE 'ddbnode\\_%'), \
        (SELECT GROUP_CONCAT(CONCAT_WS(',', Host, Db, User, \(privileges.map { "\($0)_priv" }.joined(separator: ", "))) ORDER BY Host, Db, User) \
        FROM mysql.db WHERE User LIKE 'ddbnode\\_%'), \
        (SELECT GROUP_CONCAT(CONCAT_WS(',', Host, User, Role, Admin_option) ORDER BY Host, User, Role) FROM mysql.roles_mapping \
        WHERE User LIKE 'ddbnode\\_%' AND NOT (User = 'ddbnode_accounts' AND Admin_option = 'Y')), \
        (SELECT GROUP_CONCAT(CONCAT_WS(',', Host, User, Table_name, Table_priv, Column_priv) ORDER BY Host, User, Table_name) FROM mysql.tables_priv \
        WHERE Db = 'ddbnode'))) AS mark
        """
}

extension Node {
    /// What the database must be like now; nil while the node brings it there.
    var databaseNeeds: DatabaseNeeds? {
        guard blocked == nil, !isHalting, !isStopping, change == nil, promotion == nil, database?.endpoint != nil else { return nil }
        let isPrivate = settings.database.mode == .private
        var needs = DatabaseNeeds(
            isMaster: false, serverID: serverID, holdsCommits: nil, isPrivate: isPrivate, connectionsMin: database?.connectionsMax ?? 0)
        if let master = activeRole as? MasterRole {
            guard master.role == .master else { return nil }
            needs.isMaster = true
            needs.holdsCommits = master.gate.isHeldByDatabase
            return needs
        }
        guard let slave = activeRole as? SlaveRole else { return nil }
        needs.holdsCommits = false
        needs.passesOverRows = slave.replica.passesOverRows
        return needs
    }
}

extension CommitGate {
    /// Whether the database is to make commits wait; nil while that is being set up, and where it can't.
    fileprivate var isHeldByDatabase: Bool? {
        switch state {
        case .open: isWanted ? nil : false
        case .armed: true
        case .arming, .afterCommit: nil
        }
    }
}
