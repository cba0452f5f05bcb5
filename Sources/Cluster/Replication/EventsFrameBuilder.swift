/// Builds an events frame in wire format, one event at a time.
package struct EventsFrameBuilder: Sendable {
    private var bytes: [UInt8] = []

    package init() {}

    package var eventBytes: Int { max(0, bytes.count - Frame.headerBytes) }

    /// `isMore` means that the bytes continue an event that was started earlier.
    package mutating func append(_ event: UnsafeRawBufferPointer, isMore: Bool = false) {
        if bytes.isEmpty {
            bytes.reserveCapacity(Frame.headerBytes + event.count)
            Frame.append(isMore ? .moreEvents : .events, [], to: &bytes)
        }
        bytes.append(contentsOf: event)
    }

    /// Returns the finished frame and resets the builder. `pack` compresses the events, or returns nil if that is not
    /// worthwhile.
    package mutating func finishFrame(_ pack: (UnsafeRawBufferPointer) -> [UInt8]?) -> [UInt8] {
        guard eventBytes <= Frame.compressedEventBytesMax else { return finishFrame() }
        let packed = bytes.withUnsafeBytes { pack(UnsafeRawBufferPointer(rebasing: $0.dropFirst(Frame.headerBytes))) }
        guard let packed else { return finishFrame() }
        var frame: [UInt8] = []
        Frame.packedEvents(count: UInt32(eventBytes), isMore: bytes[4] == Frame.Kind.moreEvents.rawValue, packed)
            .encode(into: &frame)
        bytes = []
        return frame
    }

    /// Returns the finished frame uncompressed and resets the builder.
    package mutating func finishFrame() -> [UInt8] {
        withUnsafeBytes(of: UInt32(bytes.count - 4).littleEndian) { length in
            for (index, byte) in length.enumerated() { bytes[index] = byte }
        }
        defer { bytes = [] }
        return bytes
    }
}

/// An events frame that is waiting to be sent, either whole or split into smaller frames on a slow link.
package struct PendingEventsFrame: Sendable {
    private let frame: [UInt8]
    private var sentOffset = Frame.headerBytes

    package init(_ frame: [UInt8]) { self.frame = frame }

    package var isFullySent: Bool { sentOffset >= frame.count }

    /// Returns the length of the next frame, given a target length. A compressed frame cannot be split.
    package func nextFrameBytes(upTo bytes: Int) -> Int {
        let left = frame.count - sentOffset + Frame.headerBytes
        return Frame.Kind(rawValue: frame[4])?.isCompressedLog ?? false
            ? left : min(left, max(bytes, 2 * Frame.headerBytes))
    }

    /// Appends the next frame, of the given length, to `out`.
    package mutating func appendNextFrame(_ bytes: Int, into out: inout [UInt8]) {
        let end = sentOffset + bytes - Frame.headerBytes
        if end == frame.count, sentOffset == Frame.headerBytes {
            out.append(contentsOf: frame)
        } else {
            let isFirst = sentOffset == Frame.headerBytes && frame[4] == Frame.Kind.events.rawValue
            Frame.append(isFirst ? .events : .moreEvents, frame[sentOffset..<end], to: &out)
        }
        sentOffset = end
    }
}
