import CSystem
import Glibc
package import SystemIO

/// The file descriptors that are reserved for the node's peer links, database connections and files.
///
/// The kernel allocates the lowest free number. Clients never keep one of the highest numbers, so those remain
/// available to the node.
package enum DescriptorReserve {
    package static var reservedCount: Int { reservedCount(of: processLimit) }

    private static func reservedCount(of limit: Int) -> Int { min(256, limit / 4) }

    private static var processLimit: Int { Int(clamping: max(0, ddb_descriptor_limit())) }

    package static func isReserved(_ descriptor: Int32) -> Bool {
        let limit: Int = processLimit
        return Int(descriptor) >= limit - reservedCount(of: limit)
    }

    /// Returns the descriptor unchanged if it is not reserved. Otherwise closes it and throws EMFILE.
    package static func requireUnreserved(_ descriptor: Int32) throws(SystemError) -> Int32 {
        guard isReserved(descriptor) else { return descriptor }
        close(descriptor)
        throw SystemError("connect", EMFILE)
    }
}
