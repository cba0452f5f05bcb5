package import ClusterModel

/// A server that accepts connections.
package struct RunningServer: Sendable, Equatable {
    /// The socket's path.
    package let socket: String
    package let pid: Int32
    /// The version from the handshake, such as `10.11.19-MariaDB-0+deb12u1-log`.
    package let version: String
    /// Nil if the program does not tell its version.
    package let files: SeriesRecord?
}

/// An unexpected exit of the server.
package struct ServerExit: Sendable, Equatable {
    /// A description of the exit, such as `was killed by signal 9`.
    package let explanation: String
    /// The end of the server's log, at most 15 lines.
    package let lastLogLines: [String]
    /// The delay until the restart, or nil if there will be none.
    package let restartInMs: UInt64?
    /// The number of consecutive failures, including this one. A minute of uptime resets the count.
    package let failuresInARow: Int
}

/// A lifecycle event of the private server. No retry follows `failed`. After `stop()`, the last event is always
/// `stopped`.
package enum ServerEvent: Sendable, Equatable {
    /// The server's files are being initialized for the first start.
    case creating
    /// A server that an earlier node process left running in this directory was stopped.
    case orphanStopped(pid: Int32)
    /// The installed server is of this series.
    case seriesFound(ServerSeries)
    case starting(pid: Int32)
    /// The server runs on files of an older series, which are upgraded before `ready`.
    case upgrading
    case ready(RunningServer)
    case exited(ServerExit)
    case failed(MariaDBServerError)
    case stopped
}
