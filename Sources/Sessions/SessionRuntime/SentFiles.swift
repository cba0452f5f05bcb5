import MariaDBConnector
import NodeCore

/// Where a client's file goes: to the database here, or to the master's node.
private protocol FileReceiver: AnyObject {
    func send(file bytes: [UInt8])
    var isFull: Bool { get }
    /// Called once, when it takes more again or has ended.
    var drainedAgain: (() -> Void)? { get set }
}

extension MariaDBConnection: FileReceiver {}

extension ForwardedConnection: FileReceiver {
    fileprivate func send(file bytes: [UInt8]) { write(ForwardedStep.sql(ClientRequest.packed(file: bytes), for: .statement).request) }
}

/// LOAD DATA LOCAL: the client sends the file while its statement runs, wherever that is.
extension ClientSession {
    /// The next bytes; none: the file is through. Reads the client no faster than the database takes them.
    package func take(file bytes: [UInt8]) {
        guard let receiver: any FileReceiver = local.running ?? forwarded?.connection else { return }
        receiver.send(file: bytes)
        guard receiver.isFull else { return }
        client?.pauseReading()
        receiver.drainedAgain = { [weak self] in if let self, !self.isReadingPaused { self.client?.resumeReading() } }
    }
}
