import Foundation
import Testing

@Suite struct DocumentLinkTests {
    private func documents() throws -> [URL] {
        let readmes = (FileManager.default.subpaths(atPath: root.appending(path: "Tests").path) ?? []).filter {
            $0.hasSuffix("README.md")
        }
        let folders =
            (["", "Docs", "Docs/Decisions", "Docs/Internals"]
            + readmes.map { "Tests/" + $0.dropLast("README.md".count) }).map {
                root.appending(path: $0)
            }
        return try folders.flatMap {
            try FileManager.default.contentsOfDirectory(at: $0, includingPropertiesForKeys: nil)
        }.filter {
            $0.pathExtension == "md"
        }
    }

    /// The headings of a document, as links name them.
    private func anchors(_ file: URL) throws -> Set<String> {
        let lines = try String(contentsOf: file, encoding: .utf8).split(separator: "\n")
        return Set(
            lines.filter { $0.hasPrefix("#") }.map { line in
                let words = line.drop { $0 == "#" }.trimmingCharacters(in: .whitespaces).lowercased()
                return String(
                    words.filter { $0.isLetter || $0.isNumber || " -_".contains($0) }.map { $0 == " " ? "-" : $0 }
                )
            }
        )
    }

    @Test func `every link between documents leads somewhere`() throws {
        var count = 0
        for file in try documents() {
            for link in try String(contentsOf: file, encoding: .utf8).matches(of: /\]\(([^)\s]+)\)/)
            where !link.1.hasPrefix("http") {
                let parts = link.1.split(separator: "#", maxSplits: 1, omittingEmptySubsequences: false).map(
                    String.init
                )
                let target =
                    parts[0].isEmpty
                    ? file : file.deletingLastPathComponent().appending(path: parts[0]).standardizedFileURL
                guard FileManager.default.fileExists(atPath: target.path) else {
                    Issue.record("\(file.lastPathComponent): \(link.1) is not there")
                    continue
                }
                if parts.count == 2 {
                    #expect(
                        try anchors(target).contains(parts[1]),
                        "\(file.lastPathComponent): \(link.1) has no such heading"
                    )
                }
                count += 1
            }
        }
        #expect(count > 100)
    }
}
