import Glibc
import SystemIO
import Testing

struct FileTreeTests {
    /// Runs the body on a tree with unusual names, and with links to the file `outside/kept` beside it.
    private func withTree(_ body: (_ tree: String, _ outsideFile: String) throws -> Void) throws {
        let directory = try FileTree.createTemporary(prefix: "ddbnode-test")
        defer { try? FileTree.remove(directory) }
        let script = #"""
            mkdir -p tree/a/b outside && touch outside/kept tree/a/b/file "tree/$(printf 'x\377\ny')" &&
            ln -s ../outside tree/directory && ln -s ../outside/kept tree/link && ln -s missing tree/dangling
            """#
        try #require(ProcessCommand("sh", ["-c", script], in: directory).run().code == 0)
        try body(directory + "/tree", directory + "/outside/kept")
    }

    @Test func `a removal takes any name, and follows no link`() throws {
        try withTree { tree, outsideFile in
            try FileTree.remove(tree)
            #expect(!FileIO.exists(tree) && FileIO.exists(outsideFile))
            try FileTree.remove(tree)
        }
    }

    @Test func `a path that cannot be examined does not count as missing`() throws {
        let directory = try FileTree.createTemporary(prefix: "ddbnode-test")
        defer { try? FileTree.remove(directory) }
        try #require(symlink("loop", directory + "/loop") == 0)
        #expect(throws: SystemError.self) { try FileTree.remove(directory + "/loop/file") }
        try FileTree.remove(directory + "/missing/file")
    }

    @Test(.enabled(if: geteuid() == 0, "only root may give files away"))
    func `a change of owner reaches every entry, and follows no link`() throws {
        try withTree { tree, outsideFile in
            try FileTree.changeOwner(of: tree, user: 4711, group: nil)
            let unchanged = ProcessCommand("find", [tree, outsideFile, "!", "-uid", "4711", "-o", "-gid", "4711"]).run()
            #expect(unchanged.text == outsideFile)
        }
    }

    @Test func `the last lines of a file are found without reading it all`() throws {
        try withTree { _, file in
            try FileIO.write(Array((1...50_000).map { "\($0)\n" }.joined().utf8), toFile: file)
            #expect(FileIO.lastLines(of: file, count: 2) == ["49999", "50000"])
            #expect(FileIO.lastLines(of: file + ".missing", count: 2) == [])
        }
    }
}
