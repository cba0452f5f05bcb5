import AdminAPI
import BlockingClient

/// The objects of one server, as facts that can be compared with those of another.
struct Catalog: Sendable {
    struct Fact: Sendable {
        let text: String
        /// The bytes that must be equal.
        let key: [UInt8]

        init(_ text: String, key: [UInt8]? = nil) {
            self.text = text
            self.key = key ?? Array(text.utf8)
        }
    }

    struct Object: Hashable, Sendable {
        let name: String
        let kind: String
    }

    static let absent: String = "none"
    private static let orderAspect: String = "column-order"
    private static let shownCharactersMax: Int = 240

    /// The facts of each object, by their aspects.
    private(set) var objects: [Object: [String: Fact]] = [:]

    /// - Parameter isFromMySQL: whether the source is MySQL, which prints the same definition in other words.
    init(_ definitions: [Definition], isFromMySQL: Bool) {
        for definition in definitions {
            objects[Object(definition)] =
                definition.table.map { Self.facts(of: $0, isFromMySQL) } ?? Self.facts(of: definition, isFromMySQL)
        }
    }

    init(_ accounts: [Account]) {
        for account in accounts where !account.isPublic || !account.grants.isEmpty {
            var facts: [String: Fact] = ["login": Fact(account.loginWithoutSecrets, key: account.loginKey)]
            for grant in account.grants { facts[grant.aspect] = Fact(grant.description) }
            objects[Object(name: account.plainName, kind: "account")] = facts
        }
    }

    /// - Parameter self: the catalog that the source makes expected.
    func differences(from cluster: Catalog) -> [ImportDifference] {
        Set(objects.keys).union(cluster.objects.keys).flatMap { differences(in: $0, from: cluster) }.sorted {
            $0.name < $1.name
        }
    }

    func differences(in object: Object, from cluster: Catalog) -> [ImportDifference] {
        guard let expected = objects[object], let found = cluster.objects[object] else {
            let sides: [String] = [self, cluster].map {
                $0.objects[object] == nil ? Self.absent : "this \(object.kind)"
            }
            return [ImportDifference("\(object.name):\(object.kind)", source: sides[0], cluster: sides[1])]
        }
        var aspects: Set<String> = Set(expected.keys).union(found.keys).filter { expected[$0]?.key != found[$0]?.key }
        if aspects.contains(where: { $0.hasPrefix("column:") && (expected[$0] == nil || found[$0] == nil) }) {
            aspects.remove(Self.orderAspect)
        }
        return aspects.map { aspect in
            let texts: [String] = [expected, found].map { $0[aspect]?.text ?? Self.absent }
            // A long text is shown from shortly before the first character that differs.
            let start: Int =
                texts.allSatisfy { $0.count <= Self.shownCharactersMax }
                ? 0 : max(0, zip(texts[0], texts[1]).prefix(while: ==).count - 60)
            let shown: [String] = texts.map { text in
                let part: String = text.dropFirst(start).prefix(Self.shownCharactersMax).split(
                    whereSeparator: \.isNewline
                ).joined(separator: " ")
                return (start > 0 ? "…" : "") + part + (text.count - start > Self.shownCharactersMax ? "…" : "")
            }
            return ImportDifference("\(object.name):\(aspect)", source: shown[0], cluster: shown[1])
        }
    }

    // MARK: Tables

    private static func facts(of table: TableDefinition, _ isFromMySQL: Bool) -> [String: Fact] {
        func fact(_ tokens: [DDLToken]) -> Fact {
            let key: [UInt8] =
                isFromMySQL
                ? MySQLSpelling.key(ofTablePart: tokens)
                : Array(CollationNames.normalized(tokens).map(\.bytes).joined(separator: [0x20]))
            return Fact(tokens.text, key: key)
        }
        var options: [DDLToken] = table.options
        // Writes change the counter, so `Counters` compares it.
        options.replace("auto_increment = _")
        var facts: [String: Fact] = ["options": fact(options)]
        if !table.partitions.isEmpty { facts["partitions"] = fact(table.partitions) }
        let collation: String = options.value(of: "collate = _")?.word ?? ""
        for var item in table.items {
            if item[0].isName {
                if isFromMySQL { MySQLSpelling.expandJSON(in: &item) }
                // Servers print this word in different places.
                if let found = item.range(of: "invisible") { item.append(item.remove(at: found.lowerBound)) }
                // Servers differ in whether they repeat the character set and the table's collation.
                for phrase in ["character set _ collate", "collate \(collation)"] {
                    guard let found = item.range(of: phrase), item[found.lowerBound].depth == 0 else { continue }
                    item.removeSubrange(phrase.hasPrefix("collate") ? found : found.dropLast())
                }
            }
            var aspect: String = aspect(of: item)
            while facts[aspect] != nil { aspect += "+" }
            facts[aspect] = fact(item)
        }
        facts[orderAspect] = Fact(table.items.filter { $0[0].isName }.map { $0[0].content }.joined(separator: ", "))
        return facts
    }

    private static func aspect(of item: [DDLToken]) -> String {
        let name: String =
            item.first { $0.depth == 0 && $0.isName }?.content ?? (item[0].word == "period" ? "SYSTEM_TIME" : "PRIMARY")
        if item[0].isName { return "column:" + name }
        return (["constraint", "period"].contains(item[0].word) ? item[0].word : "key") + ":" + name
    }

    // MARK: Other objects

    private static func facts(of definition: Definition, _ isFromMySQL: Bool) -> [String: Fact] {
        var facts: [String: Fact] = definition.attributes.merging(definition.session) { $1 }.mapValues { Fact($0) }
        // A slave adds this mode to the programs that it receives. It has no effect on a node.
        facts["sql_mode"] = definition.session["sql_mode"].map {
            Fact($0.split(separator: ",").filter { $0 != "NO_DIR_IN_CREATE" }.sorted().joined(separator: ","))
        }
        if definition.kind != .database {
            // The cutover copies the statuses of events.
            let sql: DDLText =
                definition.kind != .event
                ? definition.sql
                : definition.sql.editing {
                    $0.replacing(
                        /PRESERVE (ENABLE|DISABLE( ON (SLAVE|REPLICA))?)/,
                        with: "PRESERVE",
                        maxReplacements: 1
                    )
                }
            let tokens: [DDLToken] = DDLToken.split(sql.bytes)
            let key: [UInt8] =
                isFromMySQL
                ? MySQLSpelling.key(ofProgram: tokens, isView: definition.kind == .view)
                : CollationNames.normalized(tokens).bytes
            facts["definition"] = Fact(String(decoding: sql.bytes, as: UTF8.self), key: key)
        }
        return Dictionary(uniqueKeysWithValues: facts.map { ("\(definition.kind.word):\($0)", $1) })
    }
}

extension Catalog.Object {
    init(_ definition: Definition) { self.init(name: definition.plainName, kind: definition.kind.word) }
}
