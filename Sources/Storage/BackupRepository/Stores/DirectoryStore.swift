import BlockingClient
import Glibc
import SystemIO

/// A directory, which is usually a mounted share.
struct DirectoryStore: ObjectStore {
    let root: String

    var recheckPausesMs: [Int] { [0] }

    private func failure(_ error: SystemError) -> OperationFailure {
        OperationFailure(
            """
            the repository \(root) cannot be used: \(error); check its space, its owner, and the service's \
            ReadWritePaths
            """
        )
    }

    func put(_ name: String, _ bytes: [UInt8]) throws(OperationFailure) {
        // Without this check, objects would fill the local disk under the mount point of a share that has gone.
        let mayComeFirst: Bool = name == repositoryHeaderName || name.hasPrefix(ProbeObjects.prefix)
        guard mayComeFirst || FileIO.exists(root + "/" + repositoryHeaderName) else {
            throw OperationFailure("the repository \(root) has disappeared; check that it is mounted")
        }
        let path: String = root + "/" + name
        let directory: String = String(path[..<(path.lastIndex(of: "/") ?? path.endIndex)])
        let temporary: String = "\(directory)/.\(UInt64.random(in: 0 ... .max))"
        do throws(SystemError) {
            if !FileIO.exists(directory) { try FileIO.createDirectories(directory, mode: 0o700) }
            let descriptor: Int32 = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
            guard descriptor >= 0 else { throw SystemError("open in \(directory)") }
            defer { close(descriptor) }
            try FileIO.write(bytes, to: descriptor)
            guard fsync(descriptor) == 0, rename(temporary, path) == 0 else { throw SystemError("write \(path)") }
            try FileIO.syncDirectory(directory)
        } catch {
            unlink(temporary)
            throw failure(error)
        }
    }

    func get(_ name: String) throws(OperationFailure) -> [UInt8]? {
        do throws(SystemError) { return try FileIO.readAll(root + "/" + name, bytesMax: objectBytesMax) } catch {
            // A stray file has the name of a directory.
            guard error.code == ENOTDIR, name != repositoryHeaderName else { throw failure(error) }
            return nil
        }
    }

    func list(_ directory: String, after name: String, continuing token: String?) throws(OperationFailure) -> ObjectPage
    {
        do throws(SystemError) {
            let names: [String] = try FileIO.entryNames(in: root + "/" + directory)
            return ObjectPage(names: names.filter { !$0.hasPrefix(".") && $0 > name }.sorted())
        } catch {
            guard error.code == ENOENT || error.code == ENOTDIR else { throw failure(error) }
            return ObjectPage(names: [])
        }
    }

    func remove(_ name: String) throws(OperationFailure) {
        // An interrupted write leaves a hidden file, which would keep its directory from being removed.
        let entries: [String] = (try? FileIO.entryNames(in: root + "/" + name)) ?? []
        if entries.allSatisfy({ $0.hasPrefix(".") }) { for entry in entries { unlink("\(root)/\(name)/\(entry)") } }
        guard Glibc.remove(root + "/" + name) == 0 || [ENOENT, ENOTDIR, ENOTEMPTY].contains(errno) else {
            throw failure(SystemError("remove \(name)"))
        }
    }
}
