import EventLoop
package import MariaDBConnector
import MySQLProtocol

/// Relays authentication packets between the database and the client. Payloads are unchanged, and each side has its own
/// sequence numbers.
package final class ClientHandshake: LoginRelay {
    package let connectionAttributes: [UInt8]
    package private(set) var nativePasswordResponse: NativePasswordResponse?
    package var isNodeSystemUser = false
    private let sendPacket: ([UInt8], UInt8) -> Void
    private var lastClientSequence: UInt8
    package private(set) var salt: [UInt8]?
    private var responseHandler: (([UInt8]?) -> Void)? {
        didSet { challengeSentMs = responseHandler.map { _ in EventLoop.nowMs() } }
    }
    package private(set) var challengeSentMs: Int?
    package private(set) var hasForwardedChallenge: Bool = false
    private var isDisconnected = false

    package init(
        attributes: [UInt8],
        _ nativeAnswer: NativePasswordResponse?,
        sequence: UInt8,
        send: @escaping ([UInt8], UInt8) -> Void
    ) {
        self.connectionAttributes = attributes
        self.nativePasswordResponse = nativeAnswer
        self.lastClientSequence = sequence
        self.sendPacket = send
    }

    /// The sequence number of the next packet to the client.
    package var nextSequence: UInt8 { lastClientSequence &+ 1 }
    package var awaitsResponse: Bool { responseHandler != nil }

    package func forwardChallenge(_ question: [UInt8], answer: @escaping ([UInt8]?) -> Void) {
        guard !isDisconnected else { return answer(nil) }
        self.responseHandler = answer
        hasForwardedChallenge = true
        // Remember the database's salt, because a client hashes its password for COM_CHANGE_USER with the last salt
        // that it received.
        if let asked = question.withUnsafeBytes({ AuthSwitch(payload: $0) }), asked.plugin == Greeting.authPluginName {
            salt = Array(asked.data.prefix(Greeting.saltBytes))
        }
        sendPacket(question, nextSequence)
    }

    package func responseReceived(_ payload: [UInt8], sequence: UInt8) {
        self.lastClientSequence = sequence
        let answer = self.responseHandler
        self.responseHandler = nil
        answer?(payload)
    }

    /// Aborts the exchange, because the client has disconnected.
    package func abort() {
        isDisconnected = true
        responseHandler?(nil)
        responseHandler = nil
    }
}
