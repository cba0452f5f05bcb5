import BinlogFormat
package import BlockingClient
import Digests

/// Splits bytes into events, which may span several calls, and verifies their checksums.
package struct EventSplitter {
    private var rest: [UInt8] = []

    package init() {}

    var isBetweenEvents: Bool { rest.isEmpty }

    package mutating func feed(_ bytes: [UInt8], _ body: (UnsafeRawBufferPointer) throws(OperationFailure) -> Void)
        throws(OperationFailure)
    {
        if rest.isEmpty { rest = bytes } else { rest += bytes }
        let used = rest.withUnsafeBytes { all in
            Result { () throws(OperationFailure) -> Int in
                var offset = 0
                while let header = EventHeader(.init(rebasing: all[offset...])), header.eventBytes <= all.count - offset
                {
                    let event = UnsafeRawBufferPointer(rebasing: all[offset..<offset + header.eventBytes])
                    guard verifyChecksum(event: event, Digests.crc32) else {
                        throw OperationFailure("an event of the log has a wrong checksum")
                    }
                    try body(event)
                    offset += header.eventBytes
                }
                return offset
            }
        }
        rest.removeFirst(try used.get())
    }
}

extension GroupTracker {
    mutating func step(_ event: UnsafeRawBufferPointer) throws(OperationFailure) -> EventStep {
        do throws(BinlogError) { return try received(event) } catch {
            throw OperationFailure("the log is damaged: \(error)")
        }
    }
}
