import ClusterModel

/// Something in which the cluster is not its source.
package struct ImportDifference: Equatable, Codable, Sendable {
    /// The object and its aspect, with colons between the parts, as in `shop.orders:column:total`.
    package let name: String
    package let source: String
    package let cluster: String

    package init(_ name: String, source: String, cluster: String) {
        self.name = name
        self.source = source
        self.cluster = cluster
    }

    package init?(row: [String]) {
        guard row.count == 3 else { return nil }
        var fields: RowReader = RowReader(row)
        self.init(fields.text(), source: fields.text(), cluster: fields.text())
    }

    package var row: [String] { [name, source, cluster] }

    /// Whether one of the names is this difference's, or its beginning up to a colon.
    package func isAmong(_ names: some Sequence<String>) -> Bool {
        names.contains { (name + ":").utf8.starts(with: ($0 + ":").utf8) }
    }
}
