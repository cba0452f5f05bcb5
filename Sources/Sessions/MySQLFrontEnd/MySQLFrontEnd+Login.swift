import Authentication
import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol
import NodeConfig
import NodeCore
import SessionRuntime
import TLS
import TextProtocol

/// Authentication: the handshake response, the optional switch to TLS, and COM_CHANGE_USER.
extension MySQLFrontEnd {
    /// The size limit for packets before authentication. A client that has more than four times this buffered is
    /// disconnected.
    private static let loginPacketBytesMax = 64 << 10

    func readHandshakeResponse() {
        guard packetReader.allocatedBytes <= 4 * Self.loginPacketBytesMax else { return channel.close() }
        do {
            guard
                let (result, sequence) = try packetReader.next({ payload, sequence in
                    (Result { try HandshakeResponse(payload: payload) }, sequence)
                }
                )
            else { return }
            let response = try result.get()
            if response.isSSLRequest, channel.transport == nil,
                let transport = service.environment.sharedState.encryption.makeIncomingTransport()
            {
                return channel.acceptTLS(by: transport, packetReader.drainRemainingBytes())
            }
            guard !response.isSSLRequest else { throw TruncatedPayloadError() }
            logIn(response, sequence)
        } catch {
            refuse(
                ReplyError(
                    number: 1043,
                    state: "08S01",
                    message: Array(
                        """
                        Bad handshake: this port speaks MariaDB's own protocol; the text protocol is at \
                        \(service.environment.node.advertisedAddress)
                        """
                        .utf8
                    )
                ),
                sequence: 2
            )
        }
    }

    func readAuthResponse(_ handshake: ClientHandshake) {
        guard packetReader.allocatedBytes <= 4 * Self.loginPacketBytesMax else { return channel.close() }
        guard handshake.awaitsResponse else { return }
        do throws(PacketError) {
            _ = try packetReader.next { payload, sequence in
                handshake.responseReceived([UInt8](payload), sequence: sequence)
            }
        } catch {
            channel.close()
        }
    }

    private func refuse(_ error: ReplyError, sequence: UInt8) {
        state = .closing
        if !service.environment.disconnects(insteadOf: error) {
            replies.send(MySQLError(error).packet.payload, sequence: sequence)
        }
        replies.closeWhenSent()
    }

    private static let tlsRequiredError = ReplyError(
        number: 1045,
        state: "28000",
        message: Array(
            #"Access denied: this node takes clients by TLS alone (tls.clients is "require"); connect with TLS"#.utf8
        )
    )

    private func logIn(_ response: HandshakeResponse, _ sequence: UInt8) {
        guard service.environment.sharedState.encryption.meetsTLSRequirement(channel) else {
            return refuse(Self.tlsRequiredError, sequence: sequence &+ 1)
        }
        replies.capabilities = response.capabilities.intersection(ServerCapabilities.capabilities)
        let options: LoginOptions
        do throws(ReplyError) {
            options = try loginOptions(response.capabilities, collationID: UInt16(response.collation))
        } catch {
            return refuse(error, sequence: sequence &+ 1)
        }
        guard service.environment.hasAccounts else {
            guard response.authResponse.isEmpty else { return refuse(.unexpectedPassword, sequence: sequence &+ 1) }
            state = .serving
            return queueSessionSetup(
                response.capabilities,
                options,
                database: response.database,
                sequence: sequence &+ 1
            )
        }
        let answer = nativeAnswer(response.authResponse, response.plugin)
        authenticate(
            response.user,
            response.attributes,
            answer,
            options,
            database: response.database,
            sequence: sequence
        ) { [self] error, sequence in
            if let error { return refuse(error, sequence: sequence) }
            queueSessionSetup(response.capabilities, options, database: response.database, sequence: sequence)
        }
    }

    /// Logs in to the database, and relays its challenges to the client. `done` receives the error, if any, and the
    /// next sequence number.
    private func authenticate(
        _ user: [UInt8],
        _ attributes: [UInt8],
        _ answer: NativePasswordResponse?,
        _ options: LoginOptions,
        database: [UInt8]?,
        sequence: UInt8,
        done: @escaping (ReplyError?, UInt8) -> Void
    ) {
        let handshake = ClientHandshake(attributes: attributes, answer, sequence: sequence) { [unowned self] in
            replies.send($0, sequence: $1)
        }
        handshake.isNodeSystemUser = !service.environment.isGateway && LocalSocket.isSameUser(channel.descriptor)
        state = .loggingIn(handshake)
        let finish: (ReplyError?) -> Void = { [self] error in
            guard channel.isOpen else { return }
            state = .serving
            if let salt = handshake.salt { salts.append(salt) }
            done(error, handshake.nextSequence)
            session.received(isInStep: false)
        }
        guard service.environment.isGateway else { return session.logIn(user: user, options, handshake, done: finish) }
        session.logInAtMaster(
            user: user,
            options,
            database: entersWithLogin(database) ? database : nil,
            saltSeed: saltSeed,
            handshake
        ) {
            [self] result in
            do throws(ReplyError) { mastersCertificateProof = try result.get() } catch { return finish(error) }
            finish(nil)
        }
    }

    /// A gateway saves a round trip. A name that is not ASCII is in the client's character set, and needs a statement.
    private func entersWithLogin(_ database: [UInt8]?) -> Bool {
        service.environment.isGateway && database?.allSatisfy { $0 < 0x80 } == true
    }

    private func nativeAnswer(_ answer: [UInt8], _ plugin: [UInt8]?) -> NativePasswordResponse? {
        plugin.map { $0.elementsEqual(Greeting.authPluginName.utf8) } ?? true
            ? NativePasswordResponse(salts: salts, answer: answer) : nil
    }

    private func loginOptions(_ capabilities: Capabilities, collationID: UInt16) throws(ReplyError) -> LoginOptions {
        var options = LoginOptions(
            countsFoundRows: capabilities.contains(.foundRows),
            sendsFiles: capabilities.contains(.localFiles),
            collation: try service.environment.handshakeCollations.collation(forID: collationID)
        )
        options.ignoresSpace = capabilities.contains(.ignoreSpace)
        options.isInteractive = capabilities.contains(.interactive)
        return options
    }

    /// Queues the requests that apply the client's options and initial database. Their result is the reply to the
    /// login.
    private func queueSessionSetup(
        _ capabilities: Capabilities,
        _ options: LoginOptions,
        database: [UInt8]?,
        sequence: UInt8
    ) {
        let database: [UInt8]? = entersWithLogin(database) ? nil : database
        session.allowMultipleStatements(capabilities.contains(.multiStatements))
        replies.sessionTracking = SessionTracking()
        var ready = ReplyEncoding(kind: .okPacket, firstSequence: sequence)
        ready.closesOnError = true
        ready.okPacketInfo = certificateProof()
        queuedRequests.append((.begin(options, isDriver: true), database == nil ? ready : .noReply))
        if let database { queuedRequests.append((.sql(SQLText.useStatement(database)), ready)) }
    }

    private func certificateProof() -> [UInt8] {
        if let mastersCertificateProof { return [1] + mastersCertificateProof.utf8 }
        guard let hash = channel.transport?.localCertificateHash, let credential = session.identity.verifiedCredential,
            let salt = salts.last
        else {
            return []
        }
        return [1] + LoginProofs.certificateProof(credential: credential, salt: salt, certificateHash: hash).utf8
    }

    // MARK: COM_CHANGE_USER

    /// As in MariaDB, this limit prevents password guessing on one connection.
    private static let failedUserChangesMax = 3

    func changeUser(_ change: ClientCommand.ChangeUser) {
        guard failedUserChangeCount < Self.failedUserChangesMax else { return refuse(1047, "08S01", "Unknown command") }
        let options: LoginOptions
        do throws(ReplyError) {
            options = try loginOptions(replies.capabilities, collationID: change.collation ?? 45)
        } catch {
            return enqueue(.malformed(error))
        }
        closeStatements()
        guard service.environment.hasAccounts else {
            guard change.authResponse.isEmpty else { return enqueue(.fatal(.unexpectedPassword)) }
            enqueue(.command(.reset), .noReply)
            return queueSessionSetup(replies.capabilities, options, database: change.database, sequence: 1)
        }
        pendingUserChanges.append((change, options))
        enqueue(.logInAgain, .noReply)
    }

    /// Performs the next queued COM_CHANGE_USER. All earlier requests have been answered, and later ones wait until the
    /// login has finished.
    func beginChangeOfUser() {
        guard !pendingUserChanges.isEmpty else { return session.answer([]) }
        let (change, options) = pendingUserChanges.removeFirst()
        let capabilities = replies.capabilities
        channel.resumeReading()
        authenticate(
            change.user,
            change.attributes,
            nativeAnswer(change.authResponse, change.plugin),
            options,
            database: change.database,
            sequence: 0
        ) {
            [self] error, sequence in
            if let error {
                failedUserChangeCount += 1
                guard session.identity.isLoggedIn else { return refuse(error, sequence: sequence) }
                replies.send(MySQLError(error).packet.payload, sequence: sequence)
            } else {
                queueSessionSetup(capabilities, options, database: change.database, sequence: sequence)
            }
            session.answer([])
        }
    }
}
