import AdminAPI
import BlockingClient
import ClusterModel

/// Something that cannot arrive as the source has it. It fails the cutover unless the check has named it.
struct Loss: Equatable, Sendable {
    let difference: ImportDifference
    let finding: ImportFinding

    init(_ name: String, of source: String, _ message: String, fix: String, isObstacle: Bool = false) {
        difference = ImportDifference(name, source: source, cluster: Catalog.absent)
        finding = ImportFinding(isObstacle ? .obstacle : .warning, check: "conversion", message: message, fix: fix)
    }
}

/// The intended changes to a source's definitions. The copy creates their result, and the comparison expects it.
struct Conversion: Sendable {
    /// Tables of these engines become InnoDB tables, because only those can commit rows together with the source's
    /// position.
    static let convertedEngines: [String] = ["MyISAM", "Aria", "MEMORY", "ARCHIVE", "CSV"]
    /// These options describe the files of the former engine, and mean something else to InnoDB.
    private static let storageOptions: [String] = ["row_format", "key_block_size", "transactional", "page_checksum"]

    let isFromMySQL: Bool
    /// The source's default collation for each character set.
    let defaultCollations: [String: String]

    static func isConverted(engine: String) -> Bool {
        convertedEngines.contains { $0.lowercased() == engine.lowercased() }
    }

    func apply(to definition: inout Definition) -> [Loss] {
        for name in ["character_set_client", "collation_connection"] {
            definition.session[name] = definition.session[name].map(CollationNames.present)
        }
        for name in ["collation", "database_collation"] {
            definition.attributes[name] = definition.attributes[name].map(CollationNames.present)
        }
        guard var table = definition.table else {
            definition.sql = converted(definition)
            return []
        }
        defer { definition.table = table }
        let losses: [Loss] = isFromMySQL ? Self.convertFromMySQL(&table, of: definition) : []
        for index in table.items.indices {
            // This comment marks an old format of times, which a new table does not get.
            table.items[index].replace("/ * mariadb - 5 . 3 * /")
            stateCollation(in: &table.items[index], after: "character set _", as: " COLLATE ")
        }
        stateCollation(in: &table.options, after: "charset = _", as: " COLLATE=")
        Self.convertToInnoDB(&table)
        return losses
    }

    private func converted(_ definition: Definition) -> DDLText {
        if definition.kind == .database {
            let values: [String] = ["collation", "comment"].map {
                Quoting.stringLiteral(definition.attributes[$0] ?? "")
            }
            let comment: String = values[1] == "''" ? "" : " COMMENT \(values[1])"
            return DDLText(Array("CREATE DATABASE \(definition.quotedName) COLLATE \(values[0])\(comment)".utf8))
        }
        guard isFromMySQL || definition.kind == .sequence else { return definition.sql }
        var tokens: [DDLToken] = DDLToken.split(definition.sql.bytes)
        if definition.kind == .sequence { Self.replaceEngines(in: &tokens) } else { CollationNames.rename(in: &tokens) }
        return DDLText(tokens.bytes)
    }

    /// Some servers omit a default collation, and the cluster's default may be another one.
    private func stateCollation(in tokens: inout [DDLToken], after phrase: String, as keyword: String) {
        if let found = tokens.range(of: phrase), tokens[found.lowerBound].depth == 0,
            tokens.dropFirst(found.upperBound).first?.word != "collate",
            let collation = defaultCollations[tokens[found.upperBound - 1].word], collation != "binary"
        {
            tokens.insert(contentsOf: DDLToken.split(keyword + collation), at: found.upperBound)
        }
        CollationNames.rename(in: &tokens)
    }

    // MARK: Other engines

    private static func replaceEngines(in tokens: inout [DDLToken]) {
        for index in tokens.indices.dropFirst(2)
        where tokens[index - 2].word == "engine" && isConverted(engine: tokens[index].word) {
            tokens[index].bytes = Array("InnoDB".utf8)
        }
    }

    private static func convertToInnoDB(_ table: inout TableDefinition) {
        guard let engine = table.options.value(of: "engine = _")?.word, isConverted(engine: engine) else { return }
        replaceEngines(in: &table.options)
        replaceEngines(in: &table.partitions)
        for option in storageOptions { table.options.replace(option + " = _") }
        for index in table.items.indices {
            table.items[index].replace("key_block_size = _")
            // InnoDB would make it a hidden column, which serves no lookup.
            if engine == "memory" { table.items[index].replace("using hash") }
        }
    }

    // MARK: MySQL

    /// MariaDB would skip MySQL's versioned comments. They become plain text, so that it refuses whatever is not
    /// converted here.
    private static func convertFromMySQL(_ table: inout TableDefinition, of definition: Definition) -> [Loss] {
        func uncover(_ tokens: inout [DDLToken]) {
            tokens.replace("/ * ! _")
            tokens.replace("* /")
        }
        uncover(&table.options)
        uncover(&table.partitions)
        for option in ["tablespace _", "autoextend_size = _", "compression = 'none'", "encryption = 'n'"] {
            table.options.replace(option)
        }
        var losses: [Loss] = []
        for index in table.items.indices {
            var item: [DDLToken] = table.items[index]
            uncover(&item)
            if !item[0].isName { item.replace("invisible", with: " IGNORED") }
            if let srid = item.value(of: "srid _")?.word {
                item.replace("srid _")
                let column: String = "\(definition.quotedName).\(item[0].content)"
                losses.append(
                    Loss(
                        "\(definition.plainName):srid:\(item[0].content)",
                        of: "SRID \(srid)",
                        """
                        The column \(column) loses its SRID \(srid). MariaDB computes in a plane, and writes the \
                        longitude first.
                        """,
                        fix: "Test the application's spatial queries."
                    )
                )
            }
            if item[0].isName, item[1].word == "geomcollection" { item[1].bytes = Array("geometrycollection".utf8) }
            table.items[index] = item
        }
        // A constraint that is not enforced has no effect.
        table.items.removeAll { $0.has("not enforced") }
        return losses
    }
}

extension Conversion {
    init(from source: BlockingConnection) throws(OperationFailure) {
        let sql: String = "SELECT CHARACTER_SET_NAME, DEFAULT_COLLATE_NAME FROM information_schema.CHARACTER_SETS"
        self.init(isFromMySQL: !source.isMariaDB, defaultCollations: try source.textDictionary(sql))
    }
}
