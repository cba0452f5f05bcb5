import ClusterModel
import Glibc
import SystemIO

/// The only launcher of mariadbd, for the node's private server and for scratch servers.
struct ServerProcess {
    enum StartOutcome {
        case ready(version: String)
        case exit, stop, timeout
    }

    /// An upper bound for startup, far beyond any expected crash recovery.
    private static let startTimeoutMsMax: UInt64 = 3_600_000
    private static let readyProbeIntervalMs: UInt64 = 25

    let child: ChildProcess
    let log: ServerLog

    /// The server reads no option file but `secretsFile`, which this writes if any of the settings is secret. Every
    /// local user can read a command line. The server reads the file again when it installs a plugin.
    ///
    /// - Parameter optionFiles: arguments that select other option files instead.
    init(
        _ programs: MariaDBPrograms,
        _ options: [String],
        secretsOf settings: [ServerSetting],
        secretsFile: String,
        optionFiles: [String]? = nil,
        variables: [String: String?] = [:],
        in directory: String,
        output: Int32 = -1,
        log: ServerLog
    ) throws(MariaDBServerError) {
        let secrets: [String] = settings.filter(\.isSecret).map {
            "\($0.name)=\(Quoting.stringLiteral($0.value, in: "\""))\n"
        }
        if !secrets.isEmpty { try System.writeOwnerOnlyFile(secretsFile, "[mysqld]\n" + secrets.joined()) }
        // These two work only as the first argument.
        let first: [String] = optionFiles ?? [secrets.isEmpty ? "--no-defaults" : "--defaults-file=\(secretsFile)"]
        let arguments: [String] = first + options + Arguments.runAsRootOption()
        let command: ProcessCommand = ProcessCommand(
            try programs.server(),
            arguments,
            environment: variables,
            in: directory
        )
        child = try System.start(command, output: output, log: log)
        self.log = log
    }

    /// Waits for the handshake. The timeout restarts whenever the log grows, as it does during crash recovery.
    func waitUntilReady(socket: String, stop: StopRequest, silenceMs: UInt64) -> StartOutcome {
        let beganMs: UInt64 = MonotonicClock.nowMs()
        var grewMs: UInt64 = beganMs
        var logBytes: Int = log.sizeBytes
        var connection: Int32?
        defer { if let connection { close(connection) } }
        while true {
            if connection == nil { connection = Greeting.connect(to: socket) }
            let probeUntilMs: UInt64 = MonotonicClock.nowMs() + Self.readyProbeIntervalMs
            switch child.wait(stop: stop, readable: connection ?? -1, untilMs: probeUntilMs) {
            case .exit: return .exit
            case .stop: return .stop
            case .readable:
                if let open = connection {
                    if let version = Greeting.version(from: open) { return .ready(version: version) }
                    close(open)
                    connection = nil
                    if stop.wait(ms: Self.readyProbeIntervalMs) { return .stop }
                }
            case .timeout: break
            }
            let nowMs: UInt64 = MonotonicClock.nowMs()
            if log.sizeBytes != logBytes {
                logBytes = log.sizeBytes
                grewMs = nowMs
            }
            if nowMs - grewMs > silenceMs || nowMs - beganMs > Self.startTimeoutMsMax { return .timeout }
        }
    }
}
