import Glibc

/// A failed system call and its errno.
package struct SystemError: Error, Hashable, Sendable, CustomStringConvertible {
    package let systemCall: String
    package let code: Int32

    package init(_ call: String, _ code: Int32 = errno) {
        self.systemCall = call
        self.code = code
    }

    package var reason: String { String(cString: strerror(code)) }
    package var description: String { "\(systemCall): \(reason)" }
}
