package import ClusterModel

/// The result of a relayed command as the rows of a peer response. The first row names the kind: `error`, `fields` or `table`.
package enum RelayedResult {
    package static func rows(of result: Result<AdminResult, ReplyError>) -> [[String?]] {
        switch result.map(\.presentation) {
        case .failure(let error):
            let code: ProtocolErrorCode = if case .node(let code) = error.code { code } else { .notReady }
            return [["error", code.rawValue, error.messageText]]
        case .success(.table(let table)): return [["table"] + table.columns] + table.rows
        case .success(.fields(let fields)):
            return [["fields"]]
                + fields.map { field in
                    switch field {
                    case .bareKey(let key): ["key", key, ""]
                    case .text(let key, let text): ["text", key, text]
                    case .number(let key, let number): ["number", key, "\(number)"]
                    }
                }
        }
    }

    /// Returns nil if the rows are malformed.
    package static func result(of rows: [[String?]]) -> Result<AdminResult, ReplyError>? {
        let head = rows.first?.compactMap(\.self) ?? []
        let rest = Array(rows.dropFirst())
        switch head.first {
        case "error" where head.count == 3: return .failure(ReplyError(ProtocolErrorCode(rawValue: head[1]) ?? .notReady, head[2]))
        case "table" where rest.allSatisfy { $0.count == head.count - 1 }: return .success(.table(AdminTable(Array(head.dropFirst()), rest)))
        case "fields":
            let fields = rest.map { $0.compactMap(\.self) }.filter { $0.count == 3 }.map { row -> ReplyField in
                if row[0] == "number", let number = UInt64(row[2]) { return .number(row[1], number) }
                return row[0] == "key" ? .bareKey(row[1]) : .text(row[1], row[2])
            }
            return .success(.presented(.fields(fields)))
        default: return nil
        }
    }
}
