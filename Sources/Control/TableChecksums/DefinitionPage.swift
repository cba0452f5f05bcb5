package import SchemaCatalog

/// The digests of some consecutive objects of one scope, on one node.
package struct DefinitionPage: Hashable, Codable, Sendable {
    package struct Start: Hashable, Codable, Sendable {
        package let scope: DefinitionScope
        /// Nil for the first page.
        package let after: DefinitionName?

        package init(_ scope: DefinitionScope, after: DefinitionName? = nil) {
            self.scope = scope
            self.after = after
        }
    }

    package struct Entry: Hashable, Codable, Sendable {
        package enum Trait: String, Codable, Sendable {
            /// The server prints the definition with the help of other tables, as for a view or a foreign key.
            case dependent
            /// Each server drops the object by its own clock, as it does an event that has expired.
            case expiring
            /// DDL holds the table, so it has no digest now.
            case locked
            /// The server cannot open the table, which its own check reports.
            case unreadable
        }

        package let name: DefinitionName
        package let digest: String
        package let trait: Trait?

        package init(_ name: DefinitionName, digest: String, trait: Trait? = nil) {
            self.name = name
            self.digest = digest
            self.trait = trait
        }
    }

    /// They are sorted by name.
    package var entries: [Entry] = []
    /// The last object that the page covers, or nil if it reaches the scope's end.
    package var end: DefinitionName?
    /// The server's version, without the suffix of its build.
    package var version: String = ""
    /// It is false for the accounts of an external server, which no snapshot copies.
    package var isComparable: Bool = true

    package init() {}

    /// Compares a slave's page with this one, which is the master's and has the same start.
    ///
    /// - Returns: a description of each difference, and the last object that both pages cover.
    package func differences(from slave: DefinitionPage) -> (details: [DefinitionName: String], end: DefinitionName?) {
        guard isComparable, slave.isComparable else { return ([:], nil) }
        let commonEnd: DefinitionName? = [end, slave.end].compactMap(\.self).min()
        let own: [DefinitionName: Entry] = entries(upTo: commonEnd)
        let other: [DefinitionName: Entry] = slave.entries(upTo: commonEnd)
        var details: [DefinitionName: String] = [:]
        for name in Set(own.keys).union(other.keys) { details[name] = Self.difference(own[name], other[name]) }
        return (details, commonEnd)
    }

    package func hasEntry(_ trait: Entry.Trait) -> Bool { entries.contains { $0.trait == trait } }

    private func entries(upTo last: DefinitionName?) -> [DefinitionName: Entry] {
        Dictionary(entries.filter { entry in last.map { entry.name <= $0 } ?? true }.map { ($0.name, $0) }) {
            first,
            _ in first
        }
    }

    private static func difference(_ master: Entry?, _ slave: Entry?) -> String? {
        let traits: [Entry.Trait] = [master?.trait, slave?.trait].compactMap(\.self)
        guard !traits.contains(.unreadable) else { return nil }
        guard !traits.contains(.locked) else { return "it is locked" }
        guard let master, let slave else {
            return traits.contains(.expiring)
                ? nil : master == nil ? "it is here, and not on the master" : "it is missing here"
        }
        return master.digest == slave.digest ? nil : "its definition differs"
    }
}
