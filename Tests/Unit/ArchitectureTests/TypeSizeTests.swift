import Testing

/// These checks see a type together with all of its extensions, so that slicing a class into files hides nothing.
@Suite struct TypeSizeTests {
    /// Whitespace does not count, so packing lines gains nothing.
    private static let classCharactersMax = 25_000
    /// The largest group of types that refer to each other, where it has more than three. Lower a number when its group
    /// shrinks.
    private static let cycles = [
        "Master": 7, "ConsistencyCheck": 5, "LocalDatabase": 5, "Slave": 4, "ReplicationLog": 4,
    ]

    @Test func `a class has at most 25,000 characters, with its extensions`() {
        let declarations = Module.shipped.flatMap(\.files).flatMap(\.declarations)
        let sizes = Dictionary(grouping: declarations, by: \.name).filter {
            $0.value.contains { ["class", "actor"].contains($0.keyword) }
        }
        #expect(sizes.count > 100)
        for (name, parts) in sizes {
            let size = parts.flatMap(\.lines).map { $0.utf8.count { $0 != UInt8(ascii: " ") } }.reduce(0, +)
            #expect(
                size <= Self.classCharactersMax,
                "\(name) has \(size) characters: give part of its state to another type"
            )
        }
    }

    /// `swift format` wraps only code.
    @Test func `a comment has at most 120 columns`() {
        for file in Module.all.flatMap(\.files) {
            for line in file.lines where line.utf8.count > 120 && line.drop(while: \.isWhitespace).hasPrefix("//") {
                #expect(line.count <= 120, "\(file.path)")
            }
        }
    }

    @Test func `a file that only extends types is named Type+Topic`() {
        for file in Module.shipped.flatMap(\.files) {
            let declarations = file.declarations.filter { !($0.lines.first?.contains("private ") ?? false) }
            let hasFunction = file.lines.contains { $0.hasPrefix("func ") || $0.hasPrefix("package func ") }
            guard !declarations.isEmpty, !hasFunction, declarations.allSatisfy({ $0.keyword == "extension" }) else {
                continue
            }
            #expect(
                declarations.contains { file.name.hasPrefix($0.name.hasPrefix("[") ? "Array+" : "\($0.name)+") },
                "\(file.path)"
            )
        }
    }

    @Test func `groups of types that refer to each other stay small`() {
        for module in Module.shipped {
            let cycle = largestCycle(in: module)
            #expect(
                cycle.count <= Self.cycles[module.name] ?? 3,
                "\(module.name): \(cycle.count) types: \(cycle.sorted())"
            )
        }
    }

    /// A reference in an extension counts as one of the extended type.
    private func largestCycle(in module: Module) -> Set<String> {
        let declarations = module.files.flatMap(\.declarations)
        let types = Set(declarations.filter { $0.keyword != "extension" }.map(\.name))
        var uses: [String: Set<String>] = [:]
        for declaration in declarations where types.contains(declaration.name) {
            let identifiers = SourceFile(path: "", text: declaration.lines.joined(separator: "\n")).identifiers
            uses[declaration.name, default: []].formUnion(types.intersection(identifiers.map(String.init)))
        }
        let reachable = uses.mapValues { direct in
            var found = Set<String>()
            var next = Array(direct)
            while let type = next.popLast() { if found.insert(type).inserted { next += uses[type] ?? [] } }
            return found
        }
        return reachable.map { type, reached in reached.filter { reachable[$0]?.contains(type) == true } }.max {
            $0.count < $1.count
        } ?? []
    }
}
