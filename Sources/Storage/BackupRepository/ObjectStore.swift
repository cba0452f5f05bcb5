import BlockingClient
import Glibc
import SystemIO

/// Named objects that appear completely or not at all. Every call blocks.
protocol ObjectStore: Sendable {
    func put(_ name: String, _ bytes: [UInt8]) throws(OperationFailure)
    /// Returns nil if there is no such object.
    func get(_ name: String) throws(OperationFailure) -> [UInt8]?
    /// Returns the sorted names of the objects and directories in a directory.
    func list(_ directory: String) throws(OperationFailure) -> [String]
    /// Removes an object or an empty directory, if it exists.
    func remove(_ name: String) throws(OperationFailure)
}

/// The limit on one object, which exceeds anything that a node writes.
let objectBytesMax: Int = 64 << 20

struct DirectoryStore: ObjectStore {
    let root: String

    private func failure(_ error: SystemError) -> OperationFailure {
        OperationFailure(
            "the repository \(root) cannot be used: \(error); check its space, its owner, and the service's ReadWritePaths"
        )
    }

    func put(_ name: String, _ bytes: [UInt8]) throws(OperationFailure) {
        let path = root + "/" + name
        let directory = String(path[..<(path.lastIndex(of: "/") ?? path.endIndex)])
        let temporary = "\(directory)/.\(UInt64.random(in: 0 ... .max))"
        do throws(SystemError) {
            if !FileIO.exists(directory) { try FileIO.createDirectories(directory, mode: 0o700) }
            let descriptor = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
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
            throw failure(error)
        }
    }

    func list(_ directory: String) throws(OperationFailure) -> [String] {
        do throws(SystemError) {
            return try FileIO.entryNames(in: root + "/" + directory).filter { !$0.hasPrefix(".") }.sorted()
        } catch {
            guard error.code == ENOENT else { throw failure(error) }
            return []
        }
    }

    func remove(_ name: String) throws(OperationFailure) {
        // An interrupted write leaves a hidden file, which would keep its directory from being removed.
        let entries = (try? FileIO.entryNames(in: root + "/" + name)) ?? []
        if entries.allSatisfy({ $0.hasPrefix(".") }) { for entry in entries { unlink("\(root)/\(name)/\(entry)") } }
        guard Glibc.remove(root + "/" + name) == 0 || [ENOENT, ENOTEMPTY].contains(errno) else {
            throw failure(SystemError("remove \(name)"))
        }
    }
}
