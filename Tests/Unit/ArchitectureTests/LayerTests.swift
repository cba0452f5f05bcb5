import ClusterModel
import Foundation
import LocalDatabase
import Testing

/// The layer rules are the dependency lists in `Package.swift`. The compiler also accepts indirect dependencies, so
/// they are checked here.
@Suite struct LayerTests {
    private static let system: Set<String> = ["Dispatch", "Glibc", "Synchronization"]

    @Test func `every source file belongs to a module`() {
        let known = Set(Module.shipped.flatMap(\.files).map(\.path))
        #expect(known.count > 400)
        #expect(
            swiftFiles(under: "Sources").map(\.path).filter { !known.contains($0) } == [
                "Sources/Node/BuildCommit/BuildCommit.swift"
            ]
        )
    }

    @Test func `a module imports exactly its declared dependencies`() {
        for module in Module.all where module.kind != "tests" {
            let imports = Set(module.files.flatMap(\.imports)).subtracting(module.kind == "pure" ? [] : Self.system)
            let frameworks: Set<String> =
                module.name == "JSONCoding"
                ? ["FoundationEssentials"] : module.isShipped ? [] : ["Foundation", "Testing"]
            #expect(imports.subtracting(frameworks) == module.dependencies, "\(module.name)")
        }
    }

    @Test func `a pure module depends only on pure modules`() {
        let pure = Module.all.filter { $0.kind == "pure" }
        for module in pure { #expect(module.dependencies.isSubset(of: pure.map(\.name)), "\(module.name)") }
    }

    @Test func `only TableQuery reads columns and keys from the catalog`() {
        let readers = Module.shipped.flatMap(\.files).filter { file in
            file.lines.contains { line in
                let isComment = line.utf8.drop { $0 == UInt8(ascii: " ") }.starts(with: "//".utf8)
                return !isComment && ["COLUMNS", "STATISTICS"].contains { line.contains("information_schema." + $0) }
            }
        }
        #expect(readers.map(\.name) == ["TableQuery"])
    }

    @Test func `administration SQL stays in LocalDatabase`() {
        let statement =
            /"(SET (GLOBAL|SESSION)(?!")|SELECT @@|SHOW [A-Z]{3}|(START|STOP|RESET) (SLAVE|MASTER)|CHANGE MASTER|FLUSH |PURGE |KILL )/
        // Sessions run their clients' SQL, the console is a client, and a consistency check reads tables over a
        // connection of its own.
        let exempt = [
            "Sources/MariaDB/", "Sources/Sessions/", "Sources/Protocols/", "Sources/Control/ConsistencyCheck",
            "Sources/Control/TableChecksums", "Sources/Control/Console",
        ]
        for module in Module.shipped where !exempt.contains(where: module.path.hasPrefix) {
            for file in module.files {
                let found = file.lines.filter {
                    $0.contains(".control.quer") || $0.contains("\"") && $0.contains(statement)
                }
                #expect(found.isEmpty, "\(file.path)")
            }
        }
    }

    /// `scripts/test.sh` finds the targets of a tier by their directory.
    @Test func `every test belongs to a tier, and lies where its subject does in Sources`() {
        let targets = Module.all.filter { $0.kind == "tests" }
        let known = Set(targets.flatMap(\.files).map(\.path))
        let tests = swiftFiles(under: "Tests").filter { $0.name.hasSuffix("Tests") && $0.text.contains("@Test") }
        #expect(tests.count > 200 && tests.map(\.path).filter { !known.contains($0) } == [])
        for target in targets where target.path != "Tests/Cluster" {
            #expect(target.path.wholeMatch(of: /Tests\/(Unit|Component)\/(\w+\/)?\w+Tests/) != nil, "\(target.path)")
            guard let subject = Module.shipped.first(where: { $0.name + "Tests" == target.name }) else { continue }
            #expect(target.path.hasSuffix(subject.path.dropFirst("Sources".count) + "Tests"), "\(target.path)")
        }
        for file in tests where file.path.hasPrefix("Tests/Cluster/") {
            #expect(file.text.contains(/(?m)^extension (Cluster|Long)Tier \{/), "\(file.path) declares no tier")
            #expect(file.text.contains("struct \(file.name) {"), "\(file.path) is not named after its suite")
        }
    }

    @Test func `quotes are not escaped by character, which misses a quote next to a combining mark`() {
        let banned = ["`", "'", #"\""#, #"\\"#].map { "replacing(\"\($0)\"" }
        for file in Module.shipped.flatMap(\.files) {
            #expect(!banned.contains(where: file.text.contains), "\(file.path): use Quoting")
        }
    }

    @Test func `the code has no forced unwrapping of errors or casts, no sleep and no unfinished work`() {
        let banned = ["try!", " as! ", "fatalError(", "TODO", "FIXME", "XXX", "Thread.sleep", "usleep("]
        for file in Module.all.filter({ $0.kind != "tests" && $0.name != "ComponentHarness" }).flatMap(\.files) {
            #expect(banned.filter(file.text.contains) == [], "\(file.path)")
        }
    }

    /// Swift wraps such a function in two more thunks at every `withLock`, until a call overflows the stack. A field of
    /// a struct is safe.
    @Test func `the value of a Mutex is not a bare function`() {
        let files = Module.shipped.flatMap(\.files)
        let aliases = Set(files.flatMap { $0.text.matches(of: /typealias (\w+)[^=\n]*=[^\n]*->/).map(\.1) })
        for file in files {
            for value in file.text.matches(of: /Mutex<([^\[=\n]*)>/).map(\.1) {
                let names = value.split { !$0.isLetter }
                #expect(
                    !value.contains("->") && aliases.isDisjoint(with: names),
                    "\(file.path): keep \(value) in a struct"
                )
            }
        }
    }

    @Test func `the node's role is never cast down`() {
        for file in Module.shipped.flatMap(\.files) {
            #expect(
                !file.lines.contains {
                    $0.contains("Role") && $0.contains(/\b(as\??|is) (any )?(Master|Slave|Witness|Following)Role\b/)
                },
                "\(file.path)"
            )
        }
    }
}
