import Glibc
import SystemIO

enum ExitStatus: Error {
    case success
    /// The command line or configuration is invalid, and nothing was started.
    case usageError
    /// A subcommand finished with its own exit code.
    case subcommandExit(Int32)

    var code: Int32 {
        switch self {
        case .success: 0
        case .usageError: 2
        case .subcommandExit(let code): code
        }
    }
}

/// Writes a line to standard error.
func printError(_ text: String) { try? FileIO.write(Array((text + "\n").utf8), to: STDERR_FILENO) }
