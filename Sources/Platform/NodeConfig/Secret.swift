import Glibc

/// Sensitive bytes, such as the cluster secret or a password. Every textual representation shows only the length.
package struct Secret: Sendable, Hashable, CustomStringConvertible, CustomDebugStringConvertible, CustomReflectable {
    /// The maximum length of a secret or password, in bytes.
    package static let bytesMax = 1024

    package let bytes: [UInt8]

    package init(bytes: [UInt8]) { self.bytes = bytes }

    package var description: String { "(hidden, \(bytes.count) bytes)" }
    package var debugDescription: String { description }
    package var customMirror: Mirror { Mirror(self, children: []) }
}

/// Reads a file that contains only a secret and is accessible only to its owner.
package enum SecretFile {
    /// The reason why a secret file was rejected.
    package struct Refusal: Error, Equatable, CustomStringConvertible {
        package let description: String

        package init(description: String) { self.description = description }
    }

    /// Returns the file's contents without the trailing line ending.
    ///
    /// Rejects a file that another user owns, that grants group or other permissions, or that is empty or longer than `Secret.bytesMax`.
    package static func read(_ path: String) throws(Refusal) -> Secret {
        let content: FileContent
        do throws(FileContent.Failure) {
            content = try FileContent.read(path, bytesMax: Secret.bytesMax + 2)
        } catch {
            throw Refusal(description: "\(quoted(path)) \(error.explanation)")
        }
        guard !content.isAccessibleToOthers else {
            throw Refusal(description: "\(quoted(path)) may be opened by others than its owner: chmod 600 it")
        }
        // Root is exempt, so that it can check files intended for another user's node.
        guard !content.isOwnedByAnotherUser || geteuid() == 0 else {
            throw Refusal(description: "\(quoted(path)) belongs to another user: chown it to the one that the node runs as")
        }
        var bytes = content.bytes
        if bytes.last == UInt8(ascii: "\n") { bytes.removeLast() }
        if bytes.last == UInt8(ascii: "\r") { bytes.removeLast() }
        guard (1...Secret.bytesMax).contains(bytes.count) else {
            throw Refusal(description: "\(quoted(path)) must hold 1 to \(Secret.bytesMax) bytes, holds \(bytes.count)")
        }
        return Secret(bytes: bytes)
    }
}
