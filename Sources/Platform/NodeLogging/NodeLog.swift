import ClusterModel
import EventLoop
import JSONCoding
package import Logging
import Synchronization
import TextProtocol

/// The node's log. Writes one line per event to standard error, as `key=value` pairs or JSON.
package struct NodeLog: Sendable {
    package typealias Fields = KeyValuePairs<String, String>

    package enum Weight { case notice, warning, error }

    private struct Line {
        let level: Logger.Level
        let message: String
        let metadata: Logger.Metadata
    }

    private let logger: Logger
    /// Shared by all loggers in the process.
    private static let rateLimiter = Mutex(LogRateLimiter<Line>())

    /// The level is process-wide, so that a configuration reload changes it everywhere at once.
    package init(level: Logger.Level, json: Bool) {
        logger = Logger(label: "ddbnode", factory: { _ in LineLogHandler(json: json) })
        Self.setLevel(level)
        LogWriter.standardError.setDroppedNotice { count in
            LineLogHandler.formatLine(
                json: json,
                .warning,
                "log lines were dropped: standard error was not read",
                [("count", "\(count)")]
            )
        }
    }

    package static func setLevel(_ level: Logger.Level) {
        LineLogHandler.minimumLevelIndex.store(Logger.Level.allCases.firstIndex(of: level) ?? 0, ordering: .relaxed)
    }

    package func debug(_ explanation: @autoclosure () -> String, _ fields: Fields = [:]) {
        log(.debug, explanation(), fields)
    }
    package func info(_ explanation: @autoclosure () -> String, _ fields: Fields = [:]) {
        log(.info, explanation(), fields)
    }
    package func notice(_ explanation: @autoclosure () -> String, _ fields: Fields = [:]) {
        log(.notice, explanation(), fields)
    }
    package func warning(_ explanation: @autoclosure () -> String, _ fields: Fields = [:]) {
        log(.warning, explanation(), fields)
    }
    package func error(_ explanation: @autoclosure () -> String, _ fields: Fields = [:]) {
        log(.error, explanation(), fields)
    }

    /// Logs a message and also adds it to the audit log, regardless of the log level.
    package func logAndAudit(
        _ explanation: String,
        _ fields: Fields = [:],
        as weight: Weight = .notice,
        isUnprivileged: Bool = false
    ) {
        var details: [(String, String)] = fields.map { ($0.key, $0.value) }
        switch weight {
        case .notice: notice(explanation, fields)
        case .warning:
            warning(explanation, fields)
            details.append((EventSeverity.key, EventSeverity.warning.rawValue))
        case .error:
            error(explanation, fields)
            details.append((EventSeverity.key, EventSeverity.critical.rawValue))
        }
        AuditLog.shared.addEvent(explanation, details, isUnprivileged: isUnprivileged)
    }

    private func log(_ level: Logger.Level, _ explanation: @autoclosure () -> String, _ fields: Fields) {
        guard LineLogHandler.isEnabled(level) else { return }
        var metadata = Logger.Metadata()
        for (key, value) in fields { metadata[key] = .string(value) }
        let line = Line(level: level, message: explanation(), metadata: metadata)
        // Debug lines are not rate-limited.
        guard level > .debug else { return write(line, 1) }
        let key = LogRateLimiter<Line>.deduplicationKey(line.message, fields.map { ($0.key, $0.value) })
        if let count = Self.rateLimiter.withLock({ $0.recordOccurrence(key, line, nowMs: EventLoop.nowMs()) }) {
            write(line, count)
        }
    }

    private func write(_ line: Line, _ count: Int, agoMs: Int = 0) {
        var metadata = line.metadata
        if count > 1 { metadata["times"] = .string("\(count)") }
        if agoMs > 0 { metadata["ago_ms"] = .string("\(agoMs)") }
        logger.log(level: line.level, "\(line.message)", metadata: metadata)
    }

    /// Writes the summaries of suppressed lines that are due. Call about once per second.
    package func flushSuppressedLines() {
        for (line, count, agoMs) in Self.rateLimiter.withLock({ $0.popDueSummaries(nowMs: EventLoop.nowMs()) }) {
            write(line, count, agoMs: agoMs)
        }
    }
}

/// Formats each event as a line and passes it to the standard error writer.
package struct LineLogHandler: LogHandler {
    static let minimumLevelIndex = Atomic<Int>(0)

    package let json: Bool
    package var metadata: Logger.Metadata = [:]
    /// Passes every level, because the process-wide level does the filtering.
    package var logLevel: Logger.Level = .trace

    init(json: Bool) { self.json = json }

    package static func isEnabled(_ level: Logger.Level) -> Bool {
        let index: Int = Logger.Level.allCases.firstIndex(of: level) ?? 0
        return index >= Self.minimumLevelIndex.load(ordering: .relaxed)
    }

    package subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    package func log(event: LogEvent) {
        var fields = metadata
        if let more = event.metadata { fields.merge(more) { $1 } }
        let pairs = fields.sorted { $0.key < $1.key }.map { ($0.key, "\($0.value)") }
        LogWriter.standardError.write(Self.formatLine(json: json, event.level, event.message.description, pairs))
    }

    package static func formatLine(
        json: Bool,
        _ level: Logger.Level,
        _ explanation: String,
        _ pairs: [(String, String)]
    ) -> [UInt8] {
        let all = [("time", WallClock.iso8601Timestamp()), ("level", "\(level)"), ("msg", explanation)] + pairs
        return Array(((json ? Self.json(all) : formatKeyValuePairs(all)) + "\n").utf8)
    }

    private static func formatKeyValuePairs(_ all: [(String, String)]) -> String {
        all.map { $0.0 + "=" + quotedIfNeeded($0.1) }.joined(separator: " ")
    }

    static func json(_ all: [(String, String)]) -> String {
        "{" + all.map { jsonString($0.0) + ":" + jsonString($0.1) }.joined(separator: ",") + "}"
    }

    /// Quotes and escapes the text only if necessary.
    private static func quotedIfNeeded(_ text: String) -> String {
        let bare = !text.isEmpty && text.utf8.allSatisfy { $0 > 0x20 && $0 != 0x22 && $0 != 0x3d && $0 != 0x7f }
        return bare ? text : jsonString(text)
    }

    private static func jsonString(_ text: String) -> String {
        var text = text
        var out = [UInt8]()
        text.withUTF8 { JSON.append(string: UnsafeRawBufferPointer($0), to: &out) }
        return String(decoding: out, as: UTF8.self)
    }
}
