package import EventLoop

/// TLS for a blocking connection.
package final class BlockingTransport {
    private let transport: any Transport
    private let plaintextBuffer = UnsafeMutableRawBufferPointer.allocate(byteCount: 96 << 10, alignment: 16)

    /// The maximum number of received bytes that one call to `decrypt` accepts.
    package static let chunkBytesMax = 64 << 10

    package init(_ transport: any Transport) { self.transport = transport }

    deinit { plaintextBuffer.deallocate() }

    package var isHandshakeComplete: Bool { transport.isHandshakeComplete }

    package var peerCertificateHash: [UInt8]? { transport.peerCertificateHash }

    package func beginHandshake() throws(TransportError) -> [UInt8] {
        var wire: [UInt8] = []
        try transport.beginHandshake(into: &wire)
        return wire
    }

    package func encrypt(_ bytes: [UInt8]) throws(TransportError) -> [UInt8] {
        var wire: [UInt8] = []
        try transport.encrypt(bytes, into: &wire)
        return wire
    }

    package struct DecryptionResult {
        package var plaintext: [UInt8] = []
        /// TLS protocol data to send back to the node.
        package var replyRecords: [UInt8] = []
        /// Whether the node has closed the TLS stream.
        package var isEndOfStream = false
    }

    package func decrypt(_ bytes: ArraySlice<UInt8>) throws(TransportError) -> DecryptionResult {
        var found = DecryptionResult()
        let opened = try bytes.withUnsafeBytes { raw in
            Result { () throws(TransportError) in
                try transport.decrypt(raw, into: plaintextBuffer, answering: &found.replyRecords)
            }
        }.get()
        found.plaintext = Array(plaintextBuffer[..<opened.count])
        found.isEndOfStream = opened.isEndOfStream
        return found
    }
}
