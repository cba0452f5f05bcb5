import ClusterModel
import Foundation
import Testing
import TextProtocol

/// Compares the tables in `Docs/TextProtocol.md` and `Docs/Commands.md` with the code.
@Suite struct DocumentationTests {
    @Test func `every error code is in the documentation, and no other`() throws {
        #expect(
            try table(headed: "| code | SQLSTATE | meaning |", in: "TextProtocol.md")
                == ProtocolErrorCode.allCases.map {
                    "| `\($0.rawValue)` | `\($0.sqlState)` | \($0.manualDescription) |"
                }
        )
    }

    @Test func `every command is in the documentation, with its help text`() throws {
        let rows = try table(headed: "| command | description | reply |", in: "Commands.md")
        #expect(rows.count == CommandHelp.all.count)
        for (row, command) in zip(rows, CommandHelp.all) {
            #expect(row.hasPrefix("| `\(command.usage.replacing("|", with: "\\|"))` | \(command.summary) | "))
        }
    }

    @Test func `every column type is in the documentation`() throws {
        let document = try document("TextProtocol.md")
        #expect(ColumnType.allCases.allSatisfy { document.contains("`\($0.rawValue)`") })
    }

    @Test func `a SQLSTATE has five characters`() {
        #expect(ProtocolErrorCode.allCases.allSatisfy { $0.sqlState.utf8.count == 5 })
    }
}

/// Returns the body rows of the table with this header.
private func table(headed header: String, in page: String) throws -> [String] {
    let lines = try document(page).split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
    let start = try #require(lines.firstIndex(of: header))
    return Array(lines[(start + 2)...].prefix { $0.hasPrefix("|") })
}

private func document(_ page: String) throws -> String {
    let root = URL(fileURLWithPath: #filePath).appending(path: "../../../../..").standardized
    return try String(contentsOf: root.appendingPathComponent("Docs/\(page)"), encoding: .utf8)
}
