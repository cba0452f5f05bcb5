package import ClusterModel

/// Applies the rule table and returns the strictest verdict for anything in the text.
/// - Parameters:
///   - result: the result of `classify`.
///   - session: how the session's settings differ from the server's defaults.
///   - master: the master's `host:port`, or `-` if there is none. It is evaluated only for error messages, to keep the
///     common path cheap.
package func decide(
    _ result: Result<Classification, ClassificationError>,
    role: Role,
    options: GateOptions,
    session: @autoclosure () -> SessionOverrides = SessionOverrides(),
    master: @autoclosure () -> String
) -> GateDecision {
    switch result {
    case .failure(let unsorted): .refuse(refusal(of: unsorted))
    case .success(let classification):
        decide(classification, role: role, options: options, session: session(), master: master())
    }
}

package func decide(
    _ classification: Classification,
    role: Role,
    options: GateOptions,
    session: @autoclosure () -> SessionOverrides,
    master: @autoclosure () -> String
) -> GateDecision {
    if classification.statementCount > 1, !options.allowsMultipleStatements {
        let message =
            """
            a request may contain one statement, but this one has \(classification.statementCount); send them one by \
            one
            """
        return .refuse(Refusal(code: .multipleStatements, message: message))
    }
    let verdict = applyRules(to: classification, role: role, options: options, master: master())
    if case .refuse = verdict { return verdict }
    if classification.sessionFacts.contains(.changesSystemTable)
        || options.isInSystemDatabase && classification.sessionFacts.contains(.mayChangeSystemTable)
    {
        return .refuse(systemTableRefusal)
    }
    return refusal(of: classification, session(), options).map { .refuse($0) } ?? verdict
}

private func applyRules(
    to classification: Classification,
    role: Role,
    options: GateOptions,
    master: @autoclosure () -> String
) -> GateDecision {
    if classification.killTargetRange != nil { return .run }
    var strictest = RuleTable.Action.run
    var refused: StatementClass?
    var classes = classification.classes
    if options.clientSendsFiles, classification.loadsClientFile, classification.statementCount == 1 {
        classes.remove(StatementClasses(.serverFiles))
    }
    for statementClass in StatementClass.byRank where classes.contains(statementClass) {
        let action = RuleTable.action(for: statementClass, role: role).resolvingFileAccess(options)
        if action.strictness >= strictest.strictness {
            strictest = action
            refused = statementClass
        }
    }
    if case .refuse = strictest {
    } else if changesNodeOwnedState(classification, role, options) {
        return .refuse(
            Refusal(code: .nodeOwned, message: explanation(for: .breaksReplication, role: role, master: master()))
        )
    }
    if role == .slave, classification.sessionFacts.contains(.locksForWriting), strictest == .inSession {
        return .forward
    }
    switch strictest {
    case .run, .runIfFilesAllowed: return .run
    case .inSession: return .inSession
    case .forward: return .forward
    case .refuse(let code):
        let message = explanation(for: refused ?? .opaque, role: role, master: master())
        return .refuse(Refusal(code: code, message: message))
    }
}

private let systemTableRefusal = Refusal(
    code: .nodeOwned,
    message:
        """
        the system tables of the mysql database cannot be dropped, altered or replaced; dump with \
        --ignore-database=mysql, and move accounts with CREATE USER and GRANT
        """
)

/// Checks the rules that depend on more than the class: sessions on a slave stay read-only, and a shared account cannot
/// be changed.
private func changesNodeOwnedState(_ classification: Classification, _ role: Role, _ options: GateOptions) -> Bool {
    // SET TRANSACTION READ WRITE alone is allowed: the slave undoes it locally before the next statement, and applies
    // it on the master.
    (role == .slave && classification.sessionFacts.contains(.setsReadWriteMode) && classification.statementCount > 1)
        || (options.usesSharedAccount && classification.sessionFacts.contains(.changesOwnAccount))
}

extension RuleTable.Action {
    fileprivate func resolvingFileAccess(_ options: GateOptions) -> RuleTable.Action {
        guard self == .runIfFilesAllowed else { return self }
        return options.allowsServerFiles ? .run : .refuse(.files)
    }

    fileprivate var strictness: Int {
        switch self {
        case .run, .runIfFilesAllowed: 0
        case .inSession: 1
        case .forward: 2
        case .refuse: 3
        }
    }
}

private func refusal(of unsorted: ClassificationError) -> Refusal {
    let place = unsorted.firstWords.isEmpty ? "" : " (it begins: \(unsorted.firstWords))"
    return Refusal(
        code: .unknown,
        message: "the node can't tell what this statement does: \(unsorted.reason.explanation)\(place)"
    )
}

private func explanation(for refused: StatementClass, role: Role, master: String) -> String {
    let elsewhere =
        master == "-" ? "send it to the master once there is one (see .nodes)" : "send it to the master at \(master)"
    switch refused {
    case .drop: return "a slave may not run DROP; \(elsewhere)"
    case .databaseDefinition: return "a slave may not create, alter or drop databases; \(elsewhere)"
    case .accounts: return "a slave may not change accounts; \(elsewhere)"
    case .serverAdministration: return "a slave may not administer its server; \(elsewhere)"
    case .opaque:
        return "a slave may not run dynamic SQL whose text is not known in advance; use a literal, or \(elsewhere)"
    case .breaksReplication:
        return "this would break replication or change server state that the node manages; remove the statement"
    case .serverFiles:
        switch role {
        case .master:
            return
                """
                statements may not access the server's files; send the data in the statement, or allow files in the \
                master's configuration
                """
        case .slave: return "statements on a slave may not access the server's files; send the data to the master"
        }
    case .read, .lockingRead, .write, .tableDefinition, .transaction, .session:
        return "a \(role.rawValue) may not run this; \(elsewhere)"
    }
}
