package import EventLoop
package import TextProtocol

/// A client's connection, whatever protocol it speaks: its bytes become requests here. It knows no role, no pool and no route.
package protocol FrontEnd: AnyObject {
    /// The next whole request of what came, none of more than `bytesMax`; nil: there is none.
    func nextRequest(bytesMax: Int) -> ClientRequest?
    /// What is left at the input's end may be a request, too.
    func lastRequest() -> ClientRequest?
    /// Bytes that came and are no part of a request given out yet.
    var unreadBytes: Int { get }
    /// Forgets the request that is not whole yet, and skips the rest of it; false where there is none.
    func dropUnfinished() -> Bool
    /// Answers a command that is of its protocol alone.
    func perform(_ command: Command)

    /// Has the client say who it is; the session hears of that by `logIn`, and then of its answer.
    func logInAgain()

    /// The client is read no further, or again.
    func pauseReading()
    func resumeReading()
    /// Where the client is.
    var host: PeerHost { get }
    /// The same in digits, as the database matches accounts by it; nil: on this machine.
    var remoteAddress: String? { get }
    /// How its connection is encrypted; nil: it is not.
    var transport: (any Transport)? { get }
    /// Since when the client has taken nothing of what waits for it, by the loop's clock; nil: nothing waits.
    var stuckSinceMs: Int? { get }
    /// Ends the connection, once the client has its replies.
    func closeWhenSent()
    func close()
}

extension FrontEnd {
    package func logInAgain() {}
    package var agreement: TransportAgreement? { transport?.agreement }
}
