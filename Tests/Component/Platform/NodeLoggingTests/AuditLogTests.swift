import Foundation
import Testing

@testable import NodeLogging

@Suite struct AuditLogTests {
    private let folder = FileManager.default.temporaryDirectory.appending(path: "audit-\(UUID())").path

    private func text(_ name: String) throws -> String {
        try String(contentsOfFile: "\(folder)/\(name)", encoding: .utf8)
    }

    private func withFolder(_ body: (String) throws -> Void) throws {
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        try body("\(folder)/audit.log")
    }

    @Test func `what is on record is a line of JSON, and there again after a restart`() throws {
        try withFolder { path in
            let log = AuditLog()
            log.addEvent("before there is a file", [])
            try log.startWriting(path, bytesMax: 1 << 20)
            log.addEvent("a login failed", [("user", "a\"b\n"), ("from", "10.0.0.9")])
            log.flush()
            let line = try #require(try text("audit.log").split(separator: "\n").first)
            let read = try #require(try JSONSerialization.jsonObject(with: Data(line.utf8)) as? [String: String])
            #expect(read["event"] == "a login failed" && read["user"] == "a\"b\n" && read["from"] == "10.0.0.9")
            #expect(log.recentEvents.map(\.name) == ["before there is a file", "a login failed"])
            let next = AuditLog()
            try next.startWriting(path, bytesMax: 1 << 20)
            #expect(next.recentEvents == [log.recentEvents[1]])
            #expect((try FileManager.default.attributesOfItem(atPath: path)[.posixPermissions] as? Int) == 0o600)
        }
    }

    @Test func `no number of failed logins pushes out what an operator did`() throws {
        try withFolder { path in
            let log = AuditLog()
            try log.startWriting(path, bytesMax: 10_000)
            log.addEvent("switchover", [])
            for number in 0..<400 { log.addEvent("login \(number) failed", [], isUnprivileged: true) }
            log.flush(milliseconds: 10_000)
            #expect(try text("audit.log").contains("switchover") && text("audit.log").contains("login 0 failed"))
            #expect(
                try text("audit.log.overflow").contains("login 399 failed")
                    && text("audit.log.overflow").utf8.count <= 5000
            )
            #expect(log.recentEvents.first?.name == "switchover" && log.recentEvents.last?.name == "login 399 failed")
        }
    }

    @Test func `only the newer half of what is too much is kept, and the last hundred in memory`() throws {
        try withFolder { path in
            let log = AuditLog()
            try log.startWriting(path, bytesMax: 10_000)
            for number in 0..<500 {
                log.addEvent("event \(number)", [])
                if number % 100 == 0 { log.flush() }
            }
            log.flush()
            let new = try text("audit.log")
            let old = try text("audit.log.old")
            #expect(new.utf8.count <= 5000 && old.utf8.count <= 5000 && old.utf8.count > 4000)
            #expect(new.contains("event 499") && !old.contains("event 0\""))
            #expect(log.recentEvents.count == 100 && log.recentEvents.first?.name == "event 400")
        }
    }

    @Test func `a file that somebody moved is made again, and one that can't be written is told`() throws {
        try withFolder { path in
            let log = AuditLog()
            try log.startWriting(path, bytesMax: 1 << 20)
            try FileManager.default.moveItem(atPath: path, toPath: path + ".1")
            log.addEvent("next", [])
            log.flush()
            #expect(try text("audit.log").contains("next") && log.writeFailure == nil)
            try FileManager.default.removeItem(atPath: folder)
            log.addEvent("lost", [])
            log.flush()
            #expect(log.writeFailure?.contains("can't be written") == true)
        }
    }
}
