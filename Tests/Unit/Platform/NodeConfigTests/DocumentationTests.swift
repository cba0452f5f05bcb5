import ClusterModel
import Testing

@testable import JSONCoding
@testable import NodeConfig

/// Compares `Docs/Configuration.md` and `node.json.example` with the table of configuration keys.
@Suite struct DocumentationTests {
    private static let root = #filePath.split(separator: "/").dropLast(5).map { "/\($0)" }.joined()

    private func text(_ name: String) throws -> String {
        String(decoding: try FileContent.read("\(Self.root)/\(name)", bytesMax: 1 << 20).bytes, as: UTF8.self)
    }

    private func row(_ key: SettingKey) -> String {
        let name = "`\(key.path)`" + (key.flag.map { ", `\($0.name)`" } ?? "")
        let fallback = key.defaultDescription.replacing("<", with: "\\<")
        // The page explains these two forms once, above the table.
        let value = key.validValuesDescription.replacing("a path of 1 to 4095 bytes", with: "a path")
            .replacing(#" such as "30m", "24h" or "7d""#, with: "")
        return "| \(name) | \(value) | \(fallback) | \(key.isReloadable ? "yes" : "no") | \(key.documentation) |"
    }

    @Test func `the table of the documentation is the list of the keys`() throws {
        let expected = SettingKey.all.map(row)
        let written = try text("Docs/Configuration.md").split(separator: "\n").map(String.init)
            .filter { $0.hasPrefix("| `") && $0.split(separator: " | ").count > 2 }
        #expect(written == expected, "the table should be:\n\(expected.joined(separator: "\n"))")
    }

    @Test func `the examples in the documentation are strict JSON with known keys`() throws {
        let blocks = try text("Docs/Configuration.md").split(separator: "```json\n").dropFirst()
        try #require(!blocks.isEmpty)
        for block in blocks {
            let (value, problems) = JSONReader.read(Array(block.prefix { $0 != "`" }.utf8))
            #expect(problems.isEmpty)
            #expect(Set(paths(of: try #require(value))).isSubset(of: SettingKey.all.map(\.path)))
        }
    }

    @Test func `the example has every key in the order of the list`() throws {
        let value = try #require(JSONReader.read(Array(try text("node.json.example").utf8)).value)
        #expect(paths(of: value) == SettingKey.all.map(\.path))
    }

    @Test func `the example is valid, silent, and all defaults but for one option`() throws {
        var settings = try SettingsSource(file: "\(Self.root)/node.json.example", flags: CommandLineFlags()).load().map(
            \.settings
        ).get()
        #expect(settings.warnings == [])
        #expect(settings.database.options == [DatabaseOption(name: "innodb_buffer_pool_size", value: "256M")])
        settings.database.options = []
        #expect(settings == NodeSettings(role: .master))
    }

    private func paths(of value: JSONValue) -> [String] {
        guard case .object(let members) = value.content else { return [] }
        return members.flatMap { member in
            if case .object(let inner) = member.value.content {
                inner.map { "\(member.name).\($0.name)" }
            } else {
                [member.name]
            }
        }
    }
}
