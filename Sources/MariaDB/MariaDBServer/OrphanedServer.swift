import CSystem
import Glibc
import SystemIO

/// Stops a mariadbd that an earlier node process left running in this data directory.
enum OrphanedServer {
    /// Stops every process that uses these files, and returns their PIDs.
    /// The caller must hold the directory lock, which proves that no running node owns those processes.
    static func stopAll(_ paths: ServerPaths, graceMs: UInt64) throws(MariaDBServerError) -> [Int32] {
        var stopped: [Int32] = []
        for directory in [paths.dataDirectory, paths.initializationDirectory] {
            for pid in processes(workingOn: directory) where try stop(pid, on: directory, graceMs: graceMs) {
                stopped.append(pid)
            }
        }
        return stopped
    }

    /// Returns the processes that have a `--datadir` argument and this directory as their working directory.
    /// Directories are compared by inode, because the same path in another container is a different directory.
    private static func processes(workingOn directory: String) -> [Int32] {
        System.entries(of: "/proc").compactMap { Int32($0) }.filter {
            $0 != getpid() && usesDataDirectory($0, on: directory)
        }
    }

    private static func usesDataDirectory(_ pid: Int32, on directory: String) -> Bool {
        guard let line = System.read("/proc/\(pid)/cmdline", bytesMax: 64 << 10) else { return false }
        let option = Array("--datadir=".utf8)
        guard line.split(separator: 0).contains(where: { $0.starts(with: option) }) else { return false }
        var own = stat()
        var theirs = stat()
        return stat(directory, &own) == 0 && stat("/proc/\(pid)/cwd", &theirs) == 0 && own.st_dev == theirs.st_dev
            && own.st_ino == theirs.st_ino
    }

    private static func stop(_ pid: Int32, on directory: String, graceMs: UInt64) throws(MariaDBServerError) -> Bool {
        let descriptor = ddb_process_descriptor(pid)
        if descriptor < 0 { return false }
        defer { close(descriptor) }
        // Check again, because the PID may have been reused before the pidfd was opened.
        guard usesDataDirectory(pid, on: directory) else { return false }
        for (signal, waitMs) in [(SIGTERM, graceMs), (SIGKILL, 10_000)] {
            if ddb_signal_process(descriptor, signal) != 0, errno != ESRCH {
                throw .system(trying: "stop the orphaned database process", path: String(pid), code: errno)
            }
            if WaitOutcome.waitForFirst(stop: nil, exitOf: descriptor, untilMs: MonotonicClock.nowMs() + waitMs)
                == .exit
            {
                return true
            }
        }
        throw .system(trying: "stop the orphaned database process", path: String(pid), code: ETIMEDOUT)
    }
}
