import ClusterModel
import ComponentHarness
import Glibc
import ReplicationLog
import Testing

struct RetainedLogTests {
    private let folder: TestDirectory

    init() throws { folder = try TestDirectory() }

    private func position(_ sequence: UInt64) -> Position {
        sequence == 0 ? .start : Position(GTID(domain: 0, server: 1, sequence: sequence))
    }

    private func file(_ start: UInt64, _ end: UInt64) -> LogFile {
        File.write([UInt8(end)], to: "\(folder.path)/\(start)-\(end)")
        return LogFile(path: "\(folder.path)/\(start)-\(end)", after: position(start), end: position(end))
    }

    private func open() -> RetainedLog { RetainedLog(directory: folder.path + "/retained", nowMs: 0) }

    @Test func `files outlive their originals and a restart`() throws {
        var log = open()
        let files = [file(0, 5), file(5, 9)]
        try log.add(files, nowMs: 0)
        for file in files { unlink(file.path) }
        let reopened = open()
        #expect(
            [0, 4, 5, 8, 9].map { reopened.file(after: position($0)).map { File.read($0.path) } } == [
                [5], [5], [9], [9], nil,
            ]
        )
    }

    @Test func `a longer file replaces one that it covers, and a gap discards what precedes it`() throws {
        var log = open()
        try log.add([file(0, 5), file(5, 7), file(5, 9)], nowMs: 0)
        #expect(open().entries.map(\.file.end.sequence) == [5, 9])
        try log.add([file(20, 30)], nowMs: 0)
        #expect(open().entries.map(\.file.end.sequence) == [30])
    }
}
