@testable import StatementGate

/// Generates `Docs/StatementRules.md` from the rule table.
func statementRulesMarkdown() -> String {
    var lines = [
        "# Statement rules",
        "",
        """
        A node tokenizes and classifies every statement before it runs. The table shows what each role does with each \
        class. If a statement
        """,
        """
        contains others (`EXPLAIN`, `SET STATEMENT … FOR`, compound statements, routine bodies, dynamic SQL), the \
        strictest rule among them
        """,
        """
        applies. A statement that cannot be classified is refused with `UNKNOWN-STATEMENT`. [Error \
        codes](TextProtocol.md#error-codes)
        """,
        "explains each refusal. This page is generated from the code.",
        "",
        "| class | examples | master | slave |",
        "| --- | --- | --- | --- |",
    ]
    for rule in RuleTable.rules {
        let onSlave =
            rule.statementClass == .session
            ? "session; `LOCK TABLES … WRITE` is forwarded" : explanation(for: rule.onSlave)
        lines.append("| \(rule.title) | \(rule.examples) | \(explanation(for: rule.onMaster)) | \(onSlave) |")
    }
    lines += [
        "",
        """
        - *Run* means that the statement runs on this node. *Forward* means that the master runs it and the slave \
        relays the reply. *Session*
        """,
        "  means that it runs on the connection that holds the session state.",
        """
        - A request with several statements is refused with `MULTI-REFUSED`, unless `session.multiStatements` or \
        `mysql.multiStatements` allows
        """,
        """
          it. Each of its statements is then [judged when its turn \
        comes](Applications.md#several-statements-in-one-request).
        """,
        """
        - These rules are the first line of defense. A slave's database is also read-only for clients, which stops a \
        stored function that
        """,
        """
          writes. The [shared account](Security.md#the-shared-account) of `authentication: none` lacks the privileges \
        that a statement hidden in
        """,
        "  dynamic SQL or a routine would need to do harm.",
        "",
        "## Parsing",
        "",
        """
        The node parses a statement as the server does. It follows the session's `sql_mode` (`ANSI_QUOTES`, \
        `NO_BACKSLASH_ESCAPES`, and `ORACLE`
        """,
        """
        with PL/SQL and packages) and its `character_set_client`, in which a multibyte character may contain a quote \
        or a backslash.
        """,
        "",
        """
        - `SET STATEMENT sql_mode=… FOR` applies to the dynamic SQL in the statement and to a body that it stores. The \
        body must parse under
        """,
        "  both modes.",
        """
        - Dynamic SQL is opaque if it follows `SET sql_mode` in the same body, or if it has non-ASCII characters and \
        the client's character set
        """,
        "  is not UTF-8.",
        """
        - Each statement of a request is parsed under the `sql_mode` and the character set that the previous one has \
        left.
        """,
        """
        - The character set `swe7` is refused, because it maps ASCII punctuation to letters. The server itself refuses \
        UTF-16 and UTF-32.
        """,
        """
        - Under `ORACLE`, `ANSI` and `NO_…_OPTIONS`, the server omits parts of a `CREATE TABLE … SELECT` from the \
        binlog. Prefix that statement
        """,
        "  with `SET STATEMENT sql_mode='ANSI_QUOTES' FOR`, also inside a body.",
        """
        - Unquoted UTF-8 identifiers must not contain look-alikes of spaces and punctuation, or characters outside the \
        Basic Multilingual Plane.
        """,
        "  Names of prepared statements must be ASCII. Statements can be nested at most 32 deep.",
        "",
        "## Nondeterministic DDL",
        "",
        """
        DDL is replicated as text and runs again on every node. Its inputs from the session are replicated with it \
        where that is possible. DDL
        """,
        """
        that could still produce different results is refused with `NOT-REPEATABLE` before it runs, and the message \
        names an alternative.
        """,
        "",
        "| refused | reason and alternative |",
        "| --- | --- |",
    ]
    lines += NondeterminismReason.allCases.map { "| \($0.examples) | \($0.explanation) |" }
    lines += [
        "",
        "### Adding an AUTO_INCREMENT key",
        "",
        """
        Without an InnoDB primary key, each node stores a table's rows in its own order. These steps number them in \
        the master's order, which
        """,
        """
        for InnoDB is that of their insertion. The table is locked meanwhile, and after a failure you can run them \
        again.
        """,
        "Choose a name that the table does not have yet, because the `UPDATE` overwrites that column.",
        "",
        "```sql",
        "LOCK TABLES log WRITE;",
        "ALTER TABLE log ADD IF NOT EXISTS row_id BIGINT UNSIGNED;",
        "UPDATE log SET row_id = ROWNUM();",
        "ALTER TABLE log MODIFY row_id BIGINT UNSIGNED AUTO_INCREMENT PRIMARY KEY;",
        "UNLOCK TABLES;",
        "```",
        "",
        """
        The `UPDATE` fires the table's triggers, and sets its `ON UPDATE` columns unless you assign each to itself. \
        `ddbnode doctor` prints
        """,
        "steps that allow for both.",
        "",
        "### Variables that affect DDL",
        "",
        """
        The variables below are not replicated. While a session's value differs from the server's, the node refuses \
        the affected DDL, as well as
        """,
        """
        opaque dynamic SQL, and a `CALL` of a procedure that can reach DDL or dynamic SQL. Inside a body, or with `SET \
        GLOBAL`, the assignment
        """,
        """
        itself is refused, unless it leaves the value unchanged. The binlog or the node replicates all other variables.
        """,
        """
        `default_storage_engine` works for a `CREATE TABLE` outside a body, because the node adds the engine to the \
        statement.
        """,
        "",
        "| variables | affect |",
        "| --- | --- |",
    ]
    let variables = Dictionary(grouping: SessionVariables.documentationRows, by: \.shapes)
    lines += variables.map { "| \($0.value.map { "`\($0.name)`" }.joined(separator: ", ")) | \($0.key) |" }.sorted()
    lines += [
        "",
        """
        - The node resets `unique_checks` to 1 after every statement that turns it off. With both it and \
        `foreign_key_checks` off, InnoDB can
        """,
        "  lose rows on the master that the binlog contains.",
        """
        - The master applies the same rules to dynamic SQL whose text is an expression (`EXECUTE IMMEDIATE @sql`): it \
        evaluates the expression
        """,
        """
          first and runs the resulting text. It cannot inspect SQL that a routine builds at run time, so write DDL in \
        routines literally.
        """,
        """
        - The replica threads run with `innodb_strict_mode=OFF`, a `max_heap_table_size` of 4 GiB and \
        `NO_DIR_IN_CREATE`, so they accept
        """,
        """
          everything that the master accepted. With `slave_parallel_threads` above 0 they use the server's global \
        values, so set these in that
        """,
        "  node's configuration.",
        """
        - Global variables that affect DDL, such as `default_storage_engine` and `innodb_default_row_format`, must be \
        equal in every node's
        """,
        "  `database.options`.",
    ]
    return lines.joined(separator: "\n") + "\n"
}

private func explanation(for action: RuleTable.Action) -> String {
    switch action {
    case .run: "run"
    case .forward: "forward"
    case .inSession: "session"
    case .refuse(let code): "refuse `\(code.rawValue)`"
    case .runIfFilesAllowed: "refuse `\(RefusalCode.files.rawValue)` unless `session.files` is set"
    }
}
