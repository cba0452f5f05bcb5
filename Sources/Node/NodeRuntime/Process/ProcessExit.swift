import Glibc
import NodeLogging

enum ExitCode {
    static let stopped: Int32 = 0
    static let failed: Int32 = 1
    static let usage: Int32 = 2
}

/// The reason why a node or a gateway cannot start.
struct StartProblem: Error, CustomStringConvertible {
    let explanation: String
    let code: Int32

    var description: String { explanation }
}

func flushLogsAndExit(_ code: Int32) -> Never {
    LogWriter.standardError.flush()
    AuditLog.shared.flush()
    AuditLog.slowQueryLog.flush()
    exit(code)
}
