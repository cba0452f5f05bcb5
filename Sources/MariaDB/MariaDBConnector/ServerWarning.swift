import ClusterModel

/// A row of `SHOW WARNINGS`.
package struct ServerWarning: Sendable {
    package let number: UInt32

    package static func all(in rows: [[String?]]) -> [ServerWarning] {
        rows.decode { row in
            // The first field is the level.
            row.skip()
            return row.number().map { ServerWarning(number: $0) }
        }
    }
}
