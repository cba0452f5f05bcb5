import ClusterModel
import Consensus
import MariaDBConnector
import NodeCore
import TextProtocol

/// One request over a session's connection to the master: the client's own, or one that brings the connection to where the session is.
struct ForwardedStep {
    enum Purpose: Equatable {
        /// The first: this is a session that is forwarded.
        case greeting
        case login
        case options(LoginOptions, isExact: Bool)
        case database([UInt8])
        /// The next of the session's settings.
        case setting
        /// Switched off again.
        case autocommit
        case consistency(ReadConsistency)
        /// Of the transaction that the statement belongs to.
        case id
        /// The id that the transaction gets before its COMMIT, to ask for afterwards.
        case mark(TransactionID)
        /// The node itself asks; its client hears nothing of it, and the fields of the reply are in its end.
        case question
        case statement

        /// It means nothing without the client's statement.
        var isOfStatement: Bool {
            switch self {
            case .id, .mark, .statement: true
            case .greeting, .login, .options, .database, .setting, .autocommit, .consistency, .question: false
            }
        }
    }

    let purpose: Purpose
    var request: [UInt8]

    static func sql(_ sql: [UInt8], for purpose: Purpose) -> ForwardedStep {
        ForwardedStep(purpose: purpose, request: Array(".sql \(sql.count)\n".utf8) + sql + [UInt8(ascii: "\n")])
    }

    static func command(_ command: String, for purpose: Purpose) -> ForwardedStep {
        ForwardedStep(purpose: purpose, request: Array("\(command)\n".utf8))
    }

    /// Nil: the line is no error.
    static func error(in line: [UInt8]) -> ReplyError? {
        var reader = ReplyReader(lineBytesMax: line.count + 1)
        (line + [UInt8(ascii: "\n")]).withUnsafeBytes { reader.append($0) }
        guard case .error(let failure)? = try? reader.next() else { return nil }
        return ReplyError(failure)
    }

    static func id(_ id: TransactionID) -> ForwardedStep { .command(".id \(id)", for: .id) }

    static func mark(_ id: TransactionID) -> ForwardedStep { .sql(ClientRequest.packed(marking: id), for: .mark(id)) }

    static func consistency(_ consistency: ReadConsistency) -> ForwardedStep {
        .command(".consistency \(consistency.rawValue)", for: .consistency(consistency))
    }
}

/// What a client asks of the master through its slave.
struct ForwardedStatement {
    let sql: [UInt8]
    let form: StatementForm
    /// Of the transaction that it belongs to.
    let id: TransactionID?
    let consistency: ReadConsistency
    var commit = CommitID.none
    /// It can be sent again where its reply is lost.
    var isRepeatable = false

    var steps: [ForwardedStep] { (id.map { [.id($0)] } ?? []) + commit.steps + [.sql(ClientRequest.packed(sql, form), for: .statement)] }
}

/// By which it can be found out whether a COMMIT took effect.
enum CommitID {
    case none
    /// The client has given its transaction one.
    case present(TransactionID)
    /// The node is to give it one.
    case new(TransactionID)

    fileprivate var steps: [ForwardedStep] {
        if case .new(let id) = self { [.mark(id)] } else { [] }
    }
}

/// Where a session is, for its connection to the master to follow.
struct ForwardedGoal {
    /// Nil: the node's account for clients, which needs no login.
    let login: ForwardedLogin?
    let options: LoginOptions
    let isExact: Bool
    let database: [UInt8]?
    let settings: [[UInt8]]
    /// What the master's reads promise.
    let consistency: ReadConsistency
    var isAutocommitOff = false
}

/// How far a connection to the master has followed its session.
struct ForwardedProgress {
    private var isGreeted = false
    private var database: [UInt8]?
    private(set) var settings = 0
    private(set) var options = LoginOptions()
    private(set) var isExact = false
    var isAutocommitOff = false
    private(set) var consistency = ReadConsistency.session

    /// What is still to be said before the client's statement, by this slave.
    func steps(to goal: ForwardedGoal, by slave: NodeID) -> [ForwardedStep] {
        var steps = isGreeted ? [] : Self.greeting(slave, goal.login)
        if goal.options != options || goal.isExact != isExact {
            steps.append(.sql(ClientRequest.packed(goal.options, isExact: goal.isExact), for: .options(goal.options, isExact: goal.isExact)))
        }
        if let wanted = goal.database, wanted != database { steps.append(.sql(SQLText.use(wanted), for: .database(wanted))) }
        steps += goal.settings[settings...].map { .sql($0, for: .setting) }
        if goal.isAutocommitOff, !isAutocommitOff { steps.append(.sql(LostState.autocommitOff, for: .autocommit)) }
        // What else a read promises a slave alone can break.
        if (goal.consistency == .linearizable) != (consistency == .linearizable) { steps.append(.consistency(goal.consistency)) }
        return steps
    }

    /// By which a slave knows that it talks to a node of its own cluster; earlier versions tell none.
    static func mark(of uuid: String) -> String { String(uuid.prefix(8)) }

    /// Whether the master's answer to the greeting names a folder of this node's cluster, or none.
    static func isMember(_ answer: [UInt8], of configuration: Configuration) -> Bool {
        guard configuration.isKnown, let word = answer.split(separator: UInt8(ascii: " ")).first(where: { $0.starts(with: "folder=".utf8) })
        else { return true }
        let told = String(decoding: word.dropFirst("folder=".utf8.count).prefix { $0 > UInt8(ascii: " ") }, as: UTF8.self)
        return configuration.members.contains { mark(of: $0.uuid) == told }
    }

    private static func greeting(_ slave: NodeID, _ login: ForwardedLogin?) -> [ForwardedStep] {
        return [ForwardedStep.command(".forwarded \(slave) \(ForwardedReply.version)", for: .greeting)]
            + (login.map { [.sql(ClientRequest.packed($0), for: .login)] } ?? [])
    }

    /// The master still knows who talks, and no more.
    mutating func lostState() {
        database = nil
        settings = 0
        isAutocommitOff = false
    }

    /// The master did what a step asked.
    mutating func succeeded(_ purpose: ForwardedStep.Purpose) {
        switch purpose {
        case .greeting: isGreeted = true
        case .options(let options, let isExact): (self.options, self.isExact) = (options, isExact)
        case .autocommit: isAutocommitOff = true
        case .database(let database): self.database = database
        case .setting: settings += 1
        case .consistency(let consistency): self.consistency = consistency
        case .login, .id, .mark, .question, .statement: return
        }
    }
}

/// What became of a request that was forwarded.
enum ForwardedOutcome {
    /// The client has the master's reply.
    case replied(ForwardedEnd)
    /// The master does not follow the session to where it is, and says why; the statement never left this node.
    case refused(ReplyError)
    /// The statement never left this node.
    case unreachable(String)
    /// The connection broke after the statement was sent, and the client has its reply up to there.
    case lost
    /// The same of a COMMIT whose transaction has an id to ask for; `hadMore`: the session held something besides.
    case commitLost(TransactionID, hadMore: Bool)
    /// The connection broke before, and the session's transaction and settings on the master with it; the statement never left this node.
    case stateLost
}

/// How a reply of the master's ended.
struct ForwardedEnd {
    /// Nil: it succeeded.
    var error: ReplyError.Code?
    var position: Position?
    /// The last that an insert told; 0 for none.
    var insertID: UInt64 = 0
    /// Of a command.
    var fields: [ReplyField] = []
}
