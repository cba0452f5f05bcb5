/// A frame of events that grows event by event, as it goes over the wire.
package struct EventsFrame: Sendable {
    private var bytes: [UInt8] = []

    package init() {}

    package var eventBytes: Int { max(0, bytes.count - Frame.headBytes) }

    /// `isMore`: these bytes go on with an event that was begun.
    package mutating func append(_ event: UnsafeRawBufferPointer, isMore: Bool = false) {
        if bytes.isEmpty {
            bytes.reserveCapacity(Frame.headBytes + event.count)
            Frame.append(isMore ? .moreEvents : .events, [], to: &bytes)
        }
        bytes.append(contentsOf: event)
    }

    /// The whole frame; this one is empty again. `pack` compresses the events, or gives nothing where that is of no use.
    package mutating func take(_ pack: (UnsafeRawBufferPointer) -> [UInt8]?) -> [UInt8] {
        guard eventBytes <= Frame.packedEventBytesMax else { return take() }
        let packed = bytes.withUnsafeBytes { pack(UnsafeRawBufferPointer(rebasing: $0.dropFirst(Frame.headBytes))) }
        guard let packed else { return take() }
        var frame: [UInt8] = []
        Frame.packedEvents(count: UInt32(eventBytes), isMore: bytes[4] == Frame.Kind.moreEvents.rawValue, packed).encode(into: &frame)
        bytes = []
        return frame
    }

    /// The whole frame as it is; this one is empty again.
    package mutating func take() -> [UInt8] {
        withUnsafeBytes(of: UInt32(bytes.count - 4).littleEndian) { length in for (index, byte) in length.enumerated() { bytes[index] = byte } }
        defer { bytes = [] }
        return bytes
    }
}

/// A frame of events that waits to be sent: whole, or cut into smaller ones where the link is slow.
package struct WaitingFrame: Sendable {
    private let frame: [UInt8]
    private var sent = Frame.headBytes

    package init(_ frame: [UInt8]) { self.frame = frame }

    package var isSent: Bool { sent >= frame.count }

    /// How long the next frame is, if it should be of so many bytes. What is compressed can't be cut.
    package func nextBytes(upTo bytes: Int) -> Int {
        let left = frame.count - sent + Frame.headBytes
        return Frame.Kind(rawValue: frame[4])?.isPackedLog ?? false ? left : min(left, max(bytes, 2 * Frame.headBytes))
    }

    /// Appends a frame of that length.
    package mutating func takeNext(_ bytes: Int, into out: inout [UInt8]) {
        let end = sent + bytes - Frame.headBytes
        if end == frame.count, sent == Frame.headBytes {
            out.append(contentsOf: frame)
        } else {
            let isFirst = sent == Frame.headBytes && frame[4] == Frame.Kind.events.rawValue
            Frame.append(isFirst ? .events : .moreEvents, frame[sent..<end], to: &out)
        }
        sent = end
    }
}
