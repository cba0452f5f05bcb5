import BinlogFormat
import ClusterModel
import MySQLProtocol

/// Holds each transaction of a dump back until it is complete, so that another node can continue the dump if this one
/// breaks off.
///
/// A transaction cannot continue in its middle, because each node may have logged it with other events and table IDs.
struct WholeTransactions {
    /// A larger transaction is passed on event by event.
    static let transactionBytesMax: Int = 4 << 20
    /// A larger event is passed on piece by piece. An error could not follow then, because it would be read as data.
    static let eventBytesMax: Int = 32 << 20

    /// The last transaction that was passed on completely.
    private(set) var position: Position
    /// Whether a part of the next transaction has been passed on.
    private(set) var isWithinTransaction: Bool = false
    /// Whether the dump has sent the packet that ends it.
    private(set) var isFinished: Bool = false
    private var tracker: GroupTracker = GroupTracker()
    /// The beginning of the packet that is arriving.
    private var head: [UInt8] = []
    private var isEventTooLarge: Bool = false
    private var heldBytes: [UInt8] = []
    private var heldPieces: [(byteCount: Int, packetBytes: Int?, isFirst: Bool, isLast: Bool)] = []

    init(after position: Position) { self.position = position }

    mutating func add(_ piece: PayloadChunk, deliver: (PayloadChunk) -> Void) throws(BinlogError) {
        if piece.isFirst { head.removeAll(keepingCapacity: true) }
        head += piece.bytes.prefix(1 + GroupTracker.prefixBytesMin - head.count)
        heldBytes += piece.bytes
        heldPieces.append((piece.bytes.count, piece.packetBytes, piece.isFirst, piece.isLast))
        isEventTooLarge = isEventTooLarge && !piece.isFirst || heldBytes.count > Self.eventBytesMax
        if piece.isLast { try packetEnded() }
        if piece.isLast, tracker.openGroup == nil {
            isWithinTransaction = false
        } else if isEventTooLarge || piece.isLast && heldBytes.count > Self.transactionBytesMax {
            isWithinTransaction = true
        } else {
            return
        }
        release(to: deliver)
    }

    private mutating func packetEnded() throws(BinlogError) {
        guard head.first == 0 else { return isFinished = true }
        let step: Result<EventStep, BinlogError> = head.withUnsafeBytes { bytes in
            Result { () throws(BinlogError) in try tracker.received(UnsafeRawBufferPointer(rebasing: bytes[1...])) }
        }
        if case .groupEnded(let gtid) = try step.get() { position = Position(gtid) }
    }

    private mutating func release(to deliver: (PayloadChunk) -> Void) {
        heldBytes.withUnsafeBytes { all in
            var offset: Int = 0
            for held in heldPieces {
                let bytes: UnsafeRawBufferPointer = .init(rebasing: all[offset..<offset + held.byteCount])
                deliver(
                    PayloadChunk(
                        bytes: bytes,
                        packetBytes: held.packetBytes,
                        isFirst: held.isFirst,
                        isLast: held.isLast
                    )
                )
                offset += held.byteCount
            }
        }
        heldBytes.removeAll(keepingCapacity: heldBytes.count <= 64 << 10)
        heldPieces.removeAll()
    }
}
