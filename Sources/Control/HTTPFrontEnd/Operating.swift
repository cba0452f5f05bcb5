import ClusterModel
import EventLoop
import HTTPProtocol
import Monitoring
import NodeConfig
import SessionRuntime
import TLS
import Telemetry
import TextProtocol

/// What operators alone may ask.
extension HTTPExchange {
    /// An open dashboard's rights are looked at again after this.
    private static let rightsMs = 30_000

    func perform(_ order: Order) {
        logIn { session in
            let wish: (command: Command, leader: NodeID?)
            do throws(ReplyError) { wish = try order.read(body: request.body, query: request.query) } catch { return refuse(error) }
            if let leader = wish.leader, leader != service.node.id {
                return refuse(.preconditionFailed, "this is node \(service.node.id), not \(leader); ask the master, which /cluster names")
            }
            session.core?.ifAdministrator { refusal in
                if refusal == nil { connection.liftDeadline() }
                // Also for who may not: the session refuses it, and puts that on record.
                session.run(wish.command) { result in
                    switch result {
                    case .success(let fields): connection.answer(HTTPResponse(order == .restart ? .accepted : .ok, .object(fields.map(\.member))))
                    case .failure(let error): refuse(error)
                    }
                }
            }
        }
    }

    // MARK: Who it is

    func ifOperator(_ body: @escaping (HTTPSession) -> Void) {
        logIn { session in session.core?.ifAdministrator { if let error = $0 { refuse(error) } else { body(session) } } }
    }

    private func logIn(_ body: @escaping (HTTPSession) -> Void) {
        guard !request.isOfOtherSite else { return refuse(.forbidden, "a page of another site has asked for this") }
        let session = HTTPSession(service, connection.channel)
        connection.abandon = session.end
        if let name = session.transport?.commonName, service.settings.tls.isOperator(name) {
            session.core?.standing = .certificate(name)
            return body(session)
        }
        guard service.settings.authentication == .accounts else {
            if session.remoteAddress == nil, request.namesAddress { return body(session) }
            return refuse(
                .forbidden, "this node has no accounts, so it is operated from its own machine, at 127.0.0.1, or by a certificate of tls.operators")
        }
        guard let (user, password) = request.credentials else {
            return refuse(ReplyError(.authRequired, "say who you are, by an account of the database: curl --user name"))
        }
        session.run(.auth(user: user, password: password)) { if case .failure(let error) = $0 { refuse(error) } else { body(session) } }
    }

    private func refuse(_ error: ReplyError) {
        let response = HTTPResponse(error.status, error: error.words)
        connection.answer(error.status == .unauthorized ? response.with("WWW-Authenticate", #"Basic realm="ddbnode", charset="UTF-8""#) : response)
    }

    // MARK: The dashboard's events

    func watch(_ session: HTTPSession) {
        let mailbox = Mailbox()
        var timer: TimerID?
        // A database that is down takes nobody's rights: that is when the page is needed.
        func checkLater() {
            timer = service.loop.after(milliseconds: Self.rightsMs) {
                guard session.core?.isAllowed ?? false, !service.common.encryption.hasRevoked(session.transport) else {
                    return connection.channel.close()
                }
                session.core?.ifAdministrator { error in
                    if let error, error.status != .unavailable { connection.channel.close() } else { checkLater() }
                }
            }
        }
        checkLater()
        connection.abandon = {
            service.loop.cancel(timer)
            mailbox.close()
            session.end()
        }
        let isAdded = service.loop.await { (isAdded: Bool) in
            guard isAdded else { return refuse(.unavailable, "\(LiveFeed.watchersMax) dashboards are open on this node already; use another node's") }
            connection.stream(HTTPResponse(.ok, type: "text/event-stream", body: nil).with("X-Accel-Buffering", "no"))
            pass(mailbox)
        }
        LoopActor.post { [feed = door.feed] in isAdded.give(feed.add(mailbox)) }
    }

    private func pass(_ mailbox: Mailbox) {
        let channel = connection.channel
        guard mailbox.isOpen, channel.outboundBytes < Mailbox.bytesMax else { return channel.close() }
        mailbox.take(
            service.loop.await { (bytes: [UInt8]) in
                channel.write(bytes)
                pass(mailbox)
            })
    }
}

extension ReplyError {
    fileprivate var status: HTTPStatus {
        let statuses: [(ProtocolErrorCode, HTTPStatus)] = [
            (.auth, .unauthorized), (.authRequired, .unauthorized), (.adminRefused, .forbidden), (.badRequest, .badRequest),
            (.notMaster, .preconditionFailed), (.unknownNode, .preconditionFailed),
        ]
        return statuses.first { code == .node($0.0) }?.1 ?? .unavailable
    }
}

extension ReplyField {
    fileprivate var member: (String, Document) {
        switch self {
        case .word(let word): (word, .flag(true))
        case .text(let name, let text): (name, .text(text))
        case .number(let name, let number): (name, .number(Int(clamping: number)))
        }
    }
}
