package import Digests
import Glibc
package import SystemIO

/// The node's small state files, which are read and replaced as a whole.
package enum TextFile {
    package static let bytesMax = 1 << 20

    /// A file's text, and whether a checksum verified it.
    package enum Content: Equatable {
        case checked(String)
        /// Written by a version without checksums, so the caller must validate it.
        case unchecked(String)
    }

    /// The reason a checksummed file cannot be used.
    package enum Problem: Error, CustomStringConvertible {
        case system(SystemError)
        case damaged(ChecksummedText.VerificationError)

        package var description: String {
            switch self {
            case .system(let error): "\(error)"
            case .damaged(let damage): "\(damage)"
            }
        }
    }

    /// Returns nil if the file does not exist. A file larger than `bytesMax` is an error and is not truncated.
    package static func read(_ path: String) throws(SystemError) -> String? {
        try readBytes(path).map { String(decoding: $0, as: UTF8.self) }
    }

    /// Reads a file written by `replaceChecksummed`, or by a release without checksums. Returns nil if the file does
    /// not exist.
    package static func readChecksummed(_ path: String) throws(Problem) -> Content? {
        let bytes: [UInt8]?
        do throws(SystemError) { bytes = try readBytes(path) } catch { throw .system(error) }
        guard let bytes else { return nil }
        do throws(ChecksummedText.VerificationError) {
            if let text = try ChecksummedText.verifiedText(of: bytes) { return .checked(text) }
        } catch {
            throw .damaged(error)
        }
        return .unchecked(String(decoding: bytes, as: UTF8.self))
    }

    private static func readBytes(_ path: String) throws(SystemError) -> [UInt8]? {
        try FileIO.readAll(path, bytesMax: bytesMax)
    }

    /// Like `replace`, but prepends a line with the length and checksum.
    package static func replaceChecksummed(_ path: String, with text: String) throws(SystemError) {
        try replace(path, with: ChecksummedText.addingHeader(text))
    }

    /// Replaces the file atomically and durably. A crash leaves the old content or the new, never a mix.
    package static func replace(_ path: String, with text: String) throws(SystemError) {
        try replace(path, withBytes: Array(text.utf8))
    }

    package static func replace(_ path: String, withBytes bytes: [UInt8]) throws(SystemError) {
        let new = path + ".new"
        let descriptor = open(new, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw SystemError("open \(new)") }
        do throws(SystemError) {
            defer { close(descriptor) }
            try FileIO.write(bytes, to: descriptor)
            guard fsync(descriptor) == 0 else { throw SystemError("fsync") }
        } catch {
            throw SystemError("\(error.systemCall) \(new)", error.code)
        }
        guard rename(new, path) == 0 else { throw SystemError("rename \(new)") }
        do throws(SystemError) { try FileIO.syncDirectory(parentDirectory(of: path)) } catch {
            throw SystemError("fsync \(parentDirectory(of: path))", error.code)
        }
    }

    package static func parentDirectory(of path: String) -> String {
        path.lastIndex(of: "/").map { $0 == path.startIndex ? "/" : String(path[..<$0]) } ?? "."
    }
}
