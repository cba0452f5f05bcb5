import BinlogFormat
package import ClusterModel
import Digests
import Dispatch
package import EventLoop
package import LocalDatabase
import MariaDBConnector
import MySQLProtocol
import NodeCore
import NodeLogging
import Replication
import ReplicationLog
import SchemaCatalog

/// The replication source of the slave's own database: a loopback listener that serves the journal as a MariaDB master
/// would.
@LoopActor package final class LocalBinlogServer {
    /// The credentials that the database's replica logs in with. The password is valid for the lifetime of this
    /// process.
    package struct Login: Sendable {
        package let user: String
        package let password: String
    }

    private static let user = "ddbnode_relay"

    /// The limit on authenticated replica connections. Other clients cannot log in and are disconnected after a second.
    private static let sessionsMax = 8
    private static let unauthenticatedMax = 32
    private static let authTimeoutMs = 1000

    fileprivate let loop: EventLoop
    fileprivate let scope: RoleScope
    fileprivate let log: NodeLog
    fileprivate let journal: Journal
    package let login: Login
    private let preAuthLimiter: PreAuthConnectionLimiter
    private var listener: Listener?
    private var sessions: [ObjectIdentifier: RelaySession] = [:]
    package private(set) var lastConnectionID: UInt32 = 0
    package var port: UInt16 { listener?.port ?? 0 }

    let window: ApplyWindow
    /// Called when sending has stopped before a bulk change, until the window approves it.
    var onBulkChange: (@LoopActor (BulkChange) -> Void)?

    /// Called when sending has stopped before rows whose tables are not known to have their shape.
    var onShapeCheck: (@LoopActor (ShapeCheck) -> Void)?
    /// Called before the database receives DDL.
    var onSchemaChanges: (@LoopActor ([(sequence: UInt64, scope: SchemaScope)]) -> Void)?
    /// Called when the journal does not contain the position that the database requested.
    package var onPositionMissing: (@LoopActor (Position) -> Void)?
    package var onJournalDamaged: (@LoopActor () -> Void)?

    /// Ports that unprivileged users cannot bind and that IANA has not assigned.
    private static let privilegedPorts: ClosedRange<UInt16> = 954...988

    /// - Parameter isOutlived: whether the database keeps running if this process is killed. It would then replicate
    ///   from any process that binds the port, so a privileged port is preferred.
    init(
        _ loop: EventLoop,
        _ scope: RoleScope,
        _ log: NodeLog,
        _ journal: Journal,
        _ window: ApplyWindow,
        isOutlived: Bool = false
    ) throws {
        self.window = window
        self.loop = loop
        self.scope = scope
        self.log = log
        self.journal = journal
        preAuthLimiter = PreAuthConnectionLimiter(loop, milliseconds: Self.authTimeoutMs)
        login = Login(user: Self.user, password: try Digests.randomHex(16))
        window.onOpened = { [weak self] in self?.sendToReplicas() }
        if isOutlived {
            for port in Self.privilegedPorts.shuffled() where listener == nil { listener = try? listen(on: port) }
            guard listener == nil else { return }
            log.warning(
                """
                local binlog server: should this node be killed, another user of the machine could take its port and \
                feed the database; give the node CAP_NET_BIND_SERVICE
                """
            )
        }
        listener = try listen(on: 0)
    }

    private func listen(on port: UInt16) throws -> Listener {
        try Listener(loop, host: "127.0.0.1", port: port) { [weak self] in
            self?.startSession($0)
        } exhausted: { [log] _ in
            log.warning("local binlog server: no descriptor left for the database's replica")
        }
    }

    private func startSession(_ descriptor: Int32) {
        let channel = Channel(loop, descriptor)
        lastConnectionID &+= 1
        do {
            let session = try RelaySession(self, channel, connectionID: lastConnectionID)
            try channel.start(session)
            sessions[ObjectIdentifier(session)] = session
            preAuthLimiter.register(session, slotsMax: Self.unauthenticatedMax) { [unowned session] _ in session.close()
            }
            session.begin()
        } catch {
            log.warning("local binlog server: the database's replica could not be served", ["error": "\(error)"])
            channel.close()
        }
    }

    private func sendToReplicas() {
        for session in sessions.values { session.sendJournalData() }
    }

    fileprivate func report(_ change: BulkChange) {
        if change.gtid.sequence > window.options.approvedSequence { onBulkChange?(change) }
    }

    /// Records a successful login. Returns false if the session limit is exceeded, which only the database itself can
    /// cause.
    fileprivate func sessionAuthenticated(_ session: RelaySession) -> Bool {
        preAuthLimiter.unregister(session)
        return sessions.count - preAuthLimiter.count <= Self.sessionsMax
    }

    fileprivate func sessionEnded(_ session: RelaySession) {
        preAuthLimiter.unregister(session)
        sessions[ObjectIdentifier(session)] = nil
    }

    /// Stops the database's replication if its source is a local binlog server. Replication from any other source is
    /// left unchanged.
    package static func disconnectReplica(_ database: LocalDatabase, done: @escaping LocalDatabase.ResultHandler<Void>)
    {
        database.replica.disconnect(ifUserIs: user, done: done)
    }

    package func close() {
        listener?.close()
        for session in sessions.values { session.close() }
    }
}

/// One connection of the database's replica.
@LoopActor private final class RelaySession: ChannelHandler {
    /// The timeout for logging in and requesting the binlog dump. An idle connection is closed after it.
    private static let dumpRequestTimeoutMs = 10_000
    private static let cachedReadsMax = 4
    private static let readQueue = DispatchQueue(label: "ddbnode.relay-read")

    /// A strong reference, because the channel can still deliver events after the server's owner has released it.
    private let server: LocalBinlogServer
    private let channel: Channel
    private var session: ReplicaSession
    private var packetReader = PacketReader(payloadBytesMax: ReplicaSession.payloadBytesMax)
    private var reader: JournalReader?
    private var isAuthenticated = false
    private var isReading = false
    private var isPumping = false
    private var heartbeatIntervalMs = 0
    private var lastSentMs = 0

    package init(_ endpoint: LocalBinlogServer, _ channel: Channel, connectionID: UInt32) throws {
        self.server = endpoint
        self.channel = channel
        let login = endpoint.login
        let salt = try Digests.randomBytes(20).map { $0 == 0 ? 1 : $0 }
        session = ReplicaSession(
            serverVersion: "10.11.0-MariaDB-ddbnode",
            connectionID: connectionID,
            salt: salt,
            masterServerID: RelaySession.masterServerID
        ) { user, salt, response in
            Digests.constantTimeEquals(user, Array(login.user.utf8))
                && Digests.verifiesNativePassword(Array(login.password.utf8), salt: salt, response: response)
        }
    }

    /// A server ID that no node uses, even before it is assigned a node ID. The database only checks that it differs
    /// from its own.
    private static let masterServerID = UInt32.max - 1

    package func begin() {
        perform(session.started())
        server.scope.after(milliseconds: Self.dumpRequestTimeoutMs) { [weak self] in
            guard let self, self.reader == nil else { return }
            self.channel.close()
        }
    }

    package func received(_ bytes: UnsafeRawBufferPointer) {
        packetReader.append(bytes)
        let now = Int64(WallClock.unixTimeMs() / 1000)
        do throws(PacketError) {
            while channel.isOpen,
                let actions = try packetReader.next({ payload, sequence in
                    session.received(payload: payload, sequence: sequence, now: now)
                })
            {
                perform(actions)
                if !isAuthenticated, session.isAuthenticated {
                    isAuthenticated = true
                    if !server.sessionAuthenticated(self) { channel.close() }
                }
            }
        } catch {
            server.log.warning(
                "local binlog server: the database's replica sent an invalid packet",
                ["error": "\(error)"]
            )
            channel.close()
        }
    }

    private func perform(_ actions: [ReplicaSession.Action]) {
        for action in actions {
            switch action {
            case .send(let bytes): channel.write(bytes)
            case .startDump(let request): startDump(request)
            case .disconnect(let problem):
                if problem != .quit {
                    server.log.warning("local binlog server: connection ended", ["why": "\(problem)"])
                }
                channel.closeWhenSent()
            }
        }
    }

    private func startDump(_ request: DumpRequest) {
        server.log.debug("local binlog server: the database replicates", ["after": request.position.description])
        reader = JournalReader(
            directory: server.journal.directory,
            after: request.position,
            serverID: Self.masterServerID,
            sequence: request.firstPacketSequence
        )
        reader?.planner = ApplyPlanner(checksum: Digests.crc32)
        reader?.shapeGate = ShapeGate(after: request.position)
        server.window.update()
        heartbeatIntervalMs = Int(request.heartbeatPeriodNanoseconds / 1_000_000)
        lastSentMs = EventLoop.nowMs()
        scheduleHeartbeat()
        sendJournalData()
    }

    /// Sends the journal's data as fast as the replica consumes it.
    package func sendJournalData() {
        // A write can re-enter this function if the replica accepts all the bytes at once.
        guard let reader, !isReading, !isPumping else { return }
        isPumping = true
        defer { isPumping = false }
        server.window.configure(reader)
        let index = server.journal.index
        let limit = server.window.lastSendableSequence
        // Recent writes are in the page cache. A larger backlog is read on the queue, so that the loop stays
        // responsive.
        for _ in 0..<Self.cachedReadsMax {
            guard channel.isOpen, !channel.isOutputFull, let packets = reader.readCached(index, upTo: limit) else {
                break
            }
            send(packets)
        }
        guard channel.isOpen, !channel.isOutputFull else { return }
        guard reader.hasUnreadData(in: index, upTo: limit) else {
            if let check = reader.shapeCheck { server.onShapeCheck?(check) }
            if let change = reader.unapprovedChange {
                server.scope.after(milliseconds: 0) { [server] in server.report(change) }
            }
            return
        }
        isReading = true
        server.loop.run(on: Self.readQueue) {
            Result { () throws(JournalReadProblem) in try reader.read(index, upTo: limit) }
        } done: { [self] in
            handleReadResult($0)
        }
    }

    private func handleReadResult(_ result: Result<[UInt8], JournalReadProblem>) {
        isReading = false
        guard channel.isOpen else { return }
        switch result {
        case .success(let packets):
            send(packets)
            sendJournalData()
        case .failure(let problem):
            server.log.error("local binlog server: the journal can't be read", ["error": "\(problem)"])
            switch problem {
            case .positionNotInJournal(let position): server.onPositionMissing?(position)
            case .damaged: server.onJournalDamaged?()
            case .system: break
            }
            channel.close()
        }
    }

    private func send(_ packets: [UInt8]) {
        if let reader, !reader.schemaChanges.isEmpty {
            server.onSchemaChanges?(exchange(&reader.schemaChanges, with: []))
        }
        lastSentMs = EventLoop.nowMs()
        channel.write(packets)
    }

    private func scheduleHeartbeat() {
        guard heartbeatIntervalMs > 0 else { return }
        server.scope.after(milliseconds: heartbeatIntervalMs) { [weak self] in self?.sendHeartbeatIfIdle() }
    }

    private func sendHeartbeatIfIdle() {
        guard channel.isOpen else { return }
        let isSilent = EventLoop.nowMs() - lastSentMs >= heartbeatIntervalMs && channel.unsentBytes == 0
        if let reader, !isReading, !reader.isWithinEvent, !reader.fileName.isEmpty, isSilent {
            channel.write(reader.makeHeartbeatPacket())
        }
        scheduleHeartbeat()
    }

    package func outputDrained() { sendJournalData() }
    package func inputEnded() { channel.close() }
    package func channelClosed(_ end: ChannelCloseReason) { server.sessionEnded(self) }
    package func close() { channel.close() }
}
