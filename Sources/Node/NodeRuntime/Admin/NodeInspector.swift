import AdminAPI
import Backup
import ClusterConfig
import ClusterModel
import Consensus
import DataDirectory
import Dispatch
import EventLoop
import Glibc
import LocalDatabase
import MariaDBServer
import NodeConfig
import NodeCore
import NodeLogging
import SessionRuntime
import SystemIO

/// Implements `.inspect` and `.reach`.
@LoopActor struct NodeInspector {
    private static let diskQueue = DispatchQueue(label: "ddbnode.inspect")
    private static let connectTimeoutMs: Int = 2000
    private static let diskTimeoutMs: Int = 10_000

    let context: NodeContext
    let keeper: ConfigurationKeeper
    let tester: RepositoryTester
    let address: @LoopActor (Member) -> NodeAddress

    /// Succeeds if a connection can be opened.
    func reach(_ target: NodeAddress, _ done: @escaping @LoopActor (StepResult) -> Void) {
        // The first lookup of a name can take longer than a connection may, and would then look like a closed port.
        HostAddresses.shared.resolve(target.host, .lookUpFirst, on: context.loop) { answer in
            if case .failure(let error) = answer { return done(.failure(StepFailure(error.reason))) }
            connect(to: target, done)
        }
    }

    private func connect(to target: NodeAddress, _ done: @escaping @LoopActor (StepResult) -> Void) {
        // The closure keeps the dialer until it has finished.
        var dialer: Dialer?
        dialer = Dialer(
            context.loop,
            for: context,
            host: target.host,
            port: target.port,
            timeoutMs: Self.connectTimeoutMs
        ) { _, result in
            _ = dialer.take()
            do throws(SystemError) { close(try result.get()) } catch {
                return done(.failure(StepFailure(error.reason)))
            }
            done(.succeeded)
        }
    }

    func run(sessionsAtRisk: [SessionReport.Risk], _ done: @escaping @LoopActor @Sendable (Inspection) -> Void) {
        let others: [Member] = context.membership.memberSet.members.filter { $0.id != context.id }
        var facts: Inspection = nodeFacts
        let counts: [String: Int] = Dictionary(sessionsAtRisk.map { ($0.description, 1) }, uniquingKeysWith: +)
        for (name, count) in counts.sorted(by: <).prefix(Inspection.tablesListedMax) {
            facts[.sessionsAtRisk, name] = "\(count)"
        }
        var pendingCount: Int = others.count
        guard pendingCount > 0 else { return addMachineFacts(to: facts, done) }
        for member in others {
            let target: NodeAddress = address(member)
            connect(to: target) { result in
                facts[.unreachable, "\(member.id)"] = result.failure?.description
                if result.failure != nil { facts[.unreachableAddress, "\(member.id)"] = target.description }
                pendingCount -= 1
                if pendingCount == 0 { addMachineFacts(to: facts, done) }
            }
        }
    }

    private func addMachineFacts(to known: Inspection, _ done: @escaping @LoopActor @Sendable (Inspection) -> Void) {
        let directory = context.directory.path
        let programs: MariaDBPrograms = MariaDBPrograms(server: context.settings.database.serverProgramPath)
        var unanswered: Inspection? = known
        // The database and the repository would wait for the same disk.
        let timer: TimerID = context.loop.after(milliseconds: context.probe.isDiskStalled ? 0 : Self.diskTimeoutMs) {
            guard var facts = unanswered.take() else { return }
            facts[.error, "disk"] = "it completes no write"
            finish(facts, done)
        }
        guard !context.probe.isDiskStalled else { return }
        context.loop.run(on: Self.diskQueue) {
            var facts = known
            facts[.memoryBytes] = facts[.memoryBytes] ?? MachineResources().memoryBytes
            facts[.feature, "mariadb-backup"] = (try? programs.backup()).map { _ in "program" }
            facts[.fileBytes] = Self.snapshotBytes(in: directory + "/mariadb")
            do throws(SystemError) { facts[.fsyncMicroseconds] = try Self.measureSync(in: directory) } catch {
                facts[.error, "disk"] = "\(error)"
            }
            return facts
        } done: { facts in
            guard unanswered.take() != nil else { return }
            context.loop.cancel(timer)
            context.isWitness ? finish(facts, done) : addBackupFacts(to: facts, done)
        }
    }

    private var nodeFacts: Inspection {
        var facts = Inspection()
        var settings = context.settings
        settings.database.options = settings.database.options.map {
            DatabaseOption(name: $0.name, value: Inspection.redacted($0.value, ofVariable: $0.name))
        }
        for key in SettingKey.all { facts[.setting, key.path] = key.displayValue(settings) }
        facts[.memoryBytes] = settings.database.memoryBytes
        facts[.certificateDaysLeft] = context.certificateDaysLeft
        facts[.isDiskLow] = context.probe.diskSpace.map {
            $0.isLow(freeBytesMin: settings.limits.diskFreeBytesMin) ? 1 : 0
        }
        facts[.configurationVersion] = context.clusterConfiguration.revision
        let mismatch: String? = keeper.configuredSecretMismatch
        facts[.obstacle, "restart"] = mismatch == nil ? keeper.obstacleToRestart : nil
        facts[.obstacle, "other-secret"] = mismatch
        let copy: String = CredentialRotation.copyPath(in: context.directory.path)
        if let own = try? keeper.resolver.source.load().get().settings.cluster.secret,
            own.bytes != settings.cluster.secret?.bytes, FileIO.exists(copy)
        {
            facts[.obstacle, "secret"] = copy
        }
        if !settings.cluster.acceptedSecrets.isEmpty { facts[.obstacle, "rotation"] = "it is unfinished" }
        let features: [String: Bool] = [
            "mysql.listen": settings.mysql.listenMode != .off,
            "mysql.masterListen": settings.mysql.masterListenMode != .off,
            "mysql.socket": settings.mysql.socketPath != nil, "http.listen": settings.http.listenMode != .off,
            "tls.certificate": settings.tls.certificatePath != nil,
            "tls.authorities": settings.tls.caCertificatesPath != nil,
            "tls.revocations": settings.tls.revocationListsPath != nil,
            "tls.operators": !settings.tls.operatorCommonNames.isEmpty,
            "events.command": !settings.events.hookCommand.isEmpty,
            ClusterKeys.repository: settings.backup.repository != nil,
        ]
        facts[.alarms] = context.alarmReceiver != nil || !settings.events.hookCommand.isEmpty ? 1 : 0
        for (key, isPresent) in features where isPresent { facts[.feature, key] = "setting" }
        return facts
    }

    private func addBackupFacts(to known: Inspection, _ done: @escaping @LoopActor @Sendable (Inspection) -> Void) {
        guard context.settings.backup.repository != nil else { return addDatabaseFacts(to: known, done) }
        tester.testConfiguredRepository { result in
            var facts: Inspection = known
            do throws(ReplyError) { facts[.fingerprint, "backup"] = try result.get() } catch {
                facts[.obstacle, "backup"] = error.messageText
            }
            addDatabaseFacts(to: facts, done)
        }
    }

    private func addDatabaseFacts(to known: Inspection, _ done: @escaping @LoopActor @Sendable (Inspection) -> Void) {
        DatabaseSurvey.run(context.database) { result in
            var facts = known
            switch result {
            case .failure(let error): facts[.error, "database"] = error.reason
            case .success(let survey):
                for (name, value) in survey.variables { facts[.variable, name] = value }
                for (table, fix) in survey.keylessTables.prefix(Inspection.tablesListedMax) {
                    facts[.keyless, table.name] = table.engine
                    facts[.keylessFix, table.name] = fix
                }
                for table in survey.nonTransactionalTables.prefix(Inspection.tablesListedMax) {
                    facts[.nonTransactional, table.name] = table.engine
                }
                facts[.keylessTableCount] = survey.keylessTables.count
                facts[.nonTransactionalTableCount] = survey.nonTransactionalTables.count
                for table in survey.divergingTables.prefix(Inspection.tablesListedMax) {
                    facts[.diverging, table.name] = table.problem
                }
                facts[.divergingTableCount] = survey.divergingTables.count
                for name in survey.plugins { facts[.feature, name] = "plugin" }
                if survey.usesPAMHelper, context.database.isPrivate, Sandbox.forbidsNewPrivileges {
                    facts[.obstacle, "pam"] = "auth_pam"
                }
                facts[.tableBytes] = survey.innoDBBytes
            }
            DatabaseSurvey.listLocalUsers(context.database) { accounts in
                for (user, host) in accounts { facts[.account, "\(user)@\(host)"] = host }
                finish(facts, done)
            }
        }
    }

    private func finish(_ known: Inspection, _ done: @LoopActor (Inspection) -> Void) {
        var facts = known
        facts[.unixTimeMs] = Int(WallClock.unixTimeMs())
        done(facts)
    }

    /// The size of the database's directories and system tablespaces, which leaves out its logs.
    private nonisolated static func snapshotBytes(in directory: String) -> Int? {
        func size(_ path: String) -> Int {
            var status = stat()
            return stat(path, &status) == 0 ? Int(status.st_size) : 0
        }
        return (try? FileIO.entryNames(in: directory))?.reduce(0) { sum, name in
            let path = directory + "/" + name
            if let files = try? FileIO.entryNames(in: path) { return files.reduce(sum) { $0 + size(path + "/" + $1) } }
            return sum + (name.hasPrefix("ibdata") || name.hasPrefix("undo") ? size(path) : 0)
        }
    }

    private nonisolated static func measureSync(in directory: String) throws(SystemError) -> Int {
        let path = directory + "/sync.test"
        let descriptor = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw SystemError("open \(path)") }
        defer { close(descriptor) }
        unlink(path)
        var times: [Int] = []
        let start: ContinuousClock.Instant = .now
        while times.count < 21, start.duration(to: .now) < .seconds(2) {
            let before = ContinuousClock.now
            try FileIO.write([UInt8](repeating: 0, count: 4096), to: descriptor)
            guard fdatasync(descriptor) == 0 else { throw SystemError("fdatasync") }
            times.append(Int(before.duration(to: .now) / .microseconds(1)))
        }
        return times.isEmpty ? 0 : times.sorted()[times.count / 2]
    }
}
