package import SystemIO

package enum ChannelCloseReason: Equatable, Sendable, CustomStringConvertible {
    case closedLocally
    /// The peer reset the connection, or closed both directions.
    case closedByPeer
    case failed(SystemError)
    /// The TLS handshake failed, or the encrypted stream was corrupted.
    case tlsFailed(TransportError)

    package var description: String {
        switch self {
        case .closedLocally: "closed by this node"
        case .closedByPeer: "closed or reset by the other side"
        case .failed(let error): error.description
        case .tlsFailed(let error): error.description
        }
    }
}

/// Receives a channel's events. The channel retains its handler until after the call to `channelClosed`.
package protocol ChannelHandler: AnyObject {
    /// Delivers received bytes. The buffer is valid only during the call.
    func received(_ bytes: UnsafeRawBufferPointer)
    /// The peer will send no more data, but may still read.
    func inputEnded()
    /// The output buffer was full and has fallen to half of `highWaterBytes`. May be called reentrantly, from within
    /// `Channel.write`.
    func outputDrained()
    /// The descriptor was closed. No further events follow.
    func channelClosed(_ end: ChannelCloseReason)
}
