import ByteCoding

/// The parts of the server's metadata that a statement reads, among those that can differ between a slave and its
/// master.
@usableFromInline package struct MetadataTopics: OptionSet, Sendable {
    @usableFromInline package let rawValue: UInt8

    @inlinable package init(rawValue: UInt8) { self.rawValue = rawValue }

    /// A slave shows every scheduled event as disabled.
    package static let events: MetadataTopics = MetadataTopics(rawValue: 1 << 0)
    /// A slave may add an index while it applies a bulk change.
    package static let indexes: MetadataTopics = MetadataTopics(rawValue: 1 << 1)
    /// The variables that give a position in the binlog.
    package static let binlogPosition: MetadataTopics = MetadataTopics(rawValue: 1 << 2)

    private static let indexWords: Set<String> = [
        "desc", "describe", "explain", "columns", "fields", "index", "indexes", "keys", "statistics", "table",
        "innodb_sys_indexes",
    ]

    package init(of sql: [UInt8], _ kind: Classification, mode: LexicalMode) {
        self = []
        guard kind.readsMetadata, let tokens = TokenBuffer(sql, mode: mode) else { return }
        let words = tokens.indices.map(tokens.name)
        let namesEventsTable = words.indices.contains {
            words[$0] == "information_schema" && words.dropFirst($0 + 2).first == "events"
        }
        if namesEventsTable || words.starts(with: ["show", "events"])
            || words.starts(with: ["show", "create", "event"])
        {
            insert(.events)
        }
        if !Self.indexWords.isDisjoint(with: words) { insert(.indexes) }
        // The name may be part of a LIKE pattern.
        let text = sql.map(lowercased).filter { $0 != UInt8(ascii: "\\") }
        if ["binlog_snapshot", "gtid_binlog"].contains(where: { text.contains(text: $0) }) {
            insert(.binlogPosition)
        }
    }
}
