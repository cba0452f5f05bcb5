import ClusterModel
import Glibc

/// The log file for the standard output and error of a MariaDB program. It is opened for appending, and rotation keeps
/// one old file.
final class ServerLog {
    static let rotateAtBytes = 16 << 20
    static let lastLinesMax = 15
    private static let lineBytesMax = 500
    private static let tailBytesMax = 64 << 10
    private static let readBytesMax = 1 << 20

    let descriptor: Int32
    private let path: String
    /// The offset at which this run's output begins.
    private let runStartOffset: Int

    init(path: String) throws(MariaDBServerError) {
        self.path = path
        if Self.size(path) > Self.rotateAtBytes {
            try System.call("rotate", path) { rename(path, path + ".1") }
        }
        descriptor = try System.call("open", path) { open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0o640) }
        runStartOffset = Self.size(path)
    }

    /// Begins an empty log.
    convenience init(replacing path: String) throws(MariaDBServerError) {
        try System.removeTree(path)
        try self.init(path: path)
    }

    deinit { close(descriptor) }

    var sizeBytes: Int { Self.size(path) }

    /// The last lines of this run, unredacted. They are for parsing and must not be displayed.
    func lastLinesUnredacted() -> [String] {
        lines(from: max(runStartOffset, sizeBytes - Self.lastLinesMax * Self.lineBytesMax)).suffix(Self.lastLinesMax)
    }

    /// The first lines of this run, unredacted.
    func firstLinesUnredacted() -> [String] { lines(from: runStartOffset) }

    /// The last lines of this run, with SQL statements and values redacted. `errorLines` and `initFileError` redact
    /// them too.
    func lastLines() -> [String] {
        let offset = max(runStartOffset, sizeBytes - Self.tailBytesMax)
        return ServerMessageRedactor.withoutValues(
            lines(from: offset, eachBytesMax: .max),
            isWhole: offset == runStartOffset
        ).suffix(
            Self.lastLinesMax
        )
        .map { String(decoding: $0.utf8.prefix(Self.lineBytesMax), as: UTF8.self) }
    }

    /// Whether this run has written the text.
    func contains(_ text: String) -> Bool {
        // The pieces overlap, so that no line is missed at their boundaries.
        stride(from: runStartOffset, to: sizeBytes, by: Self.readBytesMax / 2).contains {
            lines(from: $0).contains { $0.contains(text) }
        }
    }

    /// The first error lines of this run.
    func errorLines() -> [String] {
        lines(from: runStartOffset).lazy.filter { $0.contains("ERROR") }.prefix(Self.lastLinesMax).map {
            ServerMessageRedactor.withoutValues($0)
        }
    }

    /// The error that aborted the `--init-file`, if any. The line starts with `ERROR: ` and a number, without a
    /// timestamp, and appears just before the server is ready.
    func initFileError() -> String? {
        let marker = "ERROR: "
        return lines(from: max(runStartOffset, sizeBytes - Self.readBytesMax)).first {
            $0.hasPrefix(marker) && $0.dropFirst(marker.count).first?.isNumber == true
        }
        .map { ServerMessageRedactor.withoutValues($0) }
    }

    private func lines(from offset: Int, eachBytesMax: Int = lineBytesMax) -> [String] {
        let bytes = System.read(path, from: offset, bytesMax: Self.readBytesMax) ?? []
        return bytes.split(separator: 0x0A).map { String(decoding: $0.prefix(eachBytesMax), as: UTF8.self) }
    }

    private static func size(_ path: String) -> Int {
        var status = stat()
        return stat(path, &status) == 0 ? Int(status.st_size) : 0
    }
}
