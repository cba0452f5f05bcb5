import ClusterModel
import MySQLProtocol
import SessionMachine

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
