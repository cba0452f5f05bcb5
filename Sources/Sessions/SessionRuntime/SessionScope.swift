import Authentication
import MariaDBConnector
import NodeCore
import SessionMachine

/// The parts of a session that its executors share. All session state is in `machine`, and changes only through its events.
final class SessionScope {
    let environment: SessionEnvironment
    let identity: ClientIdentity
    let replies: MeasuredReplies
    var machine: SessionMachine

    init(_ environment: SessionEnvironment, _ identity: ClientIdentity, _ replies: MeasuredReplies) {
        (self.environment, self.identity, self.replies) = (environment, identity, replies)
        machine = SessionMachine(roleChanges: environment.node.roleChangeCount)
    }

    // These accessors yield the state in place. A getter would copy it on every statement.

    var state: SessionState {
        _read { yield machine.state }
        _modify { yield &machine.state }
    }

    var localState: LocalState {
        _read { yield machine.state.local }
        _modify { yield &machine.state.local }
    }
}

/// Runs a session's statements in one place: on the local database, or on the master.
protocol StatementExecutor: AnyObject {
    /// Writes the statement's reply to the session's sink, and calls `done` once unless the session is closed first.
    func execute(_ execution: Execution, done: @escaping (ExecutionOutcome) -> Void)
    /// Kills the current statement. Returns false if this executor has none.
    func interrupt() -> Bool
    /// Continues a paused reply, because the client has read part of it.
    func resumeReply()
    /// The destination of the file that the current LOAD DATA LOCAL reads.
    var fileReceiver: (any FileReceiver)? { get }
    /// Releases all connections, because the client has disconnected.
    func close()
}

/// Receives a client's file for LOAD DATA LOCAL.
protocol FileReceiver: AnyObject {
    /// Sends the next part of the file. An empty part ends the file.
    func send(file bytes: [UInt8])
    var isSendBufferFull: Bool { get }
    /// Called once, when the receiver can take more or has closed.
    var onSendBufferDrained: (() -> Void)? { get set }
}

extension MariaDBConnection: FileReceiver {}
