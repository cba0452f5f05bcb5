import ClusterModel
import MySQLProtocol
import SessionMachine

// The encodings of the state that a session takes from one master to the next.

extension SessionSetting {
    init(_ reader: inout PayloadReader) throws(TruncatedPayloadError) {
        let variables: [String] = try reader.lengthEncodedText().split(separator: ",").map(String.init)
        self.init(Set(variables), [UInt8](try reader.lengthEncodedString()))
    }

    var forwardingBytes: [UInt8] {
        var bytes: [UInt8] = []
        bytes.append(text: variables.sorted().joined(separator: ","))
        bytes.append(lengthEncoded: sql)
        return bytes
    }
}

extension CarriedLocks {
    init(_ reader: inout PayloadReader) throws(TruncatedPayloadError) {
        let term: MasterTerm = MasterTerm(rawValue: try reader.integer(UInt64.self))
        var names: [[UInt8]] = []
        while !reader.unreadBytes.isEmpty { names.append([UInt8](try reader.lengthEncodedString())) }
        guard let locks = CarriedLocks(names, term: term) else { throw TruncatedPayloadError() }
        self = locks
    }

    var forwardingBytes: [UInt8] {
        var bytes: [UInt8] = []
        bytes.append(littleEndian: term.rawValue)
        for name in names { bytes.append(text: name) }
        return bytes
    }
}

extension DDLMark {
    init(_ reader: inout PayloadReader) throws(TruncatedPayloadError) {
        self.init(
            writer: try reader.integer(UInt32.self),
            threadID: try reader.integer(UInt32.self),
            after: Position(GTID(try reader.lengthEncodedText())),
            title: try reader.lengthEncodedText()
        )
    }

    var forwardingBytes: [UInt8] {
        var bytes: [UInt8] = []
        bytes.append(littleEndian: writer)
        bytes.append(littleEndian: threadID)
        bytes.append(text: after.description)
        bytes.append(text: title)
        return bytes
    }
}
