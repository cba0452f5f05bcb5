/// The ID by which a client knows its session: in the greeting, `CONNECTION_ID()`, the process list and KILL.
///
/// It is unique in the cluster, and below 2^31 because some drivers read it as signed. Bit 30 sets it apart from the
/// IDs of the database's own connections. The next 8 bits are the node's ID, and the last 22 the session's number on
/// that node. A gateway's session has bit 29 set instead, then 12 bits for the gateway's slot and 17 for the number.
package struct SessionID: Hashable, Sendable {
    /// The number of sessions that a node can tell apart.
    package static let numberCount: UInt32 = 1 << 22

    package static let gatewaySlotCount: UInt32 = 1 << 12, gatewayNumberCount: UInt32 = 1 << 17
    private static let gatewayMarker: UInt32 = 1 << 29
    private static let marker: UInt32 = 1 << 30

    package let rawValue: UInt32

    package init(node: NodeID, number: UInt32) {
        rawValue = Self.marker | UInt32(node.rawValue & 0xff) << 22 | number % Self.numberCount
    }

    package init(gatewaySlot: UInt32, number: UInt32) {
        rawValue = Self.gatewayMarker | (gatewaySlot % Self.gatewaySlotCount) << 17 | number % Self.gatewayNumberCount
    }

    /// Returns nil for the ID of a database connection.
    package init?(_ rawValue: UInt32) {
        guard rawValue >= Self.gatewayMarker else { return nil }
        self.rawValue = rawValue
    }

    /// Nil unless the client is connected to a gateway.
    package var gatewaySlot: UInt32? { rawValue < Self.marker ? (rawValue >> 17) & (Self.gatewaySlotCount - 1) : nil }

    /// The node that the client is connected to.
    package var nodeNumber: UInt32 { rawValue >> 22 & 0xff }
}
