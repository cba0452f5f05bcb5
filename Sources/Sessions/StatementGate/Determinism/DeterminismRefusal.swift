/// The settings in which a session differs from the server's defaults.
package struct SessionOverrides: Sendable, Hashable {
    /// The lowercase names of the variables that affect DDL and differ from the server's value.
    package var variables: [String]
    /// The complete `sql_mode`, as the server prints it.
    package var sqlMode: String

    package init(variables: [String] = [], sqlMode: String = "") {
        self.variables = variables
        self.sqlMode = sqlMode
    }
}

/// Returns a refusal if static analysis shows that the text could give different results on different nodes.
func refusal(of classification: Classification, _ session: @autoclosure () -> SessionOverrides, _ options: GateOptions)
    -> Refusal?
{
    guard classification.needsDeterminismCheck else { return nil }
    var determinism = classification.determinism
    // The master resolves this text, and checks the result before it runs.
    if classification.dynamicText != nil { determinism.ddlKinds.remove(.callOrDynamicSQL) }
    if options.checksCalledRoutines, !classification.classes.contains(.opaque) {
        determinism.ddlKinds.remove(.callOrDynamicSQL)
    }
    let values: ServerVariableDefaults = options.serverDefaults
    let isAlone = classification.statementCount == 1
    let why =
        determinism.nondeterminismReasons.first?.explanation
        ?? determinism.settings.lazy.compactMap { explanation(for: $0, determinism.ddlKinds, isAlone, values) }.first
        ?? (determinism.ddlKinds.isEmpty ? nil : explanation(for: session(), determinism, isAlone))
        ?? (isAlone ? nil : determinism.tablePreconditions.first { !$0.isAssumedToPass }?.failureReason.explanation)
    return why.map { Refusal(code: .notRepeatable, message: "this would not do the same on every node: \($0)") }
}

private func explanation(for session: SessionOverrides, _ determinism: Determinism, _ isAlone: Bool) -> String? {
    let kinds = determinism.ddlKinds
    // A different default engine is harmless if the node can insert an explicit ENGINE clause into the statement.
    let carried = isAlone && determinism.engineInsertionOffset != nil ? SessionVariables.defaultEngineNames : []
    let shaping = session.variables.filter { !carried.contains($0) }
    if let name = shaping.first(where: { !kinds.isDisjoint(with: SessionVariables.kinds(affectedBy: $0)) }) {
        return "the other nodes re-execute it without this session's \(name); SET \(name)=DEFAULT\(advice(for: name))"
    }
    return explanation(under: session.sqlMode.split(separator: ",").map(String.init), kinds)
}

private func explanation(under modes: [String], _ kinds: DDLKinds) -> String? {
    if kinds.contains(.lossySQLMode) {
        return
            """
            under the sql_mode that it sets, the server omits parts of the DDL from the binlog; set sql_mode to '' or \
            ANSI_QUOTES instead
            """
    }
    if kinds.contains(.storedProgram), modes.contains(LossySQLMode.affectingStoredPrograms) {
        return
            """
            the binlog omits NO_DIR_IN_CREATE from the sql_mode stored with routines, triggers and events; set \
            sql_mode without it
            """
    }
    guard !kinds.isDisjoint(with: [.createFromQuery, .storedCreateFromQuery]),
        let mode = modes.first(where: LossySQLMode.affectingTables.contains)
    else {
        return nil
    }
    return
        """
        with \(mode) in sql_mode the server omits parts of the table definition from the binlog; write SET STATEMENT \
        sql_mode='ANSI_QUOTES' FOR before it, or create the table, then fill it with INSERT … SELECT
        """
}

private func explanation(
    for setting: Determinism.Setting,
    _ kinds: DDLKinds,
    _ isAlone: Bool,
    _ values: ServerVariableDefaults
) -> String? {
    let name = setting.name
    guard values.differs(name, setting.value) else { return nil }
    let isOverruled = SessionVariables.effect(of: name) == .resetByNode
    switch setting.scope {
    case .server:
        return
            """
            \(name) affects DDL, and the nodes would not change it at the same point of the log; set it in the \
            configuration of every node (database.options)
            """
    case .body: break
    case .session where isAlone: return nil
    case .session, .statement:
        guard isOverruled || !kinds.isDisjoint(with: SessionVariables.kinds(affectedBy: name)) else { return nil }
    }
    if isOverruled {
        return "with \(name) off the server can lose rows that it has written to the binlog; remove the setting"
    }
    return "the other nodes re-execute DDL without this setting of \(name); remove it\(advice(for: name))"
}

private func advice(for variable: String) -> String {
    switch variable {
    case "default_storage_engine", "storage_engine", "enforce_storage_engine": ", and write ENGINE=… in the statement"
    case "alter_algorithm", "old_alter_table": ", and write ALGORITHM=… in the statement"
    case "innodb_compression_default": ", and write PAGE_COMPRESSED=1 in the statement"
    case "innodb_default_encryption_key_id": ", and write ENCRYPTION_KEY_ID=… in the statement"
    default: ""
    }
}
