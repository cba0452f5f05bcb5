import ClusterModel
import MySQLProtocol
import SessionMachine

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
