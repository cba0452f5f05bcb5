import Authentication
import ClusterModel
import MySQLProtocol
import NodeConfig
import NodeCore
import SessionMachine
import StatementGate

/// Classifies and checks a session's SQL with the statement gate, under the session's lexical mode and the node's role and settings.
struct SessionGate {
    private typealias ClassificationResult = Result<Classification, ClassificationError>

    let scope: SessionScope
    let connection: SessionConnection

    private var environment: SessionEnvironment { scope.environment }

    /// Returns the verdict, and the lexical mode in which the SQL was parsed.
    func verdict(on text: [UInt8], _ form: StatementForm) -> (GateVerdict, LexicalMode) {
        let (mode, otherMode) = scope.state.lexicalModes(local: connection.lexicalMode)
        var (sql, reading) = (text, classifyText(text, form, mode))
        while case .success(let kind) = reading,
            let rewritten = kind.withExplicitSessionScope(sql) ?? environment.node.endpoints.substitutingReferences(in: sql, kind)
        {
            (sql, reading) = (rewritten, classifyText(rewritten, form, mode))
        }
        var verdict = GateVerdict((try? reading.get()).map { Statement(sql, $0, form: form) }, refusal: refusal(of: reading))
        if verdict.refusal != nil {
            verdict.isAllowedOnMaster = !environment.conditions.knowsMaster && refusal(of: reading, as: .master) == nil
        } else if let otherMode {
            let other = classifyText(sql, form, otherMode)
            verdict.resultInMasterMode =
                refusal(of: other).map { .failure($0) } ?? (try? other.get()).map { .success(Statement(sql, $0, form: form)) }
        }
        return (verdict, mode)
    }

    /// Classifies and checks a statement whose dynamic SQL was replaced by a literal on the master. Returns nil if it has no classification.
    func classifyResolvedDynamicSQL(_ sql: [UInt8]) throws(ReplyError) -> Classification? {
        let reading = sql.withUnsafeBytes { classify($0, mode: connection.lexicalMode, prepared: scope.localState.preparedStatements) }
        if let error = refusal(of: reading, as: .master, gateOptions) { throw error }
        return try? reading.get()
    }

    private func classifyText(_ sql: [UInt8], _ form: StatementForm, _ mode: LexicalMode) -> ClassificationResult {
        let prepared = scope.state.preparedStatements(role: environment.role)
        guard form.isText else { return environment.classificationCache.classification(sql, mode: mode, prepared: prepared) }
        return sql.withUnsafeBytes { classify($0, mode: mode, prepared: prepared) }
    }

    private func refusal(of reading: ClassificationResult) -> ReplyError? {
        // MariaDB gives this error for a text of only comments or semicolons.
        if case .failure(let error) = reading, error.reason == .empty {
            return ReplyError(number: 1065, state: "42000", message: Array("Query was empty".utf8))
        }
        // A forwarded statement is held to a slave's rules on the master too.
        return (scope.state.isForwarded ? refusal(of: reading, as: .slave) : nil) ?? refusal(of: reading, as: environment.role)
    }

    private func refusal(of reading: ClassificationResult, as role: Role) -> ReplyError? {
        var options = gateOptions
        if scope.state.isDriverClient {
            options.allowsMultipleStatements = environment.settings.mysql.allowsMultiStatements && scope.state.allowsMultipleStatements
            options.clientSendsFiles = scope.state.loginOptions.allowsLocalInfile
        }
        return refusal(of: reading, as: role, options)
    }

    private func refusal(of reading: ClassificationResult, as role: Role, _ options: GateOptions) -> ReplyError? {
        let decision = decide(reading, role: role, options: options, session: connection.sessionOverrides, master: environment.node.masterDescription)
        guard case .refuse(let refusal) = decision else { return nil }
        return ReplyError(ProtocolErrorCode(rawValue: refusal.code.rawValue) ?? .unknownStatement, refusal.message)
    }

    private var gateOptions: GateOptions {
        var options = GateOptions(
            multiStatements: environment.settings.session.allowsMultiStatements,
            files: environment.settings.session.allowsFileAccess && environment.role == .master,
            sharesAccount: scope.identity.account == nil, values: environment.defaults.variableDefaults)
        options.isInSystemDatabase = scope.localState.database == SystemTables.databaseName
        return options
    }
}
