import Authentication
import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import MySQLProtocol
import NodeConfig
import NodeCore
import NodeLogging
import PeerProtocol
import SchemaCatalog
import SessionMachine
import StatementGate

/// Runs one statement on a prepared connection, waits for the quorum if it committed, and records its effects on the
/// session.
struct StatementRunner {
    /// ER_BAD_TABLE_ERROR
    private static let unknownTableErrorNumber: UInt32 = 1051

    let scope: SessionScope
    let connections: SessionConnection
    let executor: LocalExecutor

    private var environment: SessionEnvironment { scope.environment }

    private func failoverChecks(_ lease: ConnectionLease) -> FailoverChecks {
        FailoverChecks(scope: scope, lease: lease, mode: connections.lexicalMode)
    }

    private func variableCheckpoint(_ lease: ConnectionLease) -> UserVariableCheckpoint {
        UserVariableCheckpoint(scope: scope, lease: lease, mode: connections.lexicalMode)
    }

    /// On a master, resolves dynamic SQL and checks DDL preconditions first.
    func run(_ statement: LocalStatement, _ lease: ConnectionLease) {
        guard statement.reach != nil || statement.classification.dynamicText != nil && environment.role == .master
        else {
            return findReach(statement, lease)
        }
        if FailoverChecks.areNeeded(for: statement, scope) {
            return failoverChecks(lease).check(statement) { result in
                do throws(ReplyError) { run(try result.get(), lease) } catch { refuse(statement, error) }
            }
        }
        if statement.classification.dynamicText == nil, CallersCountCheck.isNeeded(for: statement, scope) {
            return CallersCountCheck(scope: scope, lease: lease, mode: connections.lexicalMode).check(statement) {
                result in
                do throws(ReplyError) { run(try result.get(), lease) } catch {
                    connections.statementEnded()
                    statement.refuseOrWait(error, environment)
                }
            }
        }
        guard environment.role == .master else { return prepareBinlogAndExecute(statement, lease) }
        let globals: [String] = statement.classification.globalAssignments.map(\.name)
        if globals != lease.announcedGlobals, statement.statement.form.executesStatement {
            return lease.announceGlobals(globals) { run(statement, lease) }
        }
        if let text = statement.classification.dynamicText { return resolveDynamicSQL(text, statement, lease) }
        let recorder: DDLRecorder = DDLRecorder(environment: environment)
        if scope.ddlPermit.isRequired {
            return recorder.announce(statement.statement, scope, lease, mode: connections.lexicalMode) {
                run(statement, lease)
            }
        }
        if lease.variableNames == nil, UserVariableCheckpoint.isExpected(after: statement) {
            return variableCheckpoint(lease).findNames(of: statement.statement) {
                lease.variableNames = $0
                run(statement, lease)
            }
        }
        if recorder.isNeeded(for: statement, mayHaveRoutineState: inPlace(&scope.localState) { $0.mayHaveRoutineState })
        {
            return recorder.record(statement, lease, user: scope.identity.account?.user, mode: connections.lexicalMode)
            { result in
                do throws(ReplyError) { run(try result.get(), lease) } catch { refuse(statement, error) }
            }
        }
        let determinism: Determinism? =
            statement.classification.needsDeterminismCheck ? statement.classification.determinism : nil
        guard let determinism, determinism.engineInsertionOffset != nil || !determinism.tablePreconditions.isEmpty
        else {
            return statement.classification.sessionFacts.contains(.callsRoutine)
                ? call(statement, lease) : substituteAndExecute(statement, lease)
        }
        let preflight = DDLPreflight(environment: environment, lease: lease, pins: scope.localPins)
        var named = statement
        named.statement = preflight.addingEngineClause(statement.statement)
        preflight.check(determinism.tablePreconditions) { [named] verdict in
            switch verdict {
            case .allowed: executeUnlessCancelled(named, lease)
            case .allowedUnderLock:
                if let error = lease.cancellation(of: named) {
                    return lease.query("UNLOCK TABLES") { _ in refuse(named, error) }
                }
                var locked: LocalStatement = named
                locked.runsUnderLock = true
                execute(locked, lease)
                // UNLOCK TABLES is pipelined behind the statement, and runs even if the statement fails.
                lease.connection.query("UNLOCK TABLES") { _ in }
            case .refused(let error): refuse(named, error)
            }
        }
    }

    /// Asks the schema what the statement's functions, triggers and views do with the session, and gives them its
    /// `CONNECTION_ID()`.
    private func findReach(_ statement: LocalStatement, _ lease: ConnectionLease) {
        func proceed(_ reach: SchemaTraits) {
            var known: LocalStatement = statement
            known.reach = reach
            guard statement.statement.form.executesStatement,
                ConnectionIDSwitch.isNeeded(for: statement.classification, reaching: reach)
            else {
                return run(known, lease)
            }
            ConnectionIDSwitch(scope: scope, connections: connections, lease: lease).prepare(
                for: statement.classification,
                reaching: reach
            ) {
                [known] in
                if let error = $0 { refuse(known, error) } else { run(known, lease) }
            }
        }
        if let reach = connections.reach(of: statement.statement) { return proceed(reach) }
        let schema: SharedSchema = environment.sharedState.schema
        ReachCache.awaitReach(
            of: statement.statement,
            in: scope.localState.database,
            mode: connections.lexicalMode,
            schema,
            on: environment.loop
        ) {
            if lease.isActive { proceed($0) }
        }
    }

    /// Does what the database could not. An empty statement then gives the reply, and clears the database's error.
    private func kill(_ target: [UInt8], _ statement: LocalStatement, _ lease: ConnectionLease) {
        SessionKiller(scope: scope).kill(target, own: lease.connection.connectionID) { error in
            guard lease.isActive else { return }
            if let error { return refuse(statement, error) }
            let empty: Statement = Statement(Array(SessionConnection.clearConditionsSQL.utf8), Classification())
            executeUnlessCancelled(LocalStatement(empty, replies: statement.replies, done: statement.onOutcome), lease)
        }
    }

    /// Finds out first whether the routine may leave state, because a session without any can move to another
    /// connection.
    private func call(_ statement: LocalStatement, _ lease: ConnectionLease) {
        let kind = statement.classification
        guard !scope.localPins.contains(.assignedVariables),
            kind.sessionFacts.isSubset(of: [.callsRoutine, .callsFunction, .readsLastInsertID, .readsConnectionID]),
            SQLText.firstWords(1, of: statement.statement.sql) == "CALL"
        else { return substituteAndExecute(statement, lease) }
        let text: Mentions = statement.statement.mentions(in: scope.localState.database, mode: connections.lexicalMode)
        environment.check(text, reaches: .leavesState, along: .routines) { mayLeaveState in
            guard lease.isActive else { return }
            var statement = statement
            statement.leavesNoState = mayLeaveState == false
            substituteAndExecute(statement, lease)
        }
    }

    /// A slave's binlog is complete only while it is in use, so a statement about it must start it first.
    private func prepareBinlogAndExecute(_ statement: LocalStatement, _ lease: ConnectionLease) {
        let kind = statement.classification
        let isAsking =
            kind.sessionFacts.contains(.describesBinlog)
            || kind.readsMetadata
                && MetadataTopics(of: statement.statement.sql, kind, mode: connections.lexicalMode).contains(
                    .binlogPosition
                )
        // A snapshot records its binlog position when it begins, in case the client asks later.
        guard isAsking || kind.sessionFacts.contains(.beginsSnapshot) else {
            return substituteAndExecute(statement, lease)
        }
        environment.callDelegate {
            $0.prepareBinlog($1)
        } done: { (error: ReplyError?) in
            guard lease.isActive else { return }
            if let error, isAsking { refuse(statement, error) } else { substituteAndExecute(statement, lease) }
        }
    }

    private func substituteAndExecute(_ statement: LocalStatement, _ lease: ConnectionLease) {
        guard SessionSubstitution.isNeeded(for: statement.statement) else {
            return executeUnlessCancelled(statement, lease)
        }
        SessionSubstitution(scope: scope, lease: lease, mode: connections.lexicalMode).apply(to: statement) {
            var substituted = statement
            substituted.statement = $0
            executeUnlessCancelled(substituted, lease)
        }
    }

    private func refuse(_ statement: LocalStatement, _ error: ReplyError) {
        connections.statementEnded()
        statement.refuse(error)
    }

    /// Has the server evaluate the text of `PREPARE … FROM @text` or `EXECUTE IMMEDIATE expression`, and writes it into
    /// the statement, so that the gate can check it like any other.
    private func resolveDynamicSQL(
        _ text: Classification.DynamicText,
        _ statement: LocalStatement,
        _ lease: ConnectionLease
    ) {
        let original = statement.statement
        // The server reads the text in the client's character set, unless it is binary. The newline ends a trailing
        // comment.
        var query =
            original.classification.sessionFacts.contains(.setsForStatement)
            ? Array(original.sql[..<text.statementOffset]) : []
        query +=
            """
            SELECT IF(CHARSET(s) LIKE _binary'binary', HEX(s), HEX(CONVERT(s USING \(lease.connection.charset)))) FROM \
            (SELECT (
            """
            .utf8
        query += original.sql[text.expressionRange]
        query += "\n) AS s) AS d".utf8
        lease.query(query) { result in
            let hex: String?
            do throws(DatabaseError) { hex = try result.get().firstField } catch {
                return refuse(statement, error.replyBeforeStatement)
            }
            var sql = original.sql
            var resolved = statement
            sql.replaceSubrange(text.expressionRange, with: Array(" \(hex.map { "_binary x'\($0)'" } ?? "NULL") ".utf8))
            // The server has its own error for an empty text.
            guard hex?.isEmpty == false else {
                resolved.statement = Statement(sql, original.classification, form: original.form)
                return executeUnlessCancelled(resolved, lease)
            }
            do throws(ReplyError) {
                guard let kind = try SessionGate(scope: scope, connection: connections).classifyResolvedDynamicSQL(sql)
                else {
                    return executeUnlessCancelled(statement, lease)
                }
                // Dynamic SQL that is still unresolved runs under a sql_mode that only the server knows. Resolving it
                // again would loop forever.
                guard kind.dynamicText == nil else {
                    throw ReplyError(
                        .unknownStatement,
                        """
                        the node can't tell what this statement does: \
                        \(ClassificationError.Reason.sqlModeInSameText.explanation)
                        """
                    )
                }
                resolved.statement = Statement(sql, kind, form: original.form)
                run(resolved, lease)
            } catch {
                refuse(statement, error)
            }
        }
    }

    // MARK: Execution

    private func executeUnlessCancelled(_ statement: LocalStatement, _ lease: ConnectionLease) {
        if let error = lease.cancellation(of: statement) { refuse(statement, error) } else { execute(statement, lease) }
    }

    private func execute(_ statement: LocalStatement, _ lease: ConnectionLease) {
        let connection = lease.connection
        let facts = statement.classification.sessionFacts
        let ids = TransactionIDRecorder(scope: scope, connections: connections, lease: lease)
        if ids.needsPreparation(before: statement) {
            // If the recorder has begun a transaction, it has checked for a kill itself, because only it can roll back.
            return ids.prepare(statement) {
                $0.transactionIDPlan?.step == .commit ? execute($0, lease) : executeUnlessCancelled($0, lease)
            }
        }
        if facts.contains(.readsLastGTID), connection.session.lastGTID != scope.localState.lastGTID {
            // Recording the effects pins the session to this connection, so that `@@last_gtid` is correct after the
            // session's next write.
            recordEffects(of: statement, on: connection)
            let own =
                scope.localState.lastGTID.map { "the session's last one is \($0), as its reply said (gtid=)" }
                ?? "the session has written nothing"
            let message =
                """
                @@last_gtid was in the session's former database connection: \(own); it is correct after the next write
                """
            return refuse(statement, ReplyError(.diagnosticsGone, message))
        }
        lease.mayCommit = statement.classification.mayCommit
        lease.variablesBefore = connection.session.variables
        lease.sqlModeBefore = connection.session.sqlMode
        let rowCount = statement.statement.form.executesStatement ? scope.localState.takeSavedRowCount() : nil
        if !facts.contains(.readsDiagnostics) || rowCount != nil { connections.restoreInsertID(on: connection) }
        connections.markCopiedConditions(in: connection)
        var prepared = statement
        if environment.role == .master, scope.state.isDriverClient {
            prepared.unpinSQL = pinValues(of: statement, lease)
        }
        if let rowCount,
            !RowCountRestorer.restore(rowCount, before: statement, on: connection, mode: connections.lexicalMode)
        {
            if let sql = prepared.unpinSQL { connection.query(sql) { _ in } }
            return refuse(statement, .diagnosticsGone)
        }
        let probe: InsertIDProbe? =
            prepared.unpinSQL == nil ? connections.makeInsertIDProbe(for: statement.statement) : nil
        if let entry = statement.pendingDDL { lease.pendingDDL = entry }
        if statement.mayDefine { lease.definitionWillChange() }
        let stream: ReplyStream = awaitReply(to: prepared, lease, probe)
        if statement.mayDefine,
            let attempts = DDLAttempts(prepared, lease, stream, scope, mode: connections.lexicalMode)
        {
            return attempts.begin()
        }
        connection.execute(statement.statement.sql, as: statement.statement.form, stream)
        probe?.send(on: connection)
    }

    /// Returns the sink for the reply, which concludes the statement.
    ///
    /// - Parameter elapsedMs: the time since the statement was sent.
    func awaitReply(to statement: LocalStatement, _ lease: ConnectionLease, _ probe: InsertIDProbe?, elapsedMs: Int = 0)
        -> ReplyStream
    {
        let connection: MariaDBConnection = lease.connection
        let stream = ReplyStream(
            statement,
            isDriver: scope.state.isDriverClient,
            applied: environment.appliedPosition,
            connection: connection
        ) {
            stream,
            end in
            stream.heldResults?.statementEnded()
            guard let probe else { return replyEnded(statement, end, stream, lease) }
            probe.whenAnswered {
                stream.gtid = probe.gtid ?? stream.gtid
                if lease.isActive {
                    stream.hasProbedInsertID = probe.record(
                        affectedRows: try? end.get().affectedRows,
                        in: scope,
                        connection
                    )
                }
                replyEnded(statement, end, stream, lease)
            }
        }
        if statement.classification.mayHaveResultsBeforeEnd { holdResultsIfDrawn(of: statement, stream, lease) }
        lease.replyStream = stream
        if lease.mayCommit, environment.commitsWaitForQuorum {
            connections.enforceCommitTimeout(of: statement, lease, elapsedMs: elapsedMs)
        }
        return stream
    }

    private func holdResultsIfDrawn(of statement: LocalStatement, _ stream: ReplyStream, _ lease: ConnectionLease) {
        guard let (use, keeper) = connections.sequenceUse(by: statement.statement, beganNs: stream.beganNs) else {
            return
        }
        stream.heldResults = HeldResults(for: statement.replies, environment.loop, lease) { [scope] in
            SequenceWait(scope: scope, lease: lease, keeper: keeper, done: $0).begin(use, isRunning: true)
        } onFailure: { [weak stream] problem in
            if let stream { failWithoutMarks(statement, problem, stream, lease) }
        }
    }

    private func replyEnded(
        _ statement: LocalStatement,
        _ end: ReplyStream.End,
        _ stream: ReplyStream,
        _ lease: ConnectionLease
    ) {
        if statement.mayDefine, case .failure(let error) = end {
            var examined: LocalStatement = statement
            examined.mayDefine = false
            return DDLRecorder(environment: environment).statementFailed(
                statement,
                error,
                lease,
                mode: connections.lexicalMode
            ) {
                replyEnded(examined, end, stream, lease)
            }
        }
        if lease.pendingDDL != nil { DDLRecorder(environment: environment).replyEnded(end, lease) }
        if let gtid = stream.gtid {
            DDLRecorder(environment: environment).expectInSchema(statement.classification, gtid)
        }
        let held: HeldResults? = stream.takeHeldResults()
        let hasSucceeded: Bool = (try? end.get()) != nil
        guard lease.isActive, lease.connection.isOpen || hasSucceeded else {
            return completeTransactionID(statement, end, stream, lease)
        }
        let proceed: () -> Void = {
            if lease.isActive { held?.releaseAll() }
            completeTransactionID(statement, end, stream, lease)
        }
        // A statement that has failed may have drawn too.
        guard let (use, keeper) = connections.sequenceUse(by: statement.statement, beganNs: stream.beganNs) else {
            return proceed()
        }
        let wait: SequenceWait = SequenceWait(scope: scope, lease: lease, keeper: keeper) {
            guard let failure = $0.failure else { return proceed() }
            failWithoutMarks(statement, failure.description, stream, lease)
        }
        wait.begin(use, isRunning: false)
    }

    /// The client must not use the statement's values, so its transaction ends like one whose connection has broken.
    private func failWithoutMarks(
        _ statement: LocalStatement,
        _ problem: String,
        _ stream: ReplyStream,
        _ lease: ConnectionLease
    ) {
        _ = stream.takeHeldResults()
        lease.connection.close()
        let message: String =
            "the node has ended it, because the state of a sequence could not be replicated: \(problem)"
        let end: ReplyStream.End = .failure(DatabaseError(number: 1927, state: "70100", message: Array(message.utf8)))
        DDLRecorder(environment: environment).connectionEnded(lease)
        completeTransactionID(statement, end, stream, lease)
    }

    private func completeTransactionID(
        _ statement: LocalStatement,
        _ end: ReplyStream.End,
        _ stream: ReplyStream,
        _ lease: ConnectionLease
    ) {
        if case .success = end { connections.recordInsertID(stream.insertID, of: statement.statement) }
        let ids: TransactionIDRecorder = TransactionIDRecorder(scope: scope, connections: connections, lease: lease)
        guard let plan = statement.transactionIDPlan else {
            ids.trackIDAfterStatement(statement, end, stream)
            return statementEnded(statement, end, stream, lease)
        }
        ids.completePlan(plan, statement, end, stream) { statementEnded(statement, $0, stream, lease) }
    }

    /// Fixes the values that a replay of the statement needs. Returns the SQL that undoes this, if any.
    ///
    /// Pinning costs two queries, so a first run does it only if the statement evidently uses the values. For any other
    /// statement the node's own clock is close enough to the server's.
    private func pinValues(of statement: LocalStatement, _ lease: ConnectionLease) -> String? {
        let connection: MariaDBConnection = lease.connection
        guard connection.inTransaction || !connection.autocommit || statement.options.pinnedValues != nil,
            statement.transactionIDPlan == nil, environment.conditions.replaysTransactions,
            statement.statement.form.executesStatement
        else { return nil }
        let kind = statement.classification
        var values =
            statement.options.pinnedValues ?? PinnedValues(unixTimeMicroseconds: WallClock.unixTimeMicroseconds())
        if statement.options.pinnedValues == nil {
            let isEvident =
                (kind.usesClockOrRandom || kind.hasReturningClause) && kind.isPinnable
                && environment.settings.database.mode == .private
            if isEvident { values.randomSeed = .random(in: 1...UInt64.max) }
            scope.state.valuesPinned(values)
            guard isEvident else { return nil }
        }
        if !scope.state.allowsPinnedValues { values = PinnedValues(insertID: values.insertID) }
        // The former holders had their locks together, so a replay that would have to wait has lost one.
        let mayLock: Bool = kind.transactionVerb == nil && (kind.isWrite || kind.sessionFacts.contains(.callsFunction))
        lease.pinsLockWait =
            statement.options.pinnedValues != nil && mayLock && !kind.sessionFacts.contains(.readsDiagnostics)
        let lockWait: String? =
            lease.pinsLockWait ? connection.session.variables[PinnedValues.lockWaitVariable] ?? "DEFAULT" : nil
        guard let (pin, unpin) = values.statements(restoringLockWait: lockWait) else { return nil }
        // The server may forbid setting the time. The statement then runs unpinned, and a replay still compares its
        // reply.
        connection.query(pin) { _ in }
        return unpin
    }

    private func statementEnded(
        _ statement: LocalStatement,
        _ end: ReplyStream.End,
        _ stream: ReplyStream,
        _ lease: ConnectionLease
    ) {
        if let gtid = stream.gtid {
            environment.recordCommit(gtid)
            if statement.classification.classes.contains(.tableDefinition) {
                environment.sharedState.writeGate.recordDDL(
                    Position(gtid),
                    durationMs: Int((EventLoop.nowNanoseconds() - stream.beganNs) / 1_000_000)
                )
            }
        }
        guard lease.isActive else { return environment.orphanedCommits.closeIfOrphaned(lease.connection) }
        lease.replyStream = nil
        lease.cancelCommitTimeoutCheck()
        if let gtid = stream.gtid { scope.localState.committed(gtid) }
        if let sql = statement.unpinSQL, lease.connection.isOpen { lease.connection.query(sql) { _ in } }
        if statement.unpinSQL != nil || statement.transactionIDPlan?.id.isAutomatic == true {
            // The node's own query has overwritten the count.
            scope.localState.saveRowCount(
                (try? end.get()).flatMap { stream.hasSentToClient ? nil : Int64(clamping: $0.affectedRows) } ?? -1
            )
        }
        if case .success = end, statement.classification.sessionFacts.contains(.setsCharset),
            let name = Charsets.unreadableCharset(of: lease.connection)
        {
            let message =
                """
                in the character set \(name) the node can't tell where names end, so the session was set back to \
                utf8mb4; use utf8mb4
                """
            return failAfterExecution(statement, ReplyError(.unknownStatement, message), stream, lease)
        }
        if case .failure(let error) = end,
            let target = SessionKiller.target(of: statement.classification, refusedWith: error)
        {
            return kill(target, statement, lease)
        }
        // The node's own queries follow, and a client that leaves need not wait for them.
        lease.mayCommit = false
        guard case .failure = end, statement.statement.mayFailWithEffects else {
            return checkPinnedInsertID(statement, end, stream, lease)
        }
        scope.state.requestHadHiddenEffects()
        guard lease.connection.isOpen else { return readState(statement, end, stream, lease) }
        StateReader(scope: scope, lease: lease).requestPendingReports { gtid in
            if let gtid {
                stream.gtid = gtid
                scope.localState.committed(gtid)
                environment.recordCommit(gtid)
            }
            checkPinnedInsertID(statement, end, stream, lease)
        }
    }

    private func checkPinnedInsertID(
        _ statement: LocalStatement,
        _ end: ReplyStream.End,
        _ stream: ReplyStream,
        _ lease: ConnectionLease
    ) {
        guard let check = InsertIDCheck(statement, environment, lease, mode: connections.lexicalMode) else {
            return readState(statement, end, stream, lease)
        }
        // An INSERT with RETURNING reports no count.
        check.confirm(rowCount: (try? end.get()).map { max($0.affectedRows, stream.rowCount) } ?? 0) { error in
            if let error {
                failAfterExecution(statement, error, stream, lease)
            } else {
                readState(statement, end, stream, lease)
            }
        }
    }

    private func readState(
        _ statement: LocalStatement,
        _ end: ReplyStream.End,
        _ stream: ReplyStream,
        _ lease: ConnectionLease
    ) {
        let connection = lease.connection
        let succeeded = (try? end.get()) != nil
        let readsInsertID =
            !stream.hasProbedInsertID
            && StateReader.mayHaveChangedInsertID(
                statement.statement,
                reported: succeeded ? stream.insertID : nil,
                from: scope.localState.lastInsertID
            )
        let reader: StateReader = StateReader(scope: scope, lease: lease)
        // The report of a change is ambiguous after a routine of another database, but that of a variable is not.
        let mayHaveChanged: Bool = stream.changedSession || !succeeded || lease.hasChangedVariables
        let hiddenNames: [String] =
            mayHaveChanged ? reader.hiddenNames(after: statement.statement, mode: connections.lexicalMode) : []
        guard readsInsertID || statement.classification.changesSettings || !hiddenNames.isEmpty, connection.isOpen
        else {
            if !hiddenNames.isEmpty { scope.localState.recordUnreplayableSetting() }
            return readUntrackedVariables(statement, end, stream, lease)
        }
        // If the query fails, the reply's insert ID is the best that is known.
        if stream.insertID != 0, !stream.hasProbedInsertID {
            scope.localState.insertIDReported(stream.insertID)
            connection.session.insertID = stream.insertID
        }
        reader.read(after: statement, succeeded: succeeded, readsInsertID: readsInsertID, hiddenNames: hiddenNames) {
            readUntrackedVariables(statement, end, stream, lease)
        }
    }

    private func readUntrackedVariables(
        _ statement: LocalStatement,
        _ end: ReplyStream.End,
        _ stream: ReplyStream,
        _ lease: ConnectionLease
    ) {
        StateReader(scope: scope, lease: lease).readUntrackedVariables(after: statement.statement) {
            variableCheckpoint(lease).read(after: statement, changedSession: stream.changedSession) { _ in
                reloadDefaultsAndConclude(statement, end, stream, lease)
            }
        }
    }

    private func reloadDefaultsAndConclude(
        _ statement: LocalStatement,
        _ end: ReplyStream.End,
        _ stream: ReplyStream,
        _ lease: ConnectionLease
    ) {
        let kind = statement.classification
        if kind.transactionVerb == .xa, stream.gtid != nil, environment.settings.database.mode == .private {
            // MariaDB leaves a rollback and a one-phase commit in the redo log's buffer, and crash recovery does not
            // repeat them. See `XAHistory`.
            return environment.administratorConnection.query("FLUSH LOCAL ENGINE LOGS") { _ in
                if lease.isActive { awaitQuorumAndReply(statement, end, stream, lease) }
            }
        }
        if kind.classes.contains(.accounts), environment.hasAccounts, !kind.classes.contains(.serverAdministration),
            !kind.changesEvents
        {
            return environment.authenticator.checkPrivileges {
                if lease.isActive { awaitQuorumAndReply(statement, end, stream, lease) }
            }
        }
        guard kind.classes.contains(.serverAdministration) || kind.changesEvents else {
            return awaitQuorumAndReply(statement, end, stream, lease)
        }
        // Only success proves that the client has the privilege for each assignment.
        let hasAssigned = statement.statement.form.executesStatement && (try? end.get()) != nil
        let assignments = hasAssigned ? kind.globalAssignments : []
        environment.callDelegate { [author = scope.identity.auditName, id = lease.connection.connectionID] in
            $0.serverStateChanged(assignments, on: id, by: author, $1)
        } done: { (error: ReplyError?) in
            guard lease.isActive else { return }
            if let error { return failAfterExecution(statement, error, stream, lease) }
            let noted: ReplyStream.End = end.map { result in
                var result: ResultEnd = result
                if let note = GlobalAssignment.scopeNote(of: assignments) { result.infoMessage = Array(note.utf8) }
                return result
            }
            awaitQuorumAndReply(statement, noted, stream, lease)
        }
    }

    private func awaitQuorumAndReply(
        _ statement: LocalStatement,
        _ end: ReplyStream.End,
        _ stream: ReplyStream,
        _ lease: ConnectionLease
    ) {
        switch end {
        case .failure(let error):
            // Without the server's report, it is unknown whether the statement committed the transaction before it
            // failed.
            if !lease.connection.isOpen, !error.lostConnection, statement.classification.mayCommitTransaction {
                return handleDatabaseError(statement, .closed, stream, lease)
            }
            guard let gtid = stream.gtid, !error.lostConnection else {
                return handleDatabaseError(statement, error, stream, lease)
            }
            // A later COMMIT finds nothing to wait for, and yet acknowledges these writes.
            lease.awaitQuorum(Position(gtid)) { failure in
                if let failure {
                    failAfterExecution(statement, failure, stream, lease)
                } else {
                    handleDatabaseError(statement, error, stream, lease)
                }
            }
        case .success(let result):
            // A connection that broke during the node's own queries took the statement's transaction with it. A GTID
            // then covers only the changes of non-transactional tables and sequences.
            if !lease.connection.isOpen, result.status?.contains(.inTransaction) == true {
                return handleDatabaseError(statement, .closed, stream, lease)
            }
            guard let gtid = stream.gtid else {
                let takesNamedLock: Bool = statement.classification.sessionFacts.contains(.advisoryLock)
                if scope.mayHaveLockOfFormerHolder(lease.connection, takesNamedLock: takesNamedLock) {
                    return confirmLeadershipAndReply(statement, result, stream, lease)
                }
                // The session stays on the master until its transaction ends.
                guard scope.mustQueryReadPosition, !lease.connection.inTransaction else {
                    return handleSuccess(statement, result, stream, lease)
                }
                return lease.refreshAppliedPosition { handleSuccess(statement, result, stream, lease) }
            }
            lease.awaitQuorum(Position(gtid)) { error in
                if let error {
                    failAfterExecution(statement, error, stream, lease)
                } else {
                    handleSuccess(statement, result, stream, lease)
                }
            }
        }
    }

    /// A former master's statement ends as if its connection had broken, after which its transaction is replayed.
    private func confirmLeadershipAndReply(
        _ statement: LocalStatement,
        _ result: ResultEnd,
        _ stream: ReplyStream,
        _ lease: ConnectionLease
    ) {
        func conclude(isConfirmed: Bool) {
            guard lease.isActive else { return }
            guard isConfirmed, !scope.hasRoleChanged, lease.connection.isOpen else {
                lease.connection.close()
                return handleDatabaseError(statement, .closed, stream, lease)
            }
            handleSuccess(statement, result, stream, lease)
        }
        guard !scope.hasRoleChanged else { return conclude(isConfirmed: false) }
        environment.callDelegate({ $0.confirmedPosition($1) }, done: { conclude(isConfirmed: $0.failure == nil) })
    }

    /// Answers with the node's own error although the statement ran.
    private func failAfterExecution(
        _ statement: LocalStatement,
        _ error: ReplyError,
        _ stream: ReplyStream,
        _ lease: ConnectionLease
    ) {
        stream.sendError(error)
        recordEffects(of: statement, on: lease.connection)
        // The statement ran, so it may have taken a lock or created a table.
        if statement.classification.sessionFacts.contains(.advisoryLock) {
            scope.localState.recordLockUse(of: nil, reply: nil, mode: connections.lexicalMode)
        }
        if statement.classification.sessionFacts.contains(.temporaryTable) {
            scope.localState.record(TemporaryTableUse.unknown, succeeded: true)
        }
        connections.statementEnded()
        statement.onOutcome(.failed(nil))
    }

    private func handleSuccess(
        _ statement: LocalStatement,
        _ result: ResultEnd,
        _ stream: ReplyStream,
        _ lease: ConnectionLease
    ) {
        let connection = lease.connection
        let facts = statement.classification.sessionFacts
        stream.sendFinalEnd(result)
        // Writing the reply may have detected a disconnected client, which ends the lease.
        guard lease.isActive else { return }
        // The slave knows the name only in its client's character set.
        if let name = statement.classification.database, name.contains(where: { $0 > 0x7F }),
            scope.forwardedIdentity != nil
        {
            scope.state.requestHadHiddenEffects()
        }
        recordEffects(of: statement, on: connection)
        scope.localState.recordSuccess(
            statement.classification,
            changedSession: stream.changedSession,
            identifiers: identifiers(of: statement)
        )
        if statement.statement.form.executesStatement {
            scope.localState.recordProgress(
                statement.classification,
                hasGTID: stream.gtid != nil,
                hasResultSet: stream.hasResultSet
            )
        }
        releasePins(after: statement, stream, lease, succeeded: true)
        if facts.contains(.setsReadWriteMode) { connections.makeReadOnlyOnSlave(connection) }
        connections.statementEnded()
        statement.onOutcome(.succeeded())
    }

    private func handleDatabaseError(
        _ statement: LocalStatement,
        _ error: DatabaseError,
        _ stream: ReplyStream,
        _ lease: ConnectionLease
    ) {
        if isReadOnlyError(error) { return handleReadOnlyError(statement, stream, lease) }
        environment.sharedState.recordIfTableDamage(error)
        if error.lostConnection { return connectionLost(statement, error, stream, lease) }
        stream.sendError(explained(error, statement))
        guard lease.isActive else { return }
        let pins = scope.localPins
        let database = scope.localState.database
        if statement.statement.form.isPreparation { scope.state.localPreparationFailed() }
        recordEffects(of: statement, on: lease.connection)
        scope.localState.recordFailure(statement.classification, errorNumber: error.number, pinsBefore: pins)
        releasePins(after: statement, stream, lease, succeeded: false)
        connections.statementEnded()
        // A new connection is in no database after a failed USE, but the session stays in its own.
        if statement.statement.onlyChangesDatabase { scope.localState.databaseChanged(to: database) }
        statement.onOutcome(.failed(nil))
    }

    private func explained(_ error: DatabaseError, _ statement: LocalStatement) -> ReplyError {
        if error.number == Self.unknownTableErrorNumber, let replacement = statement.unknownTableError {
            return replacement
        }
        // ER_SPECIFIC_ACCESS_DENIED_ERROR
        guard error.number == 1227, statement.classification.namesDefiner, scope.identity.account == nil else {
            return error.reply
        }
        return error.reply.addingContext(
            """
            clients without an account cannot name another DEFINER: remove the clause, or set authentication to \
            accounts
            """
        )
    }

    private func identifiers(of local: LocalStatement) -> () -> Set<String>? {
        // The text was read in the present mode, unless it has changed that.
        let mode: LexicalMode? = local.classification.changesSettings ? nil : connections.lexicalMode
        return {
            local.classification.dynamicStatement?.identifiers
                ?? mode.flatMap { SessionFunctions.identifiers(in: local.statement.sql, mode: $0) }
        }
    }

    private func connectionLost(
        _ statement: LocalStatement,
        _ error: DatabaseError,
        _ stream: ReplyStream,
        _ lease: ConnectionLease
    ) {
        let isQuery: Bool = statement.statement.form.executesStatement && statement.classification.isPlainRead
        let isLockCall: Bool = statement.statement.plainLockCall(mode: connections.lexicalMode) != nil
        let mayWait: Bool =
            !stream.hasSentToClient
            && (isQuery || isLockCall || statement.statement.form.isPreparation
                || statement.statement.changesOnlySession)
            && (scope.localPins.isEmpty || scope.state.canSuspend(executor.connectionFacts))
        let endsSession: Bool =
            scope.state.endsWithDatabase && !(error == .closed && mayRunAgain(statement, after: error))
        // Only the forwarding node knows whether rows have reached its client.
        guard statement.mayBeRerouted, mayWait || endsSession else {
            return retryOrReportLoss(statement, error, stream, lease)
        }
        environment.checkWhetherDatabaseIsLost { isLost in
            guard lease.isActive else { return }
            // The database may have restarted since it closed the connection. A ROLLBACK has then got what it asks for.
            let isRollback: Bool =
                error == .closed && statement.classification.transactionVerb == .rollback(chain: false)
            guard isLost || isRollback else { return retryOrReportLoss(statement, error, stream, lease) }
            guard mayWait else {
                connections.discardWithSessionState(lease.connection)
                return statement.onOutcome(.connectionLost)
            }
            if scope.localPins.isEmpty { connections.endUse() } else { executor.giveUpLeasedConnection() }
            // A query can write only through a view that calls a function.
            let mayHaveWritten: Bool =
                isQuery && error.number != DatabaseError.closed.number
                && environment.sharedState.schema.mayHaveSessionView
            statement.onOutcome(
                mayHaveWritten ? .connectionLost : .rejected(.localConnectionLost(error, hadState: false))
            )
        }
    }

    private func mayRunAgain(_ statement: LocalStatement, after error: DatabaseError) -> Bool {
        statement.mayRetry && scope.localPins.isEmpty
            && environment.mayRetryRead(statement.classification, after: error)
    }

    private func retryOrReportLoss(
        _ statement: LocalStatement,
        _ error: DatabaseError,
        _ stream: ReplyStream,
        _ lease: ConnectionLease
    ) {
        let pins = scope.localPins
        let runsAgain: Bool = !stream.hasSentToClient && mayRunAgain(statement, after: error)
        connections.discardWithSessionState(lease.connection)
        if runsAgain {
            var again = statement
            again.mayRetry = false
            again.hasPassedFailoverChecks = false
            again.countsReadByRoutines = nil
            again.reach = nil
            if error.number != DatabaseError.closed.number { again.options.isRepetition = true }
            return executor.run(again)
        }
        let isRolledBack = pins == .transaction && !statement.classification.mayCommitTransaction
        // A KILL that ended its own connection did so on purpose, so it gets the server's error.
        stream.sendError(
            statement.classification.isKill
                ? error.reply : .localConnectionLost(error, hadState: !pins.isEmpty, isRolledBack: isRolledBack)
        )
        statement.onOutcome(.failed(.node(.connectionLost)))
    }

    /// Whether the server refused a write because this node is a slave, or was one when the connection was set up.
    private func isReadOnlyError(_ error: DatabaseError) -> Bool {
        switch error.number {
        // ER_OPTION_PREVENTS_STATEMENT, which other options raise too, and ER_READ_ONLY_MODE.
        case 1290: error.messageText.contains("--read-only")
        case 1836: true
        // ER_CANT_EXECUTE_IN_READ_ONLY_TRANSACTION, unless the client itself may have asked for READ ONLY.
        case 1792: !scope.localState.inTransaction && (environment.role == .slave || scope.localPins.isEmpty)
        default: false
        }
    }

    private func handleReadOnlyError(_ statement: LocalStatement, _ stream: ReplyStream, _ lease: ConnectionLease) {
        // Part of a procedure may have taken effect.
        let isSingle = !statement.classification.sessionFacts.contains(.callsRoutine) && stream.gtid == nil
        let mayBeRerouted =
            statement.mayBeRerouted && isSingle && !scope.localState.inTransaction && !stream.hasSentToClient
        recordEffects(of: statement, on: lease.connection)
        connections.statementEnded()
        // The server's own message names options that a client cannot know of.
        let advice = "nothing of it was done: send it to the master at \(environment.node.masterDescription)"
        var error: ReplyError =
            environment.role == .master
            ? ReplyError(.notReady, "the master is being changed, and nothing of this was done; try again shortly")
            : ReplyError(
                .notMaster,
                "this changes data, possibly through a function, and a slave is read-only; \(advice)"
            )
        if statement.options.isRepetition, statement.classification.isRepeatableRead {
            error = .notRepeated("it writes through a view")
        }
        if mayBeRerouted { return statement.onOutcome(.rejected(error)) }
        stream.sendError(error)
        statement.onOutcome(.failed(error.code))
    }

    /// Removes the pins whose state the statement has ended, or has turned out not to create.
    private func releasePins(
        after statement: LocalStatement,
        _ stream: ReplyStream,
        _ lease: ConnectionLease,
        succeeded: Bool
    ) {
        if case .copied(let setting)? = lease.variableCopy { scope.state.userVariablesCopied([setting]) }
        let pins = scope.localPins
        let connection = lease.connection
        guard !pins.isDisjoint(with: [.advisoryLocks, .temporaryTables, .assignedVariables, .nextTransaction]) else {
            return
        }
        let sql = statement.statement.sql
        let kind = statement.classification
        let mode = connections.lexicalMode
        if kind.sessionFacts.contains(.advisoryLock) {
            let reply: LockReply? = !succeeded ? nil : stream.hasResultSet ? stream.lockReply : .other
            scope.localState.recordLockUse(of: statement.statement, reply: reply, mode: mode)
        }
        if pins.contains(.temporaryTables),
            kind.sessionFacts.contains(.temporaryTable) || kind.classes.contains(.drop)
                || kind.classes.contains(.tableDefinition)
        {
            scope.localState.record(
                TemporaryTableUse(sql, kind, mode: mode, database: scope.localState.database),
                succeeded: succeeded
            )
        }
        if statement.leavesNoState, statement.reach?.isDisjoint(with: .leavesHiddenState) == true,
            succeeded || connection.autocommit, !stream.changedSession, !lease.hasChangedVariables
        {
            scope.localState.routineLeftNoState()
        }
        if pins.contains(.nextTransaction), stream.gtid != nil, !connection.inTransaction,
            !scope.localState.inTransaction
        {
            scope.localState.nextTransactionEnded()
        }
    }

    private func recordEffects(of statement: LocalStatement, on connection: MariaDBConnection) {
        let classes = statement.classification.classes
        if statement.classification.transactionVerb == .xa { connection.isReusable = false }
        connections.recordPossibleWrite(statement.classification, on: connection)
        if classes.contains(.accounts) || classes.contains(.serverAdministration) {
            environment.pool.privilegesChanged()
        }
        scope.localState.recordExecution(statement.classification, identifiers: identifiers(of: statement))
        let reach: SchemaTraits = statement.reach ?? []
        if reach.contains(.sequence) || statement.classification.sessionFacts.contains(.advancesSequence),
            environment.role == .master
        {
            scope.localState.sequenceValues.recordPossibleDraw(at: connection.sequencePlace)
        }
        if reach.contains(.createsTemporaryTable) { connections.hasReachedTemporaryTable = true }
        if !reach.isDisjoint(with: .leavesHiddenState) {
            scope.localState.recordHiddenState(statement.classification, identifiers: identifiers(of: statement))
        }
    }
}

extension SessionEnvironment {
    /// Whether a read may run again after its connection broke: only if it was never sent, or if the whole database
    /// stopped. In any other case the read may have been killed on purpose.
    func mayRetryRead(_ kind: Classification, after error: DatabaseError) -> Bool {
        error.number == DatabaseError.closed.number
            || kind.isPlainRead && (node.notReadyError != nil || !node.isDatabaseUp)
    }
}
