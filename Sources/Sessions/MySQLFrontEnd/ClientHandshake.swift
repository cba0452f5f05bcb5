import EventLoop
import MariaDBConnector
import MySQLProtocol

/// Relays authentication packets between the database and the client. Payloads are unchanged, and each side has its own sequence numbers.
final class ClientHandshake: LoginRelay {
    let attributes: [UInt8]
    private(set) var nativeAnswer: NativeAnswer?
    var isNodesUser = false
    private let send: ([UInt8], UInt8) -> Void
    private var sequence: UInt8
    private(set) var salt: [UInt8]?
    private var answer: (([UInt8]?) -> Void)? { didSet { askedMs = answer.map { _ in EventLoop.nowMs() } } }
    private(set) var askedMs: Int?
    private var isGone = false

    init(attributes: [UInt8], _ nativeAnswer: NativeAnswer?, sequence: UInt8, send: @escaping ([UInt8], UInt8) -> Void) {
        (self.attributes, self.nativeAnswer, self.sequence, self.send) = (attributes, nativeAnswer, sequence, send)
    }

    /// The sequence number of the next packet to the client.
    var nextSequence: UInt8 { sequence &+ 1 }
    var isAsking: Bool { answer != nil }

    func ask(_ question: [UInt8], answer: @escaping ([UInt8]?) -> Void) {
        guard !isGone else { return answer(nil) }
        self.answer = answer
        // Remember the database's salt, because a client hashes its password for COM_CHANGE_USER with the last salt that it received.
        if let asked = question.withUnsafeBytes({ AuthSwitch(payload: $0) }), asked.plugin == Greeting.plugin {
            salt = Array(asked.data.prefix(Greeting.saltBytes))
        }
        send(question, nextSequence)
    }

    func answered(_ payload: [UInt8], sequence: UInt8) {
        self.sequence = sequence
        let answer = self.answer
        self.answer = nil
        answer?(payload)
    }

    /// Aborts the exchange, because the client has disconnected.
    func leave() {
        isGone = true
        answer?(nil)
        answer = nil
    }
}
