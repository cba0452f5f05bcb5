import AdminAPI
import BlockingClient
import ClusterModel
import LocalDatabase
import SchemaCatalog

/// Creates the objects that go with restored rows, and records those that it leaves out. Keys and triggers go onto the
/// staged tables.
///
/// The body of a program is never rewritten. In a database with another name, a program that mentions the original one
/// is left out, because it could change the live data.
struct RestoredObjects {
    private typealias TableNames = (staged: String, published: String)

    /// The server lacks disk space, memory, files, time or quota. That says nothing about the object, so it is no
    /// reason to leave it out.
    private static let shortageNumbers: Set<UInt32> = [
        1, 3, 5, 20, 23, 24, 1004, 1021, 1026, 1030, 1037, 1038, 1041, 1114, 1135, 1206, 1226, 1969,
    ]

    private let original: QualifiedName, copy: QualifiedName
    private let scratch: BlockingConnection, live: BlockingConnection
    /// The objects of the original database, without their statements.
    private let listed: [Definition]
    private var foreignKeys: [(table: String, clause: [DDLToken])] = []
    private var counts: [String: Int] = [:]
    private(set) var omissions: [String] = []
    /// The routines and events that may exist in the live database. Unlike tables, they have no temporary names.
    private(set) var createdPrograms: [Definition] = []

    /// The connections must serve no other purpose.
    init(_ original: QualifiedName, as copy: QualifiedName, scratch: BlockingConnection, live: BlockingConnection)
        throws(OperationFailure)
    {
        self.original = original
        self.copy = copy
        self.scratch = scratch
        self.live = live
        let leftovers: Set<String> = try StagingArea.leftovers(in: original.database, on: scratch)
        listed = try Definition.list(on: scratch, in: original.database).filter {
            !leftovers.contains($0.owner?.table ?? "")
        }
        try Definition.prepare(scratch)
        guard isWholeDatabase else { return }
        for name in leftovers.sorted() { omit("The table \(name)", because: "it is the rest of an unfinished restore") }
    }

    var hasDatabase: Bool { !listed.isEmpty }

    /// Phrases such as `2 triggers`.
    var summary: [String] { counts.sorted(by: <).map { "\($1) \($0)\($1 == 1 ? "" : "s")" } }

    private var isWholeDatabase: Bool { original.table.isEmpty }
    private var isMoved: Bool { copy.database != original.database }

    mutating func omit(_ subject: String, because reason: String) { omissions.append("\(subject): \(reason).") }

    /// Counts the object, or records why the server has refused it and returns false.
    @discardableResult private mutating func attempt(
        _ kind: String,
        _ name: String,
        _ create: () throws(OperationFailure) -> Void
    )
        throws(OperationFailure) -> Bool
    {
        do throws(OperationFailure) { try create() } catch {
            guard !error.isTransient, !Self.shortageNumbers.contains(error.number) else { throw error }
            omit("The \(kind) \(name)", because: error.description)
            return false
        }
        counts[kind, default: 0] += 1
        return true
    }

    /// Returns the definition without its foreign keys, which are added later. A single table uses no sequence, which
    /// may be gone.
    mutating func definition(of table: Table) throws(OperationFailure) -> TableDefinition {
        var definition: TableDefinition = TableDefinition(
            DDLText(try scratch.rows("SHOW CREATE TABLE \(table.quotedName)").first, column: 1)
        )
        foreignKeys += definition.foreignKeys.map { (table.name, $0) }
        definition.removeForeignKeys()
        for column in definition.moveSequences(of: original.database, to: isWholeDatabase ? copy.database : nil) {
            omit("The default of \(table.name).\(column)", because: "it draws from a sequence that is not restored")
        }
        try definition.restoreExactValues(of: table.quotedName, on: scratch)
        if isWholeDatabase { counts["table", default: 0] += 1 }
        return definition
    }

    // MARK: One table

    /// The keys are checked against today's parent rows. An object whose name is taken gets a suffix.
    mutating func add(toTable staged: QualifiedName, foreignKeys addsKeys: Bool, triggers addsTriggers: Bool)
        throws(OperationFailure)
    {
        let database: String = Quoting.stringLiteral(copy.database)
        let constraints: [String] = try live.textColumn(
            """
            SELECT CONSTRAINT_NAME FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE CONSTRAINT_SCHEMA = \
            \(database)
            """
        )
        try live.run("SET SESSION foreign_key_checks=1, system_versioning_alter_history=KEEP")
        for (_, clause) in foreignKeys {
            guard addsKeys else {
                omit("The foreign key \(clause[1].content)", because: "--foreign-keys restores it")
                continue
            }
            var key: [DDLToken] = clause
            key[1].bytes = Array(Quoting.identifier(Self.freeName(clause[1].content, among: constraints)).utf8)
            if let (range, parent) = parent(of: clause) {
                key.replaceSubrange(range, with: DDLToken.split(" " + (parent == original ? staged : parent).quoted))
            }
            try attempt("foreign key", clause[1].content) { [live] () throws(OperationFailure) in
                try live.run(bytes: "ALTER TABLE \(staged.quoted) ADD ".utf8 + key.bytes)
            }
        }
        let taken: [String] = try live.textColumn(
            "SELECT TRIGGER_NAME FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = \(database)"
        )
        for trigger in listed where trigger.triggerTable == original.table {
            guard addsTriggers, !isMoved else {
                omit(
                    "The trigger \(trigger.name)",
                    because: isMoved ? "it would look for its tables in another database" : "--triggers restores it"
                )
                continue
            }
            try create(trigger, as: Self.freeName(trigger.name, among: taken), on: (staged.table, copy.table))
        }
    }

    private static func freeName(_ name: String, among taken: [String]) -> String {
        let names: Set<String> = Set(taken.map { $0.lowercased() })
        let candidates: [String] =
            [name] + (1...names.count + 1).map { name.prefix(50) + "_restored" + ($0 == 1 ? "" : "\($0)") }
        return candidates.first { !names.contains($0.lowercased()) } ?? name
    }

    /// The server names the parent's database only if it is another.
    private func parent(of key: [DDLToken]) -> (Range<Int>, QualifiedName)? {
        guard let start = key.firstIndex(where: { $0.depth == 0 && $0.word == "references" }).map({ $0 + 1 }),
            start + 2 < key.count
        else {
            return nil
        }
        guard key[start + 1].word == "." else {
            return (start..<start + 1, QualifiedName(database: original.database, table: key[start].content))
        }
        return (start..<start + 3, QualifiedName(database: key[start].content, table: key[start + 2].content))
    }

    // MARK: A database

    mutating func createDatabaseAndSequences(in staging: inout StagingArea) throws(OperationFailure) {
        let options: String = ["collation": "COLLATE", "comment": "COMMENT"].map {
            "\($1) \(Quoting.stringLiteral(listed[0].attributes[$0] ?? ""))"
        }
        .joined(separator: " ")
        let database: String = Quoting.identifier(copy.database)
        try live.run("CREATE DATABASE IF NOT EXISTS \(database)", "ALTER DATABASE \(database) \(options)")
        // MariaDB does not log every value that it draws.
        let marks: [ObjectName: SequenceMark] = SequenceMarks.marks(
            try scratch.textRowsIfPresent(SequenceMarks.selectSQL)
        )
        for var sequence in listed where sequence.kind == .sequence {
            try sequence.read(from: scratch)
            let state: [String] =
                try scratch.textRows("SELECT * FROM \(sequence.quotedName)").first?.compactMap {
                    Int128($0)?.description
                } ?? []
            let staged: QualifiedName = staging.add(sequence.name)
            // The name follows CREATE SEQUENCE.
            var tokens: [DDLToken] = DDLToken.split(sequence.sql.bytes)
            tokens[2].bytes = Array(staged.quoted.utf8)
            try live.run(bytes: tokens.bytes)
            try live.run("INSERT INTO \(staged.quoted) VALUES (\(state.joined(separator: ", ")))")
            if let mark = marks[ObjectName(database: original.database, name: sequence.name)] {
                try live.run(
                    SequenceMarks.advanceSQL(ObjectName(database: staged.database, name: staged.table), to: mark)
                )
            }
            try staging.addPlaceholder(forSequence: sequence.name, on: live)
            counts["sequence", default: 0] += 1
        }
    }

    /// The rows are those of one moment, so the keys among them are not checked again.
    mutating func addForeignKeys(in staging: StagingArea) throws(OperationFailure) {
        try live.run("USE \(Quoting.identifier(copy.database))", "SET SESSION system_versioning_alter_history=KEEP")
        for (table, clause) in foreignKeys {
            guard let child = staging[table] else {
                preconditionFailure("definition(of:) is called only for staged tables")
            }
            let isOutside: Bool = parent(of: clause)?.1.database != original.database
            guard !isOutside || !isMoved else {
                omit("The foreign key \(clause[1].content)", because: "it would tie the copy to another database")
                continue
            }
            var key: [DDLToken] = clause
            if !isOutside, let (range, parent) = parent(of: clause), let staged = staging[parent.table] {
                key.replaceSubrange(range, with: DDLToken.split(" " + staged.quoted))
            }
            try live.run("SET SESSION foreign_key_checks=\(isOutside ? 1 : 0)")
            try attempt("foreign key", clause[1].content) { [live] () throws(OperationFailure) in
                try live.run(bytes: "ALTER TABLE \(child.quoted) ADD ".utf8 + key.bytes)
            }
        }
    }

    /// A trigger may call a routine, so all of them exist before the tables are published.
    mutating func addTriggersRoutinesAndEvents(in staging: StagingArea) throws(OperationFailure) {
        for trigger in listed where trigger.kind == .trigger {
            guard let table = trigger.triggerTable, let staged = staging[table] else {
                omit("The trigger \(trigger.name)", because: "its table is left out")
                continue
            }
            try create(trigger, as: trigger.name, on: (staged.table, table))
        }
        for program in listed where program.kind.isProgram && program.owner == nil {
            var created: Definition = program
            created.database = copy.database
            // The statement may take effect although its connection fails.
            createdPrograms.append(created)
            if try !create(program, as: program.name, on: nil) { createdPrograms.removeLast() }
        }
    }

    /// The server creates a view only if its tables exist under their final names.
    mutating func addViews() throws(OperationFailure) {
        // A view needs the views that it reads, so the failed ones are repeated while any other succeeds.
        var views: [Definition] = listed.filter { $0.kind == .view }
        while !views.isEmpty {
            let omitted: Int = omissions.count
            var failed: [Definition] = []
            for view in views where try !create(view, as: view.name, on: nil) { failed.append(view) }
            guard failed.count < views.count else { return }
            omissions.removeSubrange(omitted...)
            views = failed
        }
    }

    // MARK: Programs

    /// Returns false if the program is left out.
    @discardableResult private mutating func create(_ found: Definition, as name: String, on table: TableNames?)
        throws(OperationFailure) -> Bool
    {
        var program: Definition = found
        // The server then prints a view without the name of its database, unless it reads another too.
        try scratch.run("USE \(Quoting.identifier(original.database))")
        let scratch: BlockingConnection = scratch
        let live: BlockingConnection = live
        let original: QualifiedName = original
        let copy: QualifiedName = copy
        let isChecked: Bool = isMoved && isWholeDatabase
        let isCreated: Bool = try attempt(found.kind.rawValue.lowercased(), found.name) { () throws(OperationFailure) in
            try program.read(from: scratch)
            if let table { try Self.replaceHead(of: &program, name: name, table: table) }
            if program.kind == .event { try Self.disable(&program) }
            guard !isChecked || !Self.mentions(program.sql.bytes, database: original.database) else {
                throw OperationFailure("it names the database \(original.database), and so would use the live data")
            }
            program.database = copy.database
            program.name = name
            try program.create(on: live)
        }
        if found.kind == .event {
            omit(
                "The status of the event \(found.name)",
                because: "it is disabled, so that it cannot repeat an accident"
            )
        }
        return isCreated
    }

    /// A string can have dynamic SQL, so any text counts in which a dot or a comment follows the name.
    private static func mentions(_ sql: [UInt8], database: String) -> Bool {
        let text: String = String(decoding: sql, as: UTF8.self).lowercased().filter {
            !$0.isWhitespace && !"`\"".contains($0)
        }
        let name: String = database.lowercased().filter { !$0.isWhitespace && !"`\"".contains($0) }
        return [".", "/*", "*/", "--", "#"].contains { text.contains(name + $0) }
            || !database.allSatisfy(\.isASCII) && String(validating: sql, as: UTF8.self) == nil
    }

    /// The text has the names as the client wrote them, with or without their database.
    private static func replaceHead(of trigger: inout Definition, name: String, table: TableNames)
        throws(OperationFailure)
    {
        let tokens: [DDLToken] = DDLToken.split(written: trigger.sql.bytes)
        let isUTF8: Bool = trigger.session["character_set_client"]?.hasPrefix("utf8") == true
        guard let start = tokens.firstIndex(where: { $0.word == "trigger" }),
            let row = tokens.range(of: "for each row"), start < row.lowerBound,
            let timing = tokens[start..<row.lowerBound].firstIndex(where: { $0.word == "before" || $0.word == "after" }
            ),
            let on = tokens[timing..<row.lowerBound].firstIndex(where: { $0.word == "on" }),
            isUTF8 || (name + table.published).allSatisfy(\.isASCII)
        else { throw OperationFailure("its names cannot be replaced") }
        let head: [UInt8] =
            tokens[...start].bytes + " \(Quoting.identifier(name)) ".utf8 + tokens[timing...on].bytes
            + " \(Quoting.identifier(table.staged)) ".utf8
        trigger.sql = DDLText(head + trigger.sql.bytes.dropFirst(tokens[..<row.lowerBound].bytes.count))
    }

    private static func disable(_ event: inout Definition) throws(OperationFailure) {
        let tokens: [DDLToken] = DDLToken.split(event.sql.bytes)
        guard let status = tokens.firstIndex(where: { $0.word == "preserve" }).map({ $0 + 1 }), status < tokens.count
        else {
            throw OperationFailure("its status cannot be replaced")
        }
        // A replay marks an event as a slave does.
        let end: Int = status + (tokens.range(of: "disable on slave")?.lowerBound == status ? 3 : 1)
        event.sql = DDLText(
            tokens[..<status].bytes + " DISABLE".utf8 + event.sql.bytes.dropFirst(tokens[..<end].bytes.count)
        )
    }
}
