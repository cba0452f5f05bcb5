import CSystem
import EventLoop
import Glibc
import NodeCore
package import SystemIO

/// Descriptors that clients leave to the node itself: its links, its connections to the database, its files.
///
/// The system gives out the lowest number that is free. So while clients never keep one of the highest numbers, these stay for others.
package enum DescriptorReserve {
    package static var size: Int { min(256, limit / 4) }

    private static var limit: Int { Int(clamping: max(0, ddb_descriptor_limit())) }

    package static func has(_ descriptor: Int32) -> Bool { Int(descriptor) >= limit - size }

    /// For a connection that a client's session makes: closed, and an error, where it would be one of the reserve.
    package static func leave(_ descriptor: Int32) throws(SystemError) -> Int32 {
        guard has(descriptor) else { return descriptor }
        close(descriptor)
        throw SystemError("connect", EMFILE)
    }
}
