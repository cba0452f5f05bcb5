import AdminAPI
import BlockingClient
import ClusterModel
import SchemaCatalog
import SeriesCheck
import SystemIO

/// The part of a check that concerns tables and programs.
struct SchemaCheck {
    /// These errors say only that a trial table cannot be temporary.
    private static let trialErrors: Set<UInt32> = [1005, 1478, 4047]
    /// A view lacks something that it reads, or a definer.
    private static let invalidViewErrors: Set<UInt32> = [1356, 1449]
    /// The server has taken a name for that of a stored function.
    private static let storedFunctionErrors: Set<UInt32> = [1046, 1305, 1630]

    let source: BlockingConnection
    let target: BlockingConnection
    let variables: [String: String]
    let findings: Findings

    /// Returns the reason why a table cannot be copied, if its engine or its versioning is one.
    static func obstacle(for table: Table) -> ImportFinding? {
        let name: String = table.quotedName
        if !table.isTransactional, !Conversion.isConverted(engine: table.engine) {
            return ImportFinding(
                .obstacle,
                check: "unsupported-engine",
                message: "The table \(name) uses the engine \(table.engine), which cannot be imported.",
                fix: "ALTER TABLE \(name) ENGINE=InnoDB;"
            )
        }
        guard table.period.first?.type == "bigint" else { return nil }
        return ImportFinding(
            .obstacle,
            check: "versioning",
            message: "The table \(name) is versioned by transaction IDs.",
            fix: "ALTER TABLE \(name) DROP SYSTEM VERSIONING;"
        )
    }

    func run(_ cluster: TargetCluster, mayRead: Bool) throws(OperationFailure) {
        let parts: Set<TableQuery.Part> =
            source.isMariaDB ? [.sizes, .columns, .indexes, .indexTypes] : [.sizes, .columns]
        let described: [TableDescription] = try source.tables(
            TableQuery(where: Table.isImported("TABLE_SCHEMA"), parts)
        )
        let tables: [Table] = Table.all(among: described)
        check(tables)
        if mayRead {
            try checkDefinitions(tables)
            try checkProgramsOfOlderSeries()
        }
        checkCollations(described)
        if source.isMariaDB {
            try checkCascades(into: tables.filter { !$0.period.isEmpty })
            try checkHashKeys(described)
        } else {
            checkMembers(described)
        }
        // The master holds the tables and their binlog, and a slave the tables and its journal.
        let neededMiB = tables.reduce(0) { $0 + $1.bytes } >> 19
        if let freeMiB = FileTree.freeBytes(in: cluster.settings.dataDirectory).map({ $0 >> 20 }), freeMiB < neededMiB {
            findings.add(
                .obstacle,
                "disk-space",
                "The import needs about \(neededMiB) MiB on each node, and the master has \(freeMiB) MiB.",
                "Enlarge the disks."
            )
        }
    }

    private func check(_ tables: [Table]) {
        let lockedMiB = tables.filter { !$0.isTransactional }.reduce(0) { $0 + $1.bytes } >> 20 + 1
        let zone = variables[variables["time_zone"] == "SYSTEM" ? "system_time_zone" : "time_zone"]
        // A table that cannot be opened has no engine. `checkDefinitions` reports it.
        for table in tables where !table.engine.isEmpty {
            let name = table.quotedName
            if let obstacle = Self.obstacle(for: table) { findings.add(obstacle) }
            if Conversion.isConverted(engine: table.engine) {
                let wait =
                    "Writes to it wait while \(lockedMiB) MiB of such tables are read, at the start and at the cutover."
                    + (["CSV", "ARCHIVE"].contains(table.engine)
                        ? " After cutover --reverse, the old server cannot follow an UPDATE of it." : "")
                findings.add(
                    .warning,
                    "engine",
                    "The table \(name) uses \(table.engine), and becomes InnoDB. \(wait)",
                    "ALTER TABLE \(name) ENGINE=InnoDB;"
                )
            }
            if !table.hasKey {
                findings.add(
                    .warning,
                    "table-without-key",
                    "The table \(name) has no primary key, so each changed row costs a scan.",
                    "ALTER TABLE \(name) ADD ddb_row_id BIGINT UNSIGNED INVISIBLE AUTO_INCREMENT PRIMARY KEY;"
                )
            }
            for column in table.zonedColumns where !["UTC", "+00:00"].contains(zone) {
                findings.add(
                    .warning,
                    "generated-column",
                    """
                    The column \(name).\(Quoting.identifier(column.name)) is computed again in UTC. If a value \
                    changes, the cutover fails.
                    """,
                    "Make it an ordinary column that triggers fill."
                )
            }
        }
    }

    private func checkCollations(_ tables: [TableDescription]) {
        var checked: Set<String> = []
        for collation in tables.flatMap({ $0.columns.map(\.collation) }) where !collation.isEmpty {
            guard checked.insert(collation).inserted else { continue }
            let mapped = CollationNames.present(collation)
            let fix =
                """
                Convert those tables with ALTER TABLE … CONVERT TO CHARACTER SET utf8mb4 COLLATE \
                utf8mb4_unicode_520_ci.
                """
            if (try? target.run("SET collation_database = \(Quoting.stringLiteral(mapped))")) == nil {
                findings.add(.obstacle, "collation", "The cluster's MariaDB lacks the collation \(collation).", fix)
            } else if mapped != collation, !source.isMariaDB {
                findings.add(
                    .warning,
                    "collation",
                    "The collation \(collation) becomes \(mapped), which can sort differently.",
                    "Test the application's queries."
                )
            }
        }
    }

    private func checkMembers(_ tables: [TableDescription]) {
        let suspects: [String] = tables.flatMap { table in
            table.columns.filter { $0.characterSet == "utf8mb4" && $0.fullType.utf8.contains(UInt8(ascii: "?")) }.map {
                "\(table.name.database).\(table.name.name).\($0.name)"
            }
        }
        for name in suspects {
            findings.add(
                .warning,
                "definition",
                "A member of \(name) has a ?, which MySQL also prints for characters such as emoji.",
                "If it stands for one, make the column a VARCHAR."
            )
        }
    }

    private func checkCascades(into versioned: [Table]) throws(OperationFailure) {
        guard !versioned.isEmpty else { return }
        let children: [QualifiedName] = try source.textRows(
            """
            SELECT CONSTRAINT_SCHEMA, TABLE_NAME FROM information_schema.REFERENTIAL_CONSTRAINTS \
            WHERE DELETE_RULE NOT IN ('RESTRICT', 'NO ACTION') OR UPDATE_RULE NOT IN ('RESTRICT', 'NO ACTION')
            """
        ).decode(QualifiedName.init(row:))
        for table in versioned where children.contains(table.qualifiedName) {
            findings.add(
                .warning,
                "cascade",
                """
                Rows that a cascade changes in the system-versioned table \(table.quotedName) get other times on each \
                server.
                """,
                "Make its foreign keys RESTRICT, and change the rows with statements or a trigger.",
                naming: "\(table.qualifiedName):history"
            )
        }
    }

    /// The ALTER TABLE with which `Counters` corrects a counter turns a short hash key into a B-tree.
    private func checkHashKeys(_ tables: [TableDescription]) throws(OperationFailure) {
        let hashed: [QualifiedName] = tables.filter { $0.indexes.contains { $0.type == "HASH" } }.map {
            QualifiedName(database: $0.name.database, table: $0.name.name)
        }
        let hasCounter: String =
            "SELECT AUTO_INCREMENT IS NOT NULL AND ENGINE <> 'MEMORY' FROM information_schema.TABLES"
        for table in hashed where try source.textValue("\(hasCounter) WHERE \(table.catalogCondition)") == "1" {
            findings.add(
                .warning,
                "hash-key",
                """
                If the cutover corrects the counter of \(table.quoted), each USING HASH key that fits a B-tree becomes \
                a plain unique key.
                """,
                "Such a key refuses the same rows, so applications need no change."
            )
        }
    }

    // MARK: Definitions

    private func checkDefinitions(_ tables: [Table]) throws(OperationFailure) {
        let conversion: Conversion = try Conversion(from: source)
        let engines: [QualifiedName: String] = Dictionary(tables.map { ($0.qualifiedName, $0.engine) }) { $1 }
        // A server accepts the tables and views that an earlier series of it has printed.
        let isForeign: Bool = !source.isMariaDB || source.versionNumber / 100 > target.versionNumber / 100
        try Definition.prepare(source)
        // Without a default database, the server would not parse a program as far as its body.
        try target.run("USE mysql")
        for var definition in try Definition.list(on: source) where definition.kind != .database {
            let isConverted: Bool = definition.kind == .table && engines[definition.qualifiedName] != "InnoDB"
            if definition.kind == .view { try checkView(definition) }
            guard isForeign || isConverted || definition.kind == .sequence else { continue }
            do throws(OperationFailure) { try definition.read(from: source) } catch {
                if error.isTransient { throw error }
                if Definition.absenceErrors.contains(error.number) { continue }
                findings.add(
                    .obstacle,
                    "damaged",
                    "The \(definition.label) cannot be opened on \(error).",
                    "Repair it, restore it or drop it."
                )
                continue
            }
            let original: DDLText = definition.sql
            findings.add(conversion.apply(to: &definition))
            if definition.kind == .sequence, definition.sql != original {
                findings.add(
                    .warning,
                    "engine",
                    "The \(definition.label) becomes InnoDB.",
                    "ALTER TABLE \(definition.quotedName) ENGINE=InnoDB;"
                )
            }
            if isConverted, definition.table?.items.contains(where: { $0.has("fulltext key") }) == true {
                warnOfFullText(in: definition)
            }
            try checkCreation(of: definition)
            if isForeign, definition.kind.isProgram { try checkCalls(in: definition) }
        }
    }

    private func checkProgramsOfOlderSeries() throws(OperationFailure) {
        guard source.isMariaDB, let former = ServerSeries(version: source.version),
            let own = ServerSeries(version: target.version), former < own
        else { return }
        let check: SeriesCheck = SeriesCheck(from: former, to: own, on: target)
        for finding in try check.findings(of: StoredProgram.all(on: source)) { findings.add(finding) }
    }

    private func checkView(_ view: Definition) throws(OperationFailure) {
        do throws(OperationFailure) {
            try source.run("PREPARE probe FROM \(Quoting.stringLiteral("SELECT * FROM " + view.quotedName))")
        } catch {
            if error.isTransient { throw error }
            guard Self.invalidViewErrors.contains(error.number) else { return }
            findings.add(
                .warning,
                "view",
                "The \(view.label) refers to something that does not exist, so it may be left out.",
                "Repair it or drop it.",
                naming: "\(view.plainName):view"
            )
        }
    }

    /// The server accepts a program that calls an unknown function, and fails only when that runs.
    private func checkCalls(in program: Definition) throws(OperationFailure) {
        func isBuiltIn(_ name: String, on server: BlockingConnection) throws(OperationFailure) -> Bool {
            do throws(OperationFailure) { try server.run("PREPARE probe FROM 'SELECT \(name)()'") } catch {
                if error.isTransient { throw error }
                return !Self.storedFunctionErrors.contains(error.number)
            }
            return true
        }
        let tokens: [DDLToken] = DDLToken.split(program.sql.bytes)
        let calls: [Int] = tokens.indices.dropFirst().dropLast().filter {
            tokens[$0 + 1].word == "(" && tokens[$0 - 1].word != "."
        }
        for name in Set(calls.map { tokens[$0].word }).sorted() where name.wholeMatch(of: /[a-z][a-z0-9_]*/) != nil {
            // MySQL reserves some words that MariaDB takes for names, and reports a syntax error for them.
            guard try !isBuiltIn(name, on: target), try isBuiltIn(name, on: source),
                try source.syntaxError(in: Array("SELECT \(name)(1)".utf8)) == nil
            else { continue }
            findings.add(
                .obstacle,
                "conversion",
                "The \(program.label) calls \(name)(), which the cluster's MariaDB lacks.",
                "Change it on the source, or drop it and create it again after the cutover."
            )
        }
    }

    private func warnOfFullText(in table: Definition) {
        let options: String =
            "\"innodb_ft_min_token_size\": \"\(variables["ft_min_word_len"] ?? "4")\""
            + (variables["ft_stopword_file"] == "" ? " and \"innodb_ft_enable_stopword\": \"OFF\"" : "")
        findings.add(
            .warning,
            "fulltext",
            """
            Full-text searches in \(table.quotedName) will find other rows, because InnoDB has its own word lengths, \
            stopwords and ranking.
            """,
            "Set \(options) in database.options on all nodes before the import, and test the application's searches."
        )
    }

    /// Lets the cluster's server judge the definition. A temporary table cannot have every feature, so only the syntax
    /// of those is checked.
    private func checkCreation(of definition: Definition) throws(OperationFailure) {
        var refusal: OperationFailure?
        do throws(OperationFailure) {
            try target.run("SET SESSION sql_mode=\(Quoting.stringLiteral(definition.session["sql_mode"] ?? ""))")
            refusal = try target.syntaxError(
                in: definition.table?.statement(named: definition.quotedName) ?? definition.sql.bytes
            )
        } catch {
            if error.isTransient { throw error }
            refusal = error
        }
        try target.run("SET SESSION sql_mode=''")
        if refusal == nil, var table = definition.table {
            table.removeForeignKeys()
            _ = table.moveSequences(of: "", to: nil)
            table.items.removeAll { $0.has("fulltext key") }
            table.partitions = []
            do throws(OperationFailure) {
                try target.run(
                    bytes: "SET STATEMENT innodb_strict_mode=1 FOR ".utf8
                        + table.statement(named: "mysql.ddbnode_check", isTemporary: true)
                )
                try target.run("DROP TEMPORARY TABLE mysql.ddbnode_check")
            } catch {
                if error.isTransient { throw error }
                if !report(error, of: definition), !source.isMariaDB, !Self.trialErrors.contains(error.number) {
                    refusal = error
                }
            }
        }
        guard let refusal else { return }
        let hasExpression: Bool =
            definition.table?.items.contains { $0.has("key _ ( (") || !$0[0].isName && $0.has("key") && $0.has(", (") }
            == true
        findings.add(
            .obstacle,
            "conversion",
            "The \(definition.label) cannot be created on \(refusal).",
            hasExpression
                ? "Replace its functional index with an index on a generated column." : "Change it on the source."
        )
    }

    /// Returns false for an error that InnoDB's own limits do not explain.
    private func report(_ error: OperationFailure, of table: Definition) -> Bool {
        let problems: [UInt32: (ImportFinding.Severity, String, String)] = [
            1075: (
                .obstacle, "has no index that begins with its AUTO_INCREMENT column",
                "Add one. New values are then unique in the table."
            ),
            1071: (.obstacle, "has a key that is too long", "Shorten the key."),
            1118: (.warning, "can have rows that are too long", "Change some of its CHAR or VARCHAR columns to TEXT."),
        ]
        guard let (severity, problem, fix) = problems[error.number] else { return false }
        findings.add(severity, "conversion", "The \(table.label) \(problem), which InnoDB refuses.", fix)
        return true
    }
}
