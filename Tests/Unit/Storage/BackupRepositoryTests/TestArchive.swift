import BinlogFormat
import BlockingClient
import ByteCoding
import ClusterModel
import Digests
import NodeConfig
import NodeLogging
import Synchronization

@testable import BackupRepository

/// A history in memory, with small synthetic transactions and base backups.
struct TestArchive {
    static let id = "20260101T000000Z-0000000a"
    static let goldenDirectory = #filePath.split(separator: "/").dropLast().map { "/" + $0 }.joined() + "/Golden"
    static let goldenKey = Secret(bytes: Array("the key of a test repository".utf8))

    /// The beginning of a real server's binlog.
    static let binlogStart: [UInt8] = {
        var start: [UInt8] = []
        if let history = try? History.all(
            in: Repository(
                DirectoryStore(root: goldenDirectory + "/format-1"),
                location: "",
                key: goldenKey,
                founder: nil
            )
        ).first {
            var reader = ArchiveReader(history, after: position(2))
            _ = try? reader.read { item in
                if case .format(let event) = item { start = ArchiveWriter.magic + event }
                return true
            }
        }
        return start
    }()

    let store = MemoryStore()
    let repository: Repository

    init(format: Repository.Format = .second) throws {
        store.behaviour.withLock { $0.refusesOverwrites = format == .second }
        if format == .first {
            try store.put(
                repositoryHeaderName,
                Fields.encode(["format": format.rawValue, "cluster": "ddb", "id": "id", "key": "none"])
            )
        }
        repository = try Repository(store, location: "memory", key: nil, founder: .init(name: "ddb", id: "id"))
        _ = try History(creating: Self.id, in: repository, after: .start)
    }

    static func position(_ sequence: UInt64) -> Position {
        Position(sequence == 0 ? nil : GTID(domain: 0, server: 1, sequence: sequence))
    }

    static func transaction(_ sequence: UInt64, server: UInt32 = 1, at seconds: UInt32 = 1000) -> [UInt8] {
        EpochMarker.encodeTransaction(
            GTID(domain: 0, server: server, sequence: sequence),
            timestamp: seconds,
            checksum: Digests.crc32
        ) ?? []
    }

    static func baseName(at seconds: Int) -> String {
        Moment(seconds: seconds).text.filter { $0 != "-" && $0 != ":" } + "-0000000b"
    }

    func history(_ id: String = id) throws(OperationFailure) -> History {
        guard let history = try History(repository, id: id) else { throw OperationFailure("there is no history") }
        return history
    }

    func writer() throws(OperationFailure) -> ArchiveWriter {
        try ArchiveWriter(try history(), binlogStart: Self.binlogStart)
    }

    /// Writes a segment for each transaction.
    func write(through last: UInt64) throws {
        let writer = try writer()
        for sequence in writer.history.end.sequence + 1...last {
            try writer.append(Self.transaction(sequence))
            try writer.flush(currentAt: .now)
        }
    }

    func addBase(at sequence: UInt64, time: Int, history: String = id) throws(OperationFailure) {
        let directory = "\(history)/base/\(Self.baseName(at: time))"
        let bytes = Array("the files at \(sequence)".utf8)
        let hash = StreamHash()
        bytes.withUnsafeBytes(hash.update)
        try repository.write(directory + "/00000000.zst", bytes[...])
        try repository.write(
            directory + "/manifest",
            fields: [
                "position": "\(Self.position(sequence))", "time": "\(time)", "parts": "1",
                "digest": Hex.encode(hash.digest()),
            ]
        )
    }

    func expire(before seconds: Int) throws(OperationFailure) {
        let history = try history()
        try Housekeeper().expire(history, bases: try history.bases(), before: Moment(seconds: seconds))
    }

    func sequences(after start: UInt64) throws(OperationFailure) -> [UInt64] {
        var reader = ArchiveReader(try history(), after: Self.position(start))
        var read = [UInt64]()
        _ = try reader.read { item in
            if case .end(let gtid) = item { read.append(gtid.sequence) }
            return true
        }
        return read
    }

    func count(_ part: String) -> Int { store.names.count { $0.contains(part) } }
}
