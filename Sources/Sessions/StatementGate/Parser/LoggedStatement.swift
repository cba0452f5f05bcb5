/// The kind of a statement that a server has run and logged, and the objects that it names.
///
/// `classify` answers what a client's text could do, including the bodies of its routines, and refuses what it does not
/// know. A logged statement has run already, so only its top level matters, and none is refused.
package struct LoggedStatement: Sendable {
    package enum Kind: Sendable {
        case begin, commit, rollback
        /// SAVEPOINT, or ROLLBACK TO.
        case savepoint
        /// DDL for anything but temporary tables and accounts.
        case definition
        case temporaryTable
        case accounts
        /// The statement changes neither data nor a schema.
        case maintenance
        /// The statement changes rows, belongs to an XA transaction, or is not known.
        case other
    }

    package struct Object: Equatable, Sendable {
        package let database: String
        /// Nil if the statement concerns the whole database.
        package let table: String?

        package init(database: String, table: String?) {
            self.database = database
            self.table = table
        }
    }

    /// Views and sequences count as tables.
    package enum ObjectType: Sendable { case database, table, trigger, routine }

    /// What DDL does, and to which objects.
    package struct Effect: Equatable, Sendable {
        /// The most specific verb comes first: `ALTER TABLE … TRUNCATE PARTITION` has `truncate` and `alter`.
        package var verbs: [String]
        package var objects: [Object]
    }

    private static let definitionVerbs: Set<String> = ["create", "alter", "drop", "rename", "truncate"]
    private static let objectTypes: Set<String> = [
        "database", "schema", "table", "index", "sequence", "view", "trigger", "procedure", "function", "package",
        "event", "server",
    ]
    private static let partitionMaintenanceVerbs: Set<String> = ["analyze", "optimize", "repair", "check"]
    private static let wordsBeforeWrittenTable: Set<String> = [
        "low_priority", "high_priority", "delayed", "quick", "ignore", "into", "from",
    ]

    private var tokens: TokenBuffer = TokenBuffer()
    /// The index of the verb, which follows any SET STATEMENT … FOR.
    private var start: Int = 0
    private let defaultDatabase: String

    /// If the lexer refuses a byte, the tokens before it count.
    package init(_ sql: [UInt8], database: String, mode: LexicalMode) {
        defaultDatabase = database
        sql.withUnsafeBytes { text in
            var lexer: Lexer = Lexer(text, mode: mode, assumedVersion: nil)
            while let token = try? lexer.next(), token.kind != .end {
                tokens.append(token, lexer)
            }
        }
        while tokens.hasWords("set", "statement", at: start),
            let end = tokens.topLevelIndices(start..<tokens.elements.count).first(where: { tokens.word($0) == "for" })
        {
            start = end + 1
        }
    }

    /// The first word, in lower case.
    package var verb: String { tokens.word(start) }

    /// The first two words, which name the kind of statement and reveal no value.
    package var summary: String {
        [verb, tokens.word(start + 1)].filter { !$0.isEmpty }.joined(separator: " ").uppercased()
    }

    /// For DDL, the verb with the type and the name of the object, and otherwise the `summary`. It reveals no value.
    package var title: String {
        guard kind == .definition else { return summary }
        let typeIndex: Int? = tokens.topLevelIndices(start..<tokens.elements.count).first {
            Self.objectTypes.contains(tokens.word($0))
        }
        let words: [String?] = [
            verb, tokens.hasWords("or", "replace", at: start + 1) ? "or replace" : nil,
            typeIndex.map { tokens.word($0) },
        ]
        let named: [Object] = objects.isEmpty ? typeIndex.map { tables(from: $0 + 1) } ?? [] : objects
        let name: String? = named.first.map {
            [$0.database, $0.table ?? ""].filter { !$0.isEmpty }.joined(separator: ".")
        }
        return (words.map { $0?.uppercased() } + [name]).compactMap(\.self).joined(separator: " ")
    }

    package var kind: Kind {
        switch verb {
        case "begin": .begin
        case "commit": .commit
        case "savepoint": .savepoint
        case "rollback": tokens.word(start + 1) == "to" ? .savepoint : .rollback
        case "analyze", "optimize", "repair", "flush": .maintenance
        // A server logs only SET PASSWORD and SET DEFAULT ROLE.
        case "grant", "revoke", "set": .accounts
        case _ where !Self.definitionVerbs.contains(verb): .other
        case _ where ["user", "role"].contains(tokens.word(objectIndex)): .accounts
        case _ where tokens.word(objectIndex) == "temporary": .temporaryTable
        default: maintainsPartition ? .maintenance : .definition
        }
    }

    /// Whether it is DDL that a server logs, with its `title`, only if all of it has succeeded, and whose reply has no
    /// count that a client needs.
    package var isLoggedOnlyIfSuccessful: Bool {
        guard kind == .definition, eventNames == nil else { return false }
        let indices: [Int] = tokens.topLevelIndices(start..<tokens.elements.count)
        guard let type = indices.map(tokens.word).first(where: Self.objectTypes.contains) else {
            return verb == "truncate"
        }
        switch (verb, type) {
        // The session may lose its default database.
        case (_, "server"), ("drop", "database"), ("drop", "schema"): return false
        case ("drop", _): return !indices.contains { tokens.isCharacter($0, ",") }
        case ("create", "table"):
            // A partition's bounds follow VALUES too.
            let words: Set<String> = Set(tokens.indices.map(tokens.word))
            return !words.contains("select") && (!words.contains("values") || words.contains("partition"))
        default: return true
        }
    }

    /// The tables or the database that DDL names after its verb. It is empty for DDL of other objects.
    package var objects: [Object] {
        let type: String = tokens.word(objectIndex)
        let isDatabase: Bool = type == "database" || type == "schema"
        let hasType: Bool = isDatabase || type == "table" || type == "tables"
        guard Self.definitionVerbs.contains(verb), hasType || verb == "truncate" else { return [] }
        let named: [Object] = tables(from: objectIndex + (hasType ? 1 : 0))
        return isDatabase ? named.map { Object(database: $0.table ?? "", table: nil) } : named
    }

    /// Unlike `objects`, this also covers indexes, sequences, and the other table that an ALTER TABLE names.
    package var effect: Effect {
        var effect: Effect = Effect(verbs: [verb], objects: objects)
        let indices: [Int] = tokens.topLevelIndices(start..<tokens.elements.count)
        let type: String = tokens.word(objectIndex)
        if tokens.hasWords("or", "replace", at: start + 1), !effect.objects.isEmpty { effect.verbs.append("drop") }
        if type == "sequence" {
            effect.objects = tables(from: objectIndex + 1)
        } else if type == "index" || tokens.word(objectIndex + 1) == "index", effect.objects.isEmpty {
            effect.objects = indices.first { tokens.word($0) == "on" }.map { tables(from: $0 + 1) } ?? []
        }
        guard verb == "alter", type == "table" else { return effect }
        for index in indices where index > objectIndex + 1 && !tokens.isCharacter(index - 1, ".") {
            let word: String = tokens.word(index)
            let next: String = tokens.word(index + 1)
            if ["truncate", "drop", "exchange"].contains(word), next == "partition" {
                effect.verbs.insert(word, at: 0)
            }
            if word == "table" { effect.objects += tables(from: index + 1).prefix(1) }
            guard word == "rename", !["column", "index", "key"].contains(next) else { continue }
            effect.verbs.append(word)
            effect.objects += tables(
                from: index + (next == "to" || next == "as" || tokens.isCharacter(index + 1, "=") ? 2 : 1)
            ).prefix(1)
        }
        return effect
    }

    /// The tables, routines, triggers or databases that have another definition after the statement. It is nil if there
    /// are none, and has no objects if they are not known.
    package var definedObjects: (type: ObjectType, objects: [Object])? {
        guard kind == .definition, verb != "truncate" else { return nil }
        let indices: [Int] = tokens.topLevelIndices(start..<tokens.elements.count)
        guard
            let type = indices.first(where: {
                Self.objectTypes.contains(tokens.word($0)) || tokens.word($0) == "tables"
            })
        else {
            return (.table, [])
        }
        let named: [Object] = tables(from: type + (tokens.hasWords("package", "body", at: type) ? 2 : 1))
        let onTable: [Object] =
            indices.first { $0 > type && tokens.word($0) == "on" }.map { tables(from: $0 + 1) } ?? []
        switch tokens.word(type) {
        case "event", "server": return nil
        case "procedure", "function", "package": return (.routine, named)
        case "table", "tables": return (.table, effect.objects)
        case "index": return (.table, onTable)
        case "trigger" where verb == "drop": return (.trigger, named)
        // A trigger is in the database of its table, and either name may be the qualified one.
        case "trigger":
            return (
                .table,
                onTable.flatMap { table in [table] + named.map { Object(database: $0.database, table: table.table) } }
            )
        case "database", "schema":
            if mentions(where: { $0 == "upgrade" }), verb == "alter" { return (.database, []) }
            return effect.verbs.contains("drop") ? (.database, objects) : nil
        default: return (.table, named)
        }
    }

    /// The names that an event has before and after the statement. It is nil unless the statement defines an event.
    package var eventNames: [Object]? {
        let indices: [Int] = tokens.topLevelIndices(start..<tokens.elements.count)
        guard kind == .definition, let type = indices.first(where: { Self.objectTypes.contains(tokens.word($0)) }),
            tokens.word(type) == "event"
        else { return nil }
        let renaming: Int? = indices.prefix { tokens.word($0) != "do" }.first {
            tokens.hasWords("rename", "to", at: $0)
        }
        return tables(from: type + 1) + (renaming.map { tables(from: $0 + 2) } ?? [])
    }

    /// Whether DDL may make a sequence out of something else. `SEQUENCE=1` is also an option of a table.
    package var mayCreateSequence: Bool {
        verb != "drop"
            && tokens.topLevelIndices(start..<tokens.elements.count).contains { tokens.word($0) == "sequence" }
    }

    /// Reads a list of tables, which IF EXISTS or IF NOT EXISTS may precede.
    private func tables(from first: Int) -> [Object] {
        var index: Int = first
        if tokens.word(index) == "if" { index += tokens.word(index + 1) == "not" ? 3 : 2 }
        var objects: [Object] = []
        // `.t` is a table of the default database.
        while let name = tokens.tableName(at: tokens.isCharacter(index, ".") ? index + 1 : index) {
            objects.append(
                Object(database: name.database.map(Self.text) ?? defaultDatabase, table: Self.text(name.table))
            )
            index = name.next + (["wait": 2, "nowait": 1][tokens.word(name.next)] ?? 0)
            guard tokens.isCharacter(index, ",") || tokens.word(index) == "to" else { break }
            index += 1
        }
        return objects
    }

    /// The table that an INSERT, REPLACE, UPDATE or DELETE changes, if its form allows only one.
    package var writtenTable: Object? {
        var index: Int = start + 1
        while Self.wordsBeforeWrittenTable.contains(tokens.word(index)) { index += 1 }
        guard let name = tokens.tableName(at: index) else { return nil }
        let next: String = tokens.word(name.next)
        let isSingle: Bool =
            switch verb {
            case "insert", "replace": true
            case "update": next == "set"
            case "delete":
                tokens.word(index - 1) == "from"
                    && (name.next == tokens.elements.count || ["where", "order", "limit"].contains(next))
            default: false
            }
        return isSingle
            ? Object(database: name.database.map(Self.text) ?? defaultDatabase, table: Self.text(name.table)) : nil
    }

    /// Whether any word, quoted name or string satisfies the condition, which receives it in lower case.
    package func mentions(where condition: (String) -> Bool) -> Bool {
        tokens.elements.contains {
            ($0.isName || $0.kind == .string) && condition(Self.text($0.content.map(lowercased)))
        }
    }

    /// The index of the word that names the type of the object, such as TABLE.
    private var objectIndex: Int {
        var index: Int = start + 1
        if tokens.hasWords("or", "replace", at: index) { index += 2 }
        while verb == "alter", ["online", "ignore"].contains(tokens.word(index)) { index += 1 }
        return index
    }

    /// Such a command stands alone, directly after the table's name.
    private var maintainsPartition: Bool {
        guard verb == "alter", tokens.word(objectIndex) == "table" else { return false }
        let name: Int = objectIndex + (tokens.hasWords("if", "exists", at: objectIndex + 1) ? 3 : 1)
        guard var index = tokens.tableName(at: tokens.isCharacter(name, ".") ? name + 1 : name)?.next else {
            return false
        }
        index += ["wait": 2, "nowait": 1][tokens.word(index)] ?? 0
        return Self.partitionMaintenanceVerbs.contains(tokens.word(index)) && tokens.word(index + 1) == "partition"
    }

    private static func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }
}
