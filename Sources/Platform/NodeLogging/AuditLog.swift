import Dispatch
import Glibc
import Synchronization
package import SystemIO

/// The audit log: operator commands, failed logins, and changes to this node and its cluster. Each event is written as a JSON line to a
/// dedicated file, regardless of the log level. The most recent events are also kept in memory.
package final class AuditLog: Sendable {
    package static let node = AuditLog()
    /// Slow statements are logged by the same mechanism as audit events, to a separate file.
    package static let slow = AuditLog(name: "slow log")

    package struct Event: Sendable, Equatable {
        package let time: String
        package let what: String
        /// A JSON object with string values.
        package let details: String
        package fileprivate(set) var isUnprivileged = false
    }

    package static let failedLogin = "a login failed"
    /// The maximum number of events kept in memory.
    static let lastMax = 100
    /// The maximum number of lines queued for a stalled disk. Further lines are dropped and counted.
    private static let waitingMax = 1000
    private static let retryMs = 1000
    private static let valueBytesMax = 1024
    /// The number of bytes read from the end of an existing file to restore recent events.
    private static let readBytesMax = 64 << 10

    private struct State {
        var last: [Event] = []
        var waiting = 0
        var dropped = 0
        /// The size limit, or nil if no file is open.
        var bytesMax: Int?
        var trouble: String?
        var listener: (@Sendable (Event) -> Void)?
    }

    /// The state of a log file. Accessed only on `queue`.
    private final class File: @unchecked Sendable {
        var path = ""
        var descriptor: Int32 = -1
        var bytes = 0
        /// Whether a failed write may have left a partial line.
        var hasPartialLine = false
        var willRetry = false
    }

    private let name: String
    private let state = Mutex(State())
    private let file = File()
    private let overflow = File()
    private let queue = DispatchQueue(label: "ddbnode.audit")

    package init(name: String = "audit log") { self.name = name }

    /// Calls `listener` for each later event, on the thread that adds the event. Unprivileged events (see `addEvent`) are excluded.
    package func listen(_ listener: @escaping @Sendable (Event) -> Void) { state.withLock { $0.listener = listener } }

    /// Starts appending to the file at `path`. At half of `bytesMax`, the file is rotated to `.old`, replacing the previous one.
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

    /// The last `recentEventsMax` events, oldest first.
    package var last: [Event] { state.withLock(\.last) }

    /// A description of the current write failure, or nil if writes succeed.
    package var trouble: String? { state.withLock(\.trouble) }

    /// Adds an event without blocking. `fields` must not contain secrets.
    /// - Parameter isUnprivileged: Whether any client can trigger the event, at any rate. So that a flood cannot displace other events,
    ///   unprivileged events are limited to half of the recent events, of the write queue and of the file. The excess for the file goes to
    ///   the `.overflow` file.
    package func add(_ what: String, _ fields: [(String, String)], isUnprivileged: Bool = false, at time: String = WallClock.text()) {
        let fields = fields.map { ($0, String(decoding: $1.utf8.prefix(Self.valueBytesMax), as: UTF8.self)) }
        let event = Event(time: time, what: what, details: LineLogHandler.json(fields), isUnprivileged: isUnprivileged)
        let mayWait = state.withLock { state in
            if state.last.count == Self.lastMax {
                let untrusted = state.last.indices.filter { state.last[$0].isUnprivileged }
                state.last.remove(at: untrusted.count < Self.lastMax / 2 ? 0 : untrusted[0])
            }
            state.last.append(event)
            guard state.bytesMax != nil else { return false }
            guard state.waiting < Self.waitingMax / (isUnprivileged ? 2 : 1) else {
                state.dropped += 1
                return false
            }
            state.waiting += 1
            return true
        }
        if !isUnprivileged { state.withLock(\.listener)?(event) }
        guard mayWait else { return }
        queue.async { self.write([("time", time), ("event", what)] + fields, isUnprivileged: isUnprivileged) }
    }

    /// Waits up to `milliseconds` for all queued events to be written.
    package func flush(milliseconds: Int = LogWriter.lastLinesMs) {
        let done = DispatchSemaphore(value: 0)
        queue.async { done.signal() }
        _ = done.wait(timeout: .now() + .milliseconds(milliseconds))
    }

    // MARK: Writing

    /// Writes an event and the count of dropped lines, if any. If `fields` is nil, writes only the count.
    private func write(_ fields: [(String, String)]?, isUnprivileged: Bool) {
        let (dropped, bytesMax) = state.withLock { state in
            if fields != nil { state.waiting -= 1 }
            defer { state.dropped = 0 }
            return (state.dropped, state.bytesMax ?? 0)
        }
        var lines = fields.map { LineLogHandler.json($0) + "\n" } ?? ""
        if dropped > 0 { lines += LineLogHandler.json([("time", WallClock.text()), ("event", "lines are missing"), ("count", "\(dropped)")]) + "\n" }
        let file = isUnprivileged && file.bytes > bytesMax / 4 && !isMoved(file) ? overflow : file
        let bytes = Array(((file.hasPartialLine ? "\n" : "") + lines).utf8)
        do throws(SystemError) {
            if file.bytes + bytes.count > bytesMax / 2 {
                guard rename(file.path, file.path + ".old") == 0 || errno == ENOENT else { throw SystemError("rename") }
                try open(file)
            } else if isMoved(file) {
                try open(file)
            }
            try FileIO.write(bytes, to: file.descriptor)
            file.bytes += bytes.count
            file.hasPartialLine = false
            state.withLock { $0.trouble = nil }
        } catch {
            let explanation = "The \(name) can't be written (\(file.path): \(error.reason))."
            state.withLock { state in
                state.trouble = explanation
                state.dropped += dropped + (fields == nil ? 0 : 1)
            }
            file.hasPartialLine = true
            retryLater(isUnprivileged: isUnprivileged)
        }
    }

    /// Retries periodically, so that `writeFailure` clears after the cause is fixed even if no more events are added.
    private func retryLater(isUnprivileged: Bool) {
        guard !file.willRetry else { return }
        file.willRetry = true
        queue.asyncAfter(deadline: .now() + .milliseconds(Self.retryMs)) { [weak self] in
            self?.file.willRetry = false
            if self?.trouble != nil { self?.write(nil, isUnprivileged: isUnprivileged) }
        }
    }

    /// Detects external log rotation.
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

    // MARK: Reading an existing file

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
    /// Parses a line that this program wrote: the time first, then the event name, which contains no quotes.
    fileprivate init?(line: String) {
        let parts = line.split(separator: "\"", maxSplits: 8, omittingEmptySubsequences: false)
        guard parts.count > 8, parts[1] == "time", parts[5] == "event", line.hasSuffix("}") else { return nil }
        let rest = parts[8].drop { $0 == "," }
        self.init(time: String(parts[3]), what: String(parts[7]), details: "{" + rest)
    }
}
