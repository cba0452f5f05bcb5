package import ClusterModel
package import TableChecksums

/// The result of a verification.
package struct VerifyOutcome {
    package enum State: String {
        case same
        case differs
        case skipped
        case unverified
    }

    /// The result for one table on one node.
    package struct Line {
        /// The table, or nil if the line covers all of the node's tables that have no line of their own.
        package let name: TableName?
        package let node: NodeID
        /// The number of the master's rows that were compared, or nil if rows were not compared.
        package let rows: Int?
        package let state: State
        package let detail: String?
    }

    package static let columnNames = ["database", "table", "node", "rows", "state", "detail"]

    package var lines: [Line] = []
    /// The log position of the last snapshot in which tables were compared.
    package var position = Position.start
    /// The error that prevented any comparison, or nil if there was none.
    package var error: ReplyError?

    package func lineCount(_ state: State) -> Int { lines.count { $0.state == state } }

    package var isClean: Bool { error == nil && lineCount(.differs) + lineCount(.unverified) == 0 }

    package var tableRows: [[String?]] {
        lines.sorted { a, b in
            (a.name?.description ?? "\u{10FFFF}", a.node) < (b.name?.description ?? "\u{10FFFF}", b.node)
        }.map { line in
            [
                line.name?.database, line.name.flatMap { DefinitionName(entry: $0)?.description ?? $0.table },
                "\(line.node)", line.rows.map { "\($0)" }, line.state.rawValue, line.detail,
            ]
        }
    }

    /// Returns the known differences updated with this result. Entries for nodes and tables that were not compared are
    /// unchanged.
    ///
    /// - Parameter isInScope: whether the verification was to compare the table, if it exists.
    package func addingDifferences(to before: KnownDifferences, master: NodeID, isInScope: (TableName) -> Bool)
        -> KnownDifferences
    {
        var known = before
        let unverified = lines.filter { $0.state == .unverified }
        known.replaceEntries(
            { old in
                // A line for the master means that the run broke off. An entry for the master is settled only by all of
                // its slaves.
                isInScope(old.name)
                    && !unverified.contains {
                        ($0.node == old.node || $0.node == master || old.node == master)
                            && ($0.name == nil || $0.name == old.name)
                    }
            },
            found: Set(
                lines.filter { $0.state == .differs }.compactMap { line in
                    line.name.map { KnownDifferences.Difference(line.node, $0) }
                }
            )
        )
        return known
    }

    /// A one-line summary for the log and `.status`.
    package var summary: String {
        if let error { return "not done: \(error.messageText)" }
        let nodes = Set(lines.map(\.node)).count
        let counts = [State.same, .differs, .skipped, .unverified].filter { lineCount($0) > 0 }.map {
            "\(lineCount($0)) \($0.rawValue)"
        }
        return "done at \(position): \(counts.joined(separator: ", ")) on \(nodes) node\(nodes == 1 ? "" : "s")"
    }
}
