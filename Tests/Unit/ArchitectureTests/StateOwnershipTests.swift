import Testing

@Suite struct StateOwnershipTests {
    @Test func `the session runtime reports events to the session's machine, and assigns none of its state`() throws {
        let assignment = #/\bscope\.(machine|state|localState)(\.\w+)* [-+]?= /#
        let files = try #require(Module.shipped.first { $0.name == "SessionRuntime" }).files
        #expect(files.count { $0.text.contains("scope.state.") } > 10)
        for file in files {
            for line in file.lines where line.contains("scope.") {
                #expect(!line.contains(assignment), "\(file.path): \(line)")
            }
        }
    }

    @Test(arguments: ["Master", "Slave", "Snapshots"])
    func `every timer of a role belongs to a RoleScope`(module: String) throws {
        let files = try #require(Module.shipped.first { $0.name == module }).files
        #expect(files.contains { $0.text.contains("scope.after(") })
        #expect(files.filter { $0.text.contains("loop.after") }.map(\.path) == [])
    }

    @Test func `only ChildProcess starts a process`() {
        let calls: Set<Substring> = ["ddb_spawn", "posix_spawn", "posix_spawnp", "fork", "vfork", "popen"]
        #expect(
            Module.shipped.flatMap(\.files).filter { !$0.identifiers.isDisjoint(with: calls) }.map(\.name) == [
                "ChildProcess"
            ]
        )
    }
}
