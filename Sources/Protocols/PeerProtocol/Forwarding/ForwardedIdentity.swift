package import ClusterModel
import MySQLProtocol
package import SessionMachine

/// The facts about a client's session that a slave gives to the master on each new connection.
package struct ForwardedIdentity: Equatable, Sendable {
    package let id: SessionID
    package let isBoundToMaster: Bool
    package let lastInsertID: UInt64
    /// The slave's level.
    package var level: ForwardingLevel
    /// Whether an earlier connection of the session may have advanced a sequence.
    package var mayHaveLostSequenceValues: Bool

    package init(
        id: SessionID,
        isBoundToMaster: Bool,
        lastInsertID: UInt64,
        level: ForwardingLevel = .current,
        mayHaveLostSequenceValues: Bool = false
    ) {
        self.id = id
        self.isBoundToMaster = isBoundToMaster
        self.lastInsertID = lastInsertID
        self.level = level
        self.mayHaveLostSequenceValues = mayHaveLostSequenceValues
    }

    var encodedBytes: [UInt8] {
        var bytes: [UInt8] = []
        bytes.append(littleEndian: id.rawValue)
        bytes.append(isBoundToMaster ? 1 : 0)
        bytes.append(littleEndian: lastInsertID)
        return bytes + [level.rawValue, mayHaveLostSequenceValues ? 1 : 0]
    }
}

extension ForwardedIdentity {
    /// Returns nil if the session's ID is invalid, or the slave's release is too old.
    init?(_ reader: inout PayloadReader) throws(TruncatedPayloadError) {
        guard let id = SessionID(try reader.integer(UInt32.self)) else { return nil }
        self.init(
            id: id,
            isBoundToMaster: try reader.integer(UInt8.self) != 0,
            lastInsertID: try reader.integer(UInt64.self)
        )
        guard let slaveLevel = ForwardingLevel(peerLevel: try reader.integer(UInt8.self)) else { return nil }
        level = slaveLevel
        mayHaveLostSequenceValues = try reader.integer(UInt8.self) != 0
    }
}
