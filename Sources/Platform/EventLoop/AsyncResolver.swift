package import Dispatch
import Glibc
package import SystemIO

/// Resolves host names without blocking the loop.
package enum AsyncResolver {
    package static let queue = DispatchQueue(label: "ddbnode.resolver", attributes: .concurrent)

    /// Resolves `host` to numeric addresses, in the order to try them. Calls `done` on the loop. Only the system resolver's timeout applies.
    package static func addresses(_ loop: EventLoop, host: String, done: @escaping (Result<[String], SystemError>) -> Void) {
        loop.run(
            on: queue, { Result { () throws(SystemError) in try Resolver.addresses(host: host, port: 0, passive: false).compactMap(\.numericHost) } },
            done: done)
    }
}

extension SocketAddress {
    /// The address in numeric form.
    fileprivate var numericHost: String? {
        var text = [CChar](repeating: 0, count: Int(NI_MAXHOST))
        let code = withPointer { getnameinfo($0, $1, &text, socklen_t(text.count), nil, 0, NI_NUMERICHOST) }
        guard code == 0 else { return nil }
        return String(decoding: text.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }
}
