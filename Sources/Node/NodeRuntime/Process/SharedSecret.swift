import Digests
import Glibc
import NodeConfig
import NodeLogging
import SystemIO

/// The cluster secret in a file that all nodes of one OS user on one machine share. The first node to start creates the
/// file.
enum SharedSecret {
    /// The reason why no secret is available, and the remedy.
    struct Problem: Error {
        let explanation: String
    }

    /// Returns the settings with the secret from `cluster.secretFile`, and creates that file if it is missing.
    static func loadOrCreate(_ settings: NodeSettings, log: NodeLog) throws(Problem) -> NodeSettings {
        guard settings.cluster.secret == nil, let path = settings.cluster.secretFile else { return settings }
        var settings = settings
        do {
            if try createSecretFile(path) {
                log.notice("the cluster secret was created; other nodes on this machine find it there", ["file": path])
            }
            settings.cluster.secret = try SecretFile.read(path)
        } catch {
            let why = (error as? SystemError).map { "\(path): \($0)" } ?? "\(error)"
            throw Problem(
                explanation: "there is no cluster secret, which authentication \"accounts\" needs: \(why); "
                    + "name a file with one as cluster.secretFile, the same on every node"
            )
        }
        return settings
    }

    /// Creates the file atomically. Returns false if it exists, which includes another node creating it concurrently.
    private static func createSecretFile(_ path: String) throws -> Bool {
        let folder = String(path[..<(path.lastIndex(of: "/") ?? path.startIndex)])
        guard mkdir(folder, 0o700) == 0 || errno == EEXIST else { throw SystemError("mkdir") }
        let draft = "\(path).\(getpid())"
        unlink(draft)
        let descriptor = open(draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw SystemError("open") }
        defer { unlink(draft) }
        let text = Array("\(try Digests.randomHex(32))\n".utf8)
        let isWritten = write(descriptor, text, text.count) == text.count && fsync(descriptor) == 0
        let problem = SystemError("write")
        close(descriptor)
        guard isWritten else { throw problem }
        if link(draft, path) == 0 { return true }
        guard errno == EEXIST else { throw SystemError("link") }
        return false
    }
}
