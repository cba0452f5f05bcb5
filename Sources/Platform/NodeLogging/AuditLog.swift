import Dispatch
import Glibc
import Synchronization
package import SystemIO

/// The audit log: operator commands, failed logins, and changes to this node and its cluster. Each event is written as
/// a JSON line to a dedicated file, regardless of the log level. The most recent events are also kept in memory.
package final class AuditLog: Sendable {
    package static let shared = AuditLog()
    /// Slow statements are logged by the same mechanism as audit events, to a separate file.
    package static let slowQueryLog = AuditLog(name: "slow log")

    package struct Event: Sendable, Equatable {
        package let time: String
        package let name: String
        /// A JSON object with string values.
        package let detailsJSON: String
        package fileprivate(set) var isUnprivileged = false
    }

    package static let failedLoginEvent = "a login failed"
    /// The maximum number of events kept in memory.
    static let recentEventsMax = 100
    /// The maximum number of lines queued for a stalled disk. Further lines are dropped and counted.
    private static let queuedLinesMax = 1000
    private static let writeRetryMs = 1000
    private static let valueBytesMax = 1024
    /// The number of bytes read from the end of an existing file to restore recent events.
    private static let tailReadBytesMax = 64 << 10

    private struct State {
        var recentEvents: [Event] = []
        var queuedLineCount = 0
        var droppedLineCount = 0
        /// The size limit, or nil if no file is open.
        var fileBytesMax: Int?
        var writeFailure: String?
        var listener: (@Sendable (Event) -> Void)?
    }

    /// The state of a log file. Accessed only on `queue`.
    private final class File: @unchecked Sendable {
        var path = ""
        var descriptor: Int32 = -1
        var sizeBytes = 0
        /// Whether a failed write may have left a partial line.
        var hasPartialLine = false
        var isRetryScheduled = false
    }

    private let name: String
    private let state = Mutex(State())
    private let file = File()
    private let overflowFile = File()
    private let queue = DispatchQueue(label: "ddbnode.audit")

    package init(name: String = "audit log") { self.name = name }

    /// Calls `listener` for each later event, on the thread that adds the event. Unprivileged events (see `addEvent`)
    /// are excluded.
    package func setListener(_ listener: @escaping @Sendable (Event) -> Void) {
        state.withLock { $0.listener = listener }
    }

    /// Starts appending to the file at `path`. At half of `bytesMax`, the file is rotated to `.old`, replacing the
    /// previous one.
    package func startWriting(_ path: String, bytesMax: Int) throws(SystemError) {
        let earlier = try Self.readLastEvents(of: path)
        file.path = path
        overflowFile.path = path + ".overflow"
        try open(file)
        state.withLock { state in
            state.recentEvents = Array(
                (earlier.suffix(Self.recentEventsMax) + state.recentEvents).suffix(Self.recentEventsMax)
            )
            state.fileBytesMax = bytesMax
        }
    }

    package func setSizeLimit(bytesMax: Int) {
        state.withLock { if $0.fileBytesMax != nil { $0.fileBytesMax = bytesMax } }
    }

    /// The last `recentEventsMax` events, oldest first.
    package var recentEvents: [Event] { state.withLock(\.recentEvents) }

    /// A description of the current write failure, or nil if writes succeed.
    package var writeFailure: String? { state.withLock(\.writeFailure) }

    /// Adds an event without blocking. `fields` must not contain secrets.
    /// - Parameter isUnprivileged: Whether any client can trigger the event, at any rate. So that a flood cannot
    ///   displace other events, unprivileged events are limited to half of the recent events, of the write queue and of
    ///   the file. The excess for the file goes to the `.overflow` file.
    package func addEvent(
        _ what: String,
        _ fields: [(String, String)],
        isUnprivileged: Bool = false,
        at time: String = WallClock.iso8601Timestamp()
    ) {
        let fields = fields.map { ($0, String(decoding: $1.utf8.prefix(Self.valueBytesMax), as: UTF8.self)) }
        let event = Event(
            time: time,
            name: what,
            detailsJSON: LineLogHandler.json(fields),
            isUnprivileged: isUnprivileged
        )
        let mayWait = state.withLock { state in
            if state.recentEvents.count == Self.recentEventsMax {
                let untrusted = state.recentEvents.indices.filter { state.recentEvents[$0].isUnprivileged }
                state.recentEvents.remove(at: untrusted.count < Self.recentEventsMax / 2 ? 0 : untrusted[0])
            }
            state.recentEvents.append(event)
            guard state.fileBytesMax != nil else { return false }
            guard state.queuedLineCount < Self.queuedLinesMax / (isUnprivileged ? 2 : 1) else {
                state.droppedLineCount += 1
                return false
            }
            state.queuedLineCount += 1
            return true
        }
        if !isUnprivileged { state.withLock(\.listener)?(event) }
        guard mayWait else { return }
        queue.async { self.write([("time", time), ("event", what)] + fields, isUnprivileged: isUnprivileged) }
    }

    /// Waits up to `milliseconds` for all queued events to be written.
    package func flush(milliseconds: Int = LogWriter.exitFlushTimeoutMs) {
        let done = DispatchSemaphore(value: 0)
        queue.async { done.signal() }
        _ = done.wait(timeout: .now() + .milliseconds(milliseconds))
    }

    // MARK: Writing

    /// Writes an event and the count of dropped lines, if any. If `fields` is nil, writes only the count.
    private func write(_ fields: [(String, String)]?, isUnprivileged: Bool) {
        let (dropped, bytesMax) = state.withLock { state in
            if fields != nil { state.queuedLineCount -= 1 }
            defer { state.droppedLineCount = 0 }
            return (state.droppedLineCount, state.fileBytesMax ?? 0)
        }
        var lines = fields.map { LineLogHandler.json($0) + "\n" } ?? ""
        if dropped > 0 {
            lines +=
                LineLogHandler.json([
                    ("time", WallClock.iso8601Timestamp()), ("event", "lines are missing"), ("count", "\(dropped)"),
                ]) + "\n"
        }
        let file = isUnprivileged && file.sizeBytes > bytesMax / 4 && !wasMovedOrDeleted(file) ? overflowFile : file
        let bytes = Array(((file.hasPartialLine ? "\n" : "") + lines).utf8)
        do throws(SystemError) {
            if file.sizeBytes + bytes.count > bytesMax / 2 {
                guard rename(file.path, file.path + ".old") == 0 || errno == ENOENT else { throw SystemError("rename") }
                try open(file)
            } else if wasMovedOrDeleted(file) {
                try open(file)
            }
            try FileIO.write(bytes, to: file.descriptor)
            file.sizeBytes += bytes.count
            file.hasPartialLine = false
            state.withLock { $0.writeFailure = nil }
        } catch {
            let explanation = "The \(name) can't be written (\(file.path): \(error.reason))."
            state.withLock { state in
                state.writeFailure = explanation
                state.droppedLineCount += dropped + (fields == nil ? 0 : 1)
            }
            file.hasPartialLine = true
            scheduleWriteRetry(isUnprivileged: isUnprivileged)
        }
    }

    /// Retries periodically, so that `writeFailure` clears after the cause is fixed even if no more events are added.
    private func scheduleWriteRetry(isUnprivileged: Bool) {
        guard !file.isRetryScheduled else { return }
        file.isRetryScheduled = true
        queue.asyncAfter(deadline: .now() + .milliseconds(Self.writeRetryMs)) { [weak self] in
            self?.file.isRetryScheduled = false
            if self?.writeFailure != nil { self?.write(nil, isUnprivileged: isUnprivileged) }
        }
    }

    /// Detects external log rotation.
    private func wasMovedOrDeleted(_ file: File) -> Bool {
        var own = stat()
        var there = stat()
        return fstat(file.descriptor, &own) != 0 || stat(file.path, &there) != 0 || own.st_ino != there.st_ino
    }

    private func open(_ file: File) throws(SystemError) {
        let new = Glibc.open(file.path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0o600)
        guard new >= 0 else { throw SystemError("open") }
        if file.descriptor >= 0 { close(file.descriptor) }
        var status = stat()
        fstat(new, &status)
        file.descriptor = new
        file.sizeBytes = Int(status.st_size)
    }

    // MARK: Reading an existing file

    private static func readLastEvents(of path: String) throws(SystemError) -> [Event] {
        let descriptor = Glibc.open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else {
            if errno == ENOENT { return [] }
            throw SystemError("open")
        }
        defer { close(descriptor) }
        let size = lseek(descriptor, 0, SEEK_END)
        let bytes = try FileIO.read(descriptor, from: max(0, Int(size) - tailReadBytesMax), count: tailReadBytesMax)
        return bytes.split(separator: 0x0a).compactMap { Event(line: String(decoding: $0, as: UTF8.self)) }
    }
}

extension AuditLog.Event {
    /// Parses a line that this program wrote: the time first, then the event name, which contains no quotes.
    fileprivate init?(line: String) {
        let parts = line.split(separator: "\"", maxSplits: 8, omittingEmptySubsequences: false)
        guard parts.count > 8, parts[1] == "time", parts[5] == "event", line.hasSuffix("}") else { return nil }
        let rest = parts[8].drop { $0 == "," }
        self.init(time: String(parts[3]), name: String(parts[7]), detailsJSON: "{" + rest)
    }
}
