import Dispatch
import Glibc
import Synchronization
package import SystemIO

/// What is on record: what operators did, who could not log in, what became of this node and its cluster. A line of JSON each in a file of its own, whatever the
/// log's level; the last ones in memory, too.
package final class AuditLog: Sendable {
    /// This process's.
    package static let node = AuditLog()
    /// Its slow statements are kept in the same way.
    package static let slow = AuditLog(name: "slow log")

    package struct Event: Sendable, Equatable {
        package let time: String
        package let what: String
        /// A JSON object of texts.
        package let details: String
        package fileprivate(set) var isAnybodys = false
    }

    package static let failedLogin = "a login failed"
    /// So many are kept in memory.
    static let lastMax = 100
    /// Lines that wait for a disk that hangs; what comes beyond is counted.
    private static let waitingMax = 1000
    private static let retryMs = 1000
    private static let valueBytesMax = 1024
    /// Of the end of a file that was there before.
    private static let readBytesMax = 64 << 10

    private struct State {
        var last: [Event] = []
        var waiting = 0
        var dropped = 0
        /// Nil: there is no file.
        var bytesMax: Int?
        var trouble: String?
        var listener: (@Sendable (Event) -> Void)?
    }

    /// The file, which its queue alone uses.
    private final class File: @unchecked Sendable {
        var path = ""
        var descriptor: Int32 = -1
        var bytes = 0
        /// It may end within a line.
        var isBroken = false
        var willRetry = false
    }

    private let name: String
    private let state = Mutex(State())
    private let file = File()
    private let overflow = File()
    private let queue = DispatchQueue(label: "ddbnode.audit")

    package init(name: String = "audit log") { self.name = name }

    /// `listener` hears of what is added from now on, on the thread that adds it; not of what anybody can cause.
    package func listen(_ listener: @escaping @Sendable (Event) -> Void) { state.withLock { $0.listener = listener } }

    /// Writes to the file from now on, behind what it holds. Of what is there half of `bytesMax` is kept when that is reached, in a second file.
    package func begin(_ path: String, bytesMax: Int) throws(SystemError) {
        let earlier = try Self.end(of: path)
        (file.path, overflow.path) = (path, path + ".overflow")
        try open(file)
        state.withLock { state in
            state.last = Array((earlier.suffix(Self.lastMax) + state.last).suffix(Self.lastMax))
            state.bytesMax = bytesMax
        }
    }

    package func limit(bytesMax: Int) { state.withLock { if $0.bytesMax != nil { $0.bytesMax = bytesMax } } }

    /// The last hundred, in their order.
    package var last: [Event] { state.withLock(\.last) }

    /// Why lines are missing; nil: all are written.
    package var trouble: String? { state.withLock(\.trouble) }

    /// Never waits. No secret may stand in `fields`.
    /// - Parameter isAnybodys: it takes no operator to cause this line, so there may be any number of them. They get half of each room, and push no other
    ///   lines out; what the file has no room for goes to one beside it.
    package func add(_ what: String, _ fields: [(String, String)], isAnybodys: Bool = false, at time: String = WallClock.text()) {
        let fields = fields.map { ($0, String(decoding: $1.utf8.prefix(Self.valueBytesMax), as: UTF8.self)) }
        let event = Event(time: time, what: what, details: LineLogHandler.json(fields), isAnybodys: isAnybodys)
        let mayWait = state.withLock { state in
            if state.last.count == Self.lastMax {
                let anybodys = state.last.indices.filter { state.last[$0].isAnybodys }
                state.last.remove(at: anybodys.count < Self.lastMax / 2 ? 0 : anybodys[0])
            }
            state.last.append(event)
            guard state.bytesMax != nil else { return false }
            guard state.waiting < Self.waitingMax / (isAnybodys ? 2 : 1) else {
                state.dropped += 1
                return false
            }
            state.waiting += 1
            return true
        }
        if !isAnybodys { state.withLock(\.listener)?(event) }
        guard mayWait else { return }
        queue.async { self.write([("time", time), ("event", what)] + fields, isAnybodys: isAnybodys) }
    }

    /// Waits until everything so far is written, at most so long.
    package func flush(milliseconds: Int = LogWriter.lastLinesMs) {
        let done = DispatchSemaphore(value: 0)
        queue.async { done.signal() }
        _ = done.wait(timeout: .now() + .milliseconds(milliseconds))
    }

    // MARK: The file

    /// - Parameter fields: nil: only how many lines are missing.
    private func write(_ fields: [(String, String)]?, isAnybodys: Bool) {
        let (dropped, bytesMax) = state.withLock { state in
            if fields != nil { state.waiting -= 1 }
            defer { state.dropped = 0 }
            return (state.dropped, state.bytesMax ?? 0)
        }
        var lines = fields.map { LineLogHandler.json($0) + "\n" } ?? ""
        if dropped > 0 { lines += LineLogHandler.json([("time", WallClock.text()), ("event", "lines are missing"), ("count", "\(dropped)")]) + "\n" }
        let file = isAnybodys && file.bytes > bytesMax / 4 && !isMoved(file) ? overflow : file
        let bytes = Array(((file.isBroken ? "\n" : "") + lines).utf8)
        do throws(SystemError) {
            if file.bytes + bytes.count > bytesMax / 2 {
                guard rename(file.path, file.path + ".old") == 0 || errno == ENOENT else { throw SystemError("rename") }
                try open(file)
            } else if isMoved(file) {
                try open(file)
            }
            try FileIO.write(bytes, to: file.descriptor)
            file.bytes += bytes.count
            file.isBroken = false
            state.withLock { $0.trouble = nil }
        } catch {
            let words = "The \(name) can't be written (\(file.path): \(error.reason))."
            state.withLock { state in
                state.trouble = words
                state.dropped += dropped + (fields == nil ? 0 : 1)
            }
            file.isBroken = true
            retryLater(isAnybodys: isAnybodys)
        }
    }

    /// So that `trouble` is over when its cause is, though nothing more is added.
    private func retryLater(isAnybodys: Bool) {
        guard !file.willRetry else { return }
        file.willRetry = true
        queue.asyncAfter(deadline: .now() + .milliseconds(Self.retryMs)) { [weak self] in
            self?.file.willRetry = false
            if self?.trouble != nil { self?.write(nil, isAnybodys: isAnybodys) }
        }
    }

    /// Somebody else keeps the files short.
    private func isMoved(_ file: File) -> Bool {
        var (own, there) = (stat(), stat())
        return fstat(file.descriptor, &own) != 0 || stat(file.path, &there) != 0 || own.st_ino != there.st_ino
    }

    private func open(_ file: File) throws(SystemError) {
        let new = Glibc.open(file.path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0o600)
        guard new >= 0 else { throw SystemError("open") }
        if file.descriptor >= 0 { close(file.descriptor) }
        var status = stat()
        fstat(new, &status)
        (file.descriptor, file.bytes) = (new, Int(status.st_size))
    }

    // MARK: What was there

    private static func end(of path: String) throws(SystemError) -> [Event] {
        let descriptor = Glibc.open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else {
            if errno == ENOENT { return [] }
            throw SystemError("open")
        }
        defer { close(descriptor) }
        let size = lseek(descriptor, 0, SEEK_END)
        let bytes = try FileIO.read(descriptor, from: max(0, Int(size) - readBytesMax), count: readBytesMax)
        return bytes.split(separator: 0x0a).compactMap { Event(line: String(decoding: $0, as: UTF8.self)) }
    }
}

extension AuditLog.Event {
    /// Of a line that this program wrote: the time first, then what happened, in words without quotes.
    fileprivate init?(line: String) {
        let parts = line.split(separator: "\"", maxSplits: 8, omittingEmptySubsequences: false)
        guard parts.count > 8, parts[1] == "time", parts[5] == "event", line.hasSuffix("}") else { return nil }
        let rest = parts[8].drop { $0 == "," }
        self.init(time: String(parts[3]), what: String(parts[7]), details: "{" + rest)
    }
}
