import Foundation

let root = URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
    .deletingLastPathComponent()

struct SourceFile {
    /// The path relative to the repository.
    let path: String
    let text: String
    let lines: [Substring]

    /// The text is split by bytes, because splitting by characters takes minutes in a debug build.
    init(path: String, text: String) {
        self.path = path
        self.text = text
        lines = text.utf8.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false).map(Substring.init)
    }

    var name: String { String(path.split(separator: "/").last?.dropLast(".swift".count) ?? "") }

    var imports: [String] {
        let pattern = /(?:@\w+ |package |public )*import (\w+)/
        return lines.compactMap { line in
            line.contains("import ") ? line.wholeMatch(of: pattern).map { String($0.1) } : nil
        }
    }

    /// A top-level type or extension. `swift format` puts its first and its last line at the left margin.
    struct Declaration {
        let keyword: Substring
        let name: String
        let lines: ArraySlice<Substring>
    }

    var declarations: [Declaration] {
        // A literal is compiled wherever it is evaluated, so it stays outside the loop.
        let pattern =
            /(?:@\w+ |package |fileprivate |private |final |indirect )*(class|struct|enum|protocol|actor|extension) (\[?\w+)/
        return lines.indices.compactMap { first in
            guard let initial = lines[first].first, initial.isLetter || initial == "@",
                let match = lines[first].prefixMatch(of: pattern)
            else { return nil }
            let last = lines[first].hasSuffix("}") ? first : lines[first...].firstIndex(of: "}") ?? first
            return Declaration(keyword: match.1, name: String(match.2), lines: lines[first...last])
        }
    }

    /// The identifiers in the code, without those in comments and in string literals.
    var identifiers: Set<Substring> {
        let quote = UInt8(ascii: "\"")
        let blank = UInt8(ascii: " ")
        var found: Set<Substring> = []
        var isInLiteral = false
        for line in lines where !line.utf8.drop(while: { $0 == blank }).starts(with: "//".utf8) {
            let hasDelimiter = line.utf8.contains(quote) && line.contains("\"\"\"")
            if hasDelimiter { isInLiteral.toggle() }
            if isInLiteral, !hasDelimiter { continue }
            for (index, part) in line.utf8.split(separator: quote, omittingEmptySubsequences: false).enumerated()
            where index.isMultiple(of: 2) {
                found.formUnion(part.split { isalnum(Int32($0)) == 0 && $0 != UInt8(ascii: "_") }.map(Substring.init))
            }
        }
        return found
    }
}

/// A Swift target as `Package.swift` declares it.
struct Module {
    /// `pure`, `module`, `program` or `tests`.
    let kind: String
    let path: String
    let dependencies: Set<String>
    let files: [SourceFile]

    var name: String { String(path.split(separator: "/").last ?? "") }
    var isShipped: Bool { path.hasPrefix("Sources/") }

    static let all: [Module] = {
        let manifest = (try? String(contentsOf: root.appending(path: "Package.swift"), encoding: .utf8)) ?? ""
        return manifest.matches(of: /(pure|module|program|tests)\(\s*"([^"]+)",\s*\[([^\]]*)\]/).map { match in
            let names = match.3.matches(of: /"(\w+)"/).map { String($0.1) }
            return Module(
                kind: String(match.1),
                path: String(match.2),
                dependencies: Set(names),
                files: swiftFiles(under: String(match.2))
            )
        }
    }()

    static let shipped = all.filter(\.isShipped)
}

func swiftFiles(under directory: String) -> [SourceFile] {
    let paths = FileManager.default.subpaths(atPath: root.appending(path: directory).path) ?? []
    return paths.filter { $0.hasSuffix(".swift") }.sorted().map { path in
        SourceFile(
            path: "\(directory)/\(path)",
            text: (try? String(contentsOf: root.appending(path: "\(directory)/\(path)"), encoding: .utf8)) ?? ""
        )
    }
}
