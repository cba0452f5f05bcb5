package import EventLoop

/// The client side of TLS for a blocking connection.
package final class BlockingTransport {
    private let transport: any Transport
    private let room = UnsafeMutableRawBufferPointer.allocate(byteCount: 96 << 10, alignment: 16)

    /// The maximum number of received bytes that one call to `decrypt` accepts.
    package static let chunkBytesMax = 64 << 10

    package init(_ transport: any Transport) { self.transport = transport }

    deinit { room.deallocate() }

    package var isReady: Bool { transport.isReady }

    package func begin() throws(TransportError) -> [UInt8] {
        var wire: [UInt8] = []
        try transport.begin(into: &wire)
        return wire
    }

    package func sealed(_ bytes: [UInt8]) throws(TransportError) -> [UInt8] {
        var wire: [UInt8] = []
        try transport.seal(bytes, into: &wire)
        return wire
    }

    package struct Opened {
        package var bytes: [UInt8] = []
        /// TLS protocol data to send back to the node.
        package var answer: [UInt8] = []
        /// Whether the node has closed the TLS stream.
        package var isLast = false
    }

    package func open(_ bytes: ArraySlice<UInt8>) throws(TransportError) -> Opened {
        var found = Opened()
        let opened = try bytes.withUnsafeBytes { raw in
            Result { () throws(TransportError) in try transport.open(raw, into: room, answering: &found.answer) }
        }.get()
        found.bytes = Array(room[..<opened.count])
        found.isLast = opened.isLast
        return found
    }
}
