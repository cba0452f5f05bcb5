/// How a child process ended. The description continues a sentence whose subject is the program.
package enum ProcessExit: Equatable, Sendable, CustomStringConvertible {
    case exited(code: Int32)
    case killed(signal: Int32)
    case unknown

    init(waitStatus status: Int32) {
        self = status & 0x7F == 0 ? .exited(code: status >> 8 & 0xFF) : .killed(signal: status & 0x7F)
    }

    package var isSuccess: Bool { self == .exited(code: 0) }

    /// The exit code as a shell reports it.
    package var shellCode: Int32 {
        switch self {
        case .exited(let code): code
        case .killed(let signal): 128 + signal
        case .unknown: 127
        }
    }

    package var description: String {
        switch self {
        case .exited(let code): "ended with exit code \(code)"
        case .killed(let signal): "was killed by signal \(signal)"
        case .unknown: "ended in an unknown way"
        }
    }
}
