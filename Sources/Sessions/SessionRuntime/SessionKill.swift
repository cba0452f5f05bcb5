import MariaDBConnector
import NodeCore
import TextProtocol

/// KILL of a session by the number that its client was greeted with.
package struct SessionKill: Sendable {
    /// What became of it.
    package enum Outcome: String, Sendable, Comparable, CaseIterable {
        /// Its node said nothing in time.
        case unanswered
        case unknown
        /// It is another account's.
        case foreign
        case done

        package static func < (a: Outcome, b: Outcome) -> Bool { (allCases.firstIndex(of: a) ?? 0) < (allCases.firstIndex(of: b) ?? 0) }
    }

    /// The node that the client is connected to.
    package var node: UInt32 { number >> 23 & 0xff }

    /// As nodes ask each other for it.
    package var fields: [String?] { ["kill", "\(number)", isQuery ? "query" : "connection", user] }

    package init?(_ fields: [String?]) {
        guard fields.count == 4, fields[0] == "kill", let number = fields[1].flatMap({ UInt32($0) }), let what = fields[2] else { return nil }
        (self.number, isQuery, user) = (number, what == "query", fields[3])
    }

    /// Numbers below are the database's, of its connections.
    static let first: UInt32 = 1 << 31
    static let sessionMask: UInt32 = 0x7f_ffff

    let number: UInt32
    /// What it runs, and not the session.
    let isQuery: Bool
    /// Whose sessions may be ended; nil: anybody's.
    var user: String?

    init(_ number: UInt32, isQuery: Bool, by user: String?) { (self.number, self.isQuery, self.user) = (number, isQuery, user) }

    /// Nil where the target is one of the database's connections.
    init?(_ target: KillTarget, by user: String?) {
        guard let number = UInt32(exactly: target.number), number >= Self.first else { return nil }
        self.init(number, isQuery: target.isQuery, by: user)
    }
}

/// The connection that KILL names by its number.
struct KillTarget {
    let number: UInt
    let isQuery: Bool

    init?(_ text: ArraySlice<UInt8>) {
        let words = String(decoding: text, as: UTF8.self).lowercased().split { $0.isWhitespace }
        // KILL QUERY ID names a statement.
        guard let number = words.last.flatMap({ UInt($0) }), !words.contains("id") else { return nil }
        (self.number, isQuery) = (number, words.contains("query"))
    }
}
