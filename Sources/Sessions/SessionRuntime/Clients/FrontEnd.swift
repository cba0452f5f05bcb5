package import Authentication
package import TextProtocol

/// A client's connection in one wire protocol. It turns bytes into requests, and knows nothing of roles, pools or
/// routing.
package protocol FrontEnd: ClientPeer {
    /// Returns the next complete request, or nil if there is none. A request larger than `bytesMax` becomes an error.
    func nextRequest(bytesMax: Int) -> ClientRequest?
    /// Returns the request, if any, that is complete only because the input has ended.
    func requestAtEndOfInput() -> ClientRequest?
    /// The received bytes that are not yet part of a returned request.
    var unreadBytes: Int { get }
    /// Drops the incomplete request and skips its remaining bytes. Returns false if no request is incomplete.
    func dropIncompleteRequest() -> Bool
    /// Answers a command that only this protocol has.
    func perform(_ command: Command)
    /// Gives a later statement of a request the treatment that the front end gives to the start of a request.
    func adapted(laterStatement sql: [UInt8]) -> [UInt8]
    func beginChangeOfUser()
    func pauseReading()
    func resumeReading()
    /// The loop time since which the client has read nothing of its pending replies. Nil if none are pending.
    var repliesUnreadSinceMs: Int? { get }
    /// Closes the connection once the client has its replies.
    func closeWhenSent()
}

extension FrontEnd {
    package func adapted(laterStatement sql: [UInt8]) -> [UInt8] { sql }
    package func beginChangeOfUser() {}
}
