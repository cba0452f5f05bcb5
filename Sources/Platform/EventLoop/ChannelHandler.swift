package import SystemIO

/// Why a channel ended.
package enum ChannelEnd: Equatable, Sendable, CustomStringConvertible {
    /// The node closed it.
    case closedHere
    /// The peer reset the connection, or closed both directions.
    case hungUp
    case failed(SystemError)
    /// Its transport could not be agreed on, or was broken into.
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

/// Hears what happens on a channel. The channel holds it strongly until `ended` was called.
package protocol ChannelHandler: AnyObject {
    /// Bytes arrived; they are gone when this returns.
    func received(_ bytes: UnsafeRawBufferPointer)
    /// The peer will send no more; it may still read.
    func inputEnded()
    /// What waits to be sent fell below the low-water mark after it had been above the high-water mark. It may be told of from within the very
    /// write that went above it.
    func drained()
    /// The descriptor is closed; nothing more is told after this.
    func ended(_ end: ChannelEnd)
}
