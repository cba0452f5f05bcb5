import MySQLProtocol
import SessionMachine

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
