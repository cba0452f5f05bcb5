import Digests
import Glibc
import SystemIO

/// Returns 32 random bytes as hexadecimal digits.
func randomSecret() throws(CommandFailure) -> [UInt8] {
    do throws(Digests.RandomSourceError) { return Array(try Digests.randomHex(32).utf8) } catch {
        throw CommandFailure(error.description)
    }
}

/// Creates a file that only its owner can read. It never replaces one.
func createSecretFile(_ path: String, _ contents: [UInt8]) throws(CommandFailure) {
    do throws(SystemError) {
        let descriptor: Int32 = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw SystemError("open") }
        defer { close(descriptor) }
        try FileIO.write(contents, to: descriptor)
        guard fsync(descriptor) == 0 else { throw SystemError("fsync") }
    } catch { throw CommandFailure("nothing was changed, because \(path) cannot be written: \(error.reason)") }
}
