import Glibc
import JSONCoding

/// Sensitive bytes, such as the cluster secret or a password. Every textual representation shows only the length.
package struct Secret: Sendable, Hashable, CustomStringConvertible, CustomDebugStringConvertible, CustomReflectable {
    /// The maximum length of a secret or password, in bytes.
    package static let bytesMax = 1024

    package let bytes: [UInt8]
    /// The bytes as release 0.2.0 reads them. Its backup repositories still use these.
    package let untrimmedBytes: [UInt8]

    package init(bytes: [UInt8]) {
        self.bytes = bytes
        untrimmedBytes = bytes
    }

    package init(trimming bytes: [UInt8]) {
        self.bytes = Self.trimming(bytes)
        untrimmedBytes = bytes
    }

    /// Removes what editors add: a byte order mark, the final line ending, and blank last lines.
    package static func trimming(_ bytes: [UInt8]) -> [UInt8] {
        let text: ArraySlice<UInt8> = bytes.trimmingPrefix([0xEF, 0xBB, 0xBF])
        let blankStart: Int =
            text.lastIndex { ![0x0A, 0x0D, 0x20, 0x09].contains($0) }.map { $0 + 1 } ?? text.startIndex
        return Array(text[..<(text[blankStart...].firstIndex { $0 == 0x0A || $0 == 0x0D } ?? text.endIndex)])
    }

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

    /// The users who may read a file besides its owner.
    package enum Readers { case nobody, group, anyone }

    /// Returns the file's trimmed contents.
    ///
    /// Rejects a file that another user owns, that has further readers, or that is empty or longer than
    /// `Secret.bytesMax`.
    package static func read(_ path: String, readers: Readers = .nobody) throws(Refusal) -> Secret {
        let content: FileContent
        do throws(FileContent.Failure) {
            content = try FileContent.read(path, bytesMax: 2 * Secret.bytesMax)
        } catch {
            throw Refusal(description: "\(quoted(path)) \(error.explanation)")
        }
        guard readers == .anyone || (readers == .group ? content.mode & 0o027 == 0 : !content.isAccessibleToOthers)
        else {
            throw Refusal(description: "\(quoted(path)) may be opened by others than its owner: chmod 600 it")
        }
        // Root is exempt, so that it can check files intended for another user's node.
        guard readers == .anyone || !content.isOwnedByAnotherUser || geteuid() == 0 else {
            throw Refusal(
                description: "\(quoted(path)) belongs to another user: chown it to the one that the node runs as"
            )
        }
        var bytes = content.bytes
        if bytes.last == UInt8(ascii: "\n") { bytes.removeLast() }
        if bytes.last == UInt8(ascii: "\r") { bytes.removeLast() }
        let secret: Secret = Secret(trimming: bytes)
        guard (1...Secret.bytesMax).contains(secret.bytes.count) else {
            throw Refusal(
                description: "\(quoted(path)) must hold 1 to \(Secret.bytesMax) bytes, holds \(secret.bytes.count)"
            )
        }
        return secret
    }
}
