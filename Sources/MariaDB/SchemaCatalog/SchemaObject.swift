import ClusterModel
import StatementGate

/// An entry of the index describes a routine, or a table with its triggers and defaults. A table without any trait has
/// none.
package struct SchemaObject: Sendable {
    package let name: ObjectName
    let isRoutine: Bool
    package internal(set) var traits: SchemaTraits = []
    /// The columns whose defaults call `NEXTVAL()`.
    package private(set) var drawingColumns: [TableDescription.Column] = []
    private(set) var triggerNames: [String] = []
    /// The name of a routine without its accents.
    private(set) var plainName: String?
    /// The names in the texts that run when a statement names the object.
    private(set) var mentions: [Mentions] = []
    private(set) var variableNames: UserVariableNames = UserVariableNames()
    /// A function, a procedure and a package can have the same name.
    private var bodies: [(text: String, sqlMode: String)] = []

    init(_ name: ObjectName, isRoutine: Bool) {
        self.name = name
        self.isRoutine = isRoutine
    }

    /// A routine passes its caller's count on only to those that it calls before it has replaced that count.
    func callees(inheriting count: EarlierCounts) -> [Mentions] {
        zip(openings(for: count), mentions).map { opening, all in
            opening.map { Mentions($0.calledNames, in: Array(name.database.utf8)) } ?? all
        }
    }

    /// Most definitions that name a count have replaced their caller's by then.
    private mutating func removeOwnCounts() {
        for count in EarlierCounts.all.members where traits.contains(SchemaTraits(reading: count)) {
            if openings(for: count).allSatisfy({ $0?.readsCount == false }) {
                traits.remove(SchemaTraits(reading: count))
            }
        }
    }

    private func openings(for count: EarlierCounts) -> [ProgramOpening?] {
        bodies.map {
            ProgramOpening(
                Array($0.text.utf8),
                isTrigger: traits.contains(.hasTrigger),
                for: count,
                mode: LexicalMode(sqlMode: $0.sqlMode)
            )
        }
    }

    // MARK: Reading

    /// The regular expressions that find traits in a definition. `PASSWORD` and `DEFAULT ROLE` may follow a comma or a
    /// comment.
    private static let patterns: [SchemaTraits: String] = [
        .readsLastValue: "(?<![[:alpha:]_$])(lastval|currval|previous[[:space:]]+value)(?![[:alnum:]_$])",
        // The server stores the call of a stored function as `name`(…).
        .sessionView: "(last_insert_id|row_count|found_rows|connection_id|lastval|nextval|get_lock)[(]|`[(]",
        .runsDynamicSQL: "(?<![[:alpha:]_$])execute(?![[:alnum:]_$])",
        .leavesState: """
        @|get_lock|release_(all_)?lock|temporary|prepare|execute|transaction[[:space:]]+(isolation|read)\
        |nextval|next[[:space:]]+value|sys`?[.]
        """,
        .leavesMoreThanVariables: """
        temporary|get_lock|release_(all_)?lock|prepare|execute\
        |transaction[[:space:]]+(isolation|read)|set[[:space:]]+role\
        |(?<![[:alnum:]_$])(timestamp|insert_id|rand_seed[12])`?[[:space:]]*:?=
        """,
        .assignsVariable: """
        (?<!@)@[^@=;]{1,66}:=|(set|diagnostics|condition[[:space:]]+[^[:space:]]+|,)[[:space:]]*\
        @[[:alnum:]_$.`]+[[:space:]]*=\
        |(into|[*]/|(#|--[[:space:]]).*[[:cntrl:]])[[:space:]]*([[:alnum:]_$.`]*[[:space:]]*,[[:space:]]*)*@[^@]\
        |call[[:space:]][^;]*[(,][[:space:]]*@[^@]
        """,
        .takesLockOrRole: "(?<![[:alnum:]_$])(get_lock|release_(all_)?locks?|set[[:space:]]+role)(?![[:alnum:]_$])",
        .createsTemporaryTable:
            "(?<![[:alpha:]_$])(?<!drop )temporary([[:space:]]+(table|sequence)|[[:space:]]*[/#*-])",
        .readsConnectionID: "(?<![[:alpha:]_$.])connection_id`?[[:space:]]*[(/]|pseudo_thread_id",
        .usesThreadIDs: """
        (?<![[:alpha:]_$])(processlist(_id)?|trx_mysql_thread_id|metadata_lock_info|is_used_lock|kill)\
        (?![[:alnum:]_$])
        """,
        .changesAccounts: "(?<![[:alnum:]_$])(grant|revoke|replace[[:space:]]+(user|role))(?![[:alnum:]_$])",
        .defines: """
        (?<![[:alnum:]_$])((create|drop)(?![[:space:]]+temporary[[:space:]])|alter|truncate(?![[:space:]]*[(])\
        |rename|grant|revoke|analyze|repair|optimize|execute|execute_prepared_stmt|create_synonym_db)(?![[:alnum:]_$])\
        |(set|,|[*]/|[#-].*)[[:space:]]*(password[[:space:]]*(=|:=|for|[/#-])|default[[:space:]]*(role|[/#-]))
        """,
        // `ProgramOpening` examines the routines that match one of these.
        SchemaTraits(reading: .foundRows): "found_rows", SchemaTraits(reading: .rowCount): "row_?count",
        SchemaTraits(reading: .conditions): "diagnostics|warning|error(s|_count)",
    ]

    /// Returns two expressions: the definition, and those of the traits that it has.
    private static func fields(_ column: String, _ traits: SchemaTraits) -> String {
        let text: String = "CONVERT(\(column) USING utf8mb4) COLLATE utf8mb4_general_ci"
        let terms: [String] = traits.members.map {
            "IFNULL(\(text) REGEXP '\(patterns[$0] ?? "")', 1) * \($0.rawValue)"
        }
        return "\(text), \(terms.joined(separator: " + "))"
    }

    /// The first fields of a routine, a trigger or a view: the object's name, and then those of `fields`.
    private struct DefinitionRow {
        let object: ObjectName
        let text: String
        let traits: SchemaTraits

        init(_ row: inout RowReader) {
            object = ObjectName(&row)
            text = row.text()
            traits = SchemaTraits(rawValue: row.number() ?? 0)
        }
    }

    private mutating func addDefinition(_ definition: DefinitionRow) {
        mentions.append(Mentions(definition: definition.text, in: name.database))
        variableNames.formUnion(UserVariableNames(definition: definition.text))
        traits.formUnion(definition.traits)
        traits.addComparison()
    }

    /// `body_utf8` lacks the escapes of its strings. `body` has the client's character set, and any byte is valid in
    /// latin1.
    package static func routinesSQL(_ scope: SchemaScope) -> String {
        let traits: SchemaTraits = SchemaTraits(patterns.keys).subtracting(.sessionView)
        return """
            SELECT db, name, \(fields("IF(db = 'sys', '', body_utf8)", traits)), type, IF(db = 'sys', '', CONVERT(body \
            USING latin1)), sql_mode, CONVERT(WEIGHT_STRING(name) USING ucs2) FROM mysql.proc WHERE \
            \(scope.condition("db", "name")) AND (db <> 'sys' OR type = 'PROCEDURE') AND db <> 'ddbnode' AND NOT (db = \
            'sys' AND LEFT(name, 8) = 'ddbnode_')
            """
    }

    private struct RoutineRow {
        let definition: DefinitionRow
        let type: String
        let body: String
        let sqlMode: String
        let plainName: String?

        init(_ row: inout RowReader) {
            definition = DefinitionRow(&row)
            type = row.text()
            body = row.text()
            sqlMode = row.text()
            plainName = row.optionalText()
        }
    }

    /// - Parameter rows: the result of `routinesSQL`.
    package static func routines(_ rows: [[String?]]) -> [SchemaObject] {
        Dictionary(grouping: rows.decode(RoutineRow.init), by: \.definition.object).map { name, rows in
            var routine: SchemaObject = SchemaObject(name, isRoutine: true)
            for row in rows {
                routine.addDefinition(row.definition)
                routine.bodies.append((row.body, row.sqlMode))
                routine.variableNames.formUnion(UserVariableNames(definition: row.body))
                routine.plainName = row.plainName
                if row.type != "PROCEDURE" { routine.traits.insert(.function) }
                if row.type == "PACKAGE BODY", mayDeclareVariables(row.definition.text) {
                    routine.traits.formUnion([.leavesState, .leavesMoreThanVariables, .assignsVariable])
                }
            }
            routine.removeOwnCounts()
            // The server's own procedures use user variables.
            if name.database == "sys" {
                routine.variableNames = .unknown
                routine.traits =
                    ["execute_prepared_stmt", "create_synonym_db"].contains(name.name)
                    ? [.leavesState, .defines] : .leavesState
            }
            // These deallocate what they prepare. Every server has them, so every unknown text would reach the trait.
            if name.database == "mysql", ["AddGeometryColumn", "DropGeometryColumn"].contains(name.name) {
                routine.traits.subtract([.leavesMoreThanVariables, .assignsVariable])
            }
            return routine
        }
    }

    /// A package's variables belong to the session, and are declared before its routines.
    private static func mayDeclareVariables(_ body: String) -> Bool {
        body.lowercased().prefixMatch(of: #/\s*((as|is)\s+)?(function|procedure)\s/#) == nil
    }

    package static func tablesQuery(_ scope: SchemaScope) -> TableQuery { TableQuery(where: condition(scope), []) }

    /// Returns the queries for the triggers, the defaults and the views of the tables that `tablesQuery` has found.
    package static func definitionsSQL(_ scope: SchemaScope, _ tables: [TableDescription]) -> [String] {
        let inherited: SchemaTraits = [
            .readsLastValue, .leavesMoreThanVariables, .leavesHiddenState, .readsConnectionID, .usesThreadIDs,
            SchemaTraits(reading: .all),
        ]
        let triggers: String = """
            SELECT EVENT_OBJECT_SCHEMA, EVENT_OBJECT_TABLE, \(fields("ACTION_STATEMENT", inherited)), TRIGGER_NAME, \
            SQL_MODE FROM information_schema.TRIGGERS WHERE \
            \(condition(scope, "EVENT_OBJECT_SCHEMA", "EVENT_OBJECT_TABLE"))
            """
        let views: String = """
            SELECT TABLE_SCHEMA, TABLE_NAME, \(fields("VIEW_DEFINITION", inherited.union(.sessionView))) FROM \
            information_schema.VIEWS WHERE \(condition(scope))
            """
        // The server would open a view's tables to list its columns, and it logs a TRUNCATE when it first opens a
        // MEMORY table.
        let skipped: [String] = tables.filter { $0.type == "VIEW" }.map {
            Quoting.stringLiteral($0.name.database + "\0" + $0.name.name)
        }
        let isTable: String =
            "BINARY CONCAT(TABLE_SCHEMA, x'00', TABLE_NAME) NOT IN (\((skipped + ["''"]).joined(separator: ", ")))"
        let readsSession: String =
            "(COLUMN_DEFAULT LIKE '%val(`%' OR COLUMN_DEFAULT LIKE '%connection_id()%' OR COLUMN_DEFAULT LIKE '%:=%')"
        let defaults: String = TableQuery.columnsSQL(where: "\(condition(scope)) AND \(isTable) AND \(readsSession)")
        return tables.isEmpty ? [] : [triggers, defaults] + (skipped.isEmpty ? [] : [views])
    }

    private struct TriggerRow {
        let definition: DefinitionRow
        let name: String
        let sqlMode: String

        init(_ row: inout RowReader) {
            definition = DefinitionRow(&row)
            name = row.text()
            sqlMode = row.text()
        }
    }

    /// - Parameter results: the rows of each of `definitionsSQL`.
    package static func tables(_ tables: [TableDescription], _ results: [[[String?]]]) -> [SchemaObject] {
        var rest: ArraySlice<[[String?]]> = results[...]
        let triggerRows: [TriggerRow] = (rest.popFirst() ?? []).decode(TriggerRow.init)
        let defaults: [ObjectName: [TableDescription.Column]] = TableQuery.columns(in: rest.popFirst() ?? [])
        let viewRows: [DefinitionRow] = (rest.popFirst() ?? []).decode(DefinitionRow.init)
        let triggers: [ObjectName: [TriggerRow]] = Dictionary(grouping: triggerRows, by: \.definition.object)
        let views: [ObjectName: [DefinitionRow]] = Dictionary(grouping: viewRows, by: \.object)
        return tables.compactMap { table in
            var object: SchemaObject = SchemaObject(table.name, isRoutine: false)
            object.traits = ["SEQUENCE": .sequence, "VIEW": .view, "SYSTEM VERSIONED": .versioned][table.type] ?? []
            if !table.isTransactional, !table.engine.isEmpty { object.traits.insert(.nonTransactional) }
            if table.engine == "MEMORY", table.hasRows { object.traits.insert(.memory) }
            for trigger in triggers[table.name, default: []] {
                object.addDefinition(trigger.definition)
                object.bodies.append((trigger.definition.text, trigger.sqlMode))
                object.triggerNames.append(trigger.name)
                object.traits.insert(.hasTrigger)
            }
            for column in defaults[table.name, default: []] {
                object.mentions.append(Mentions(definition: column.defaultExpression, in: table.name.database))
                if column.defaultExpression.contains("lastval(") { object.traits.insert(.readsLastValue) }
                if column.defaultExpression.contains("connection_id()") { object.traits.insert(.readsConnectionID) }
                if column.defaultExpression.contains(":=") { object.traits.insert(.assignsVariable) }
                object.variableNames.formUnion(UserVariableNames(definition: column.defaultExpression))
                if column.defaultExpression.contains("nextval(") { object.drawingColumns.append(column) }
            }
            if !object.drawingColumns.isEmpty { object.traits.insert(.drawsByDefault) }
            for view in views[table.name, default: []] {
                object.addDefinition(view)
                object.bodies.append((view.text, ""))
            }
            object.removeOwnCounts()
            return object.traits.isEmpty && object.mentions.isEmpty ? nil : object
        }
    }

    private static func condition(
        _ scope: SchemaScope,
        _ database: String = "TABLE_SCHEMA",
        _ name: String = "TABLE_NAME"
    ) -> String {
        "\(scope.condition(database, name)) AND \(database) NOT IN \(SchemaScope.systemDatabasesSQL)"
    }
}
