package import SystemIO

/// The reason why a channel closed.
package enum ChannelEnd: Equatable, Sendable, CustomStringConvertible {
    /// This node closed the channel.
    case closedHere
    /// The peer reset the connection, or closed both directions.
    case hungUp
    case failed(SystemError)
    /// The TLS handshake failed, or the encrypted stream was corrupted.
    case insecure(TransportError)

    package var description: String {
        switch self {
        case .closedHere: "closed by this node"
        case .hungUp: "closed or reset by the other side"
        case .failed(let error): error.description
        case .insecure(let error): error.description
        }
    }
}

/// Receives a channel's events. The channel retains its handler until it has called `ended`.
package protocol ChannelHandler: AnyObject {
    /// Delivers received bytes. The buffer is valid only during the call.
    func received(_ bytes: UnsafeRawBufferPointer)
    /// The peer will send no more data, but may still read.
    func inputEnded()
    /// The output buffer fell to the low-water mark after exceeding the high-water mark. May be called reentrantly, from the write that exceeded it.
    func drained()
    /// The descriptor was closed. No further events follow.
    func ended(_ end: ChannelEnd)
}
