import ClusterHarness
import Glibc

/// The wall clock that one node and its database see: the machine's, and as much more or less as its file says
/// (libfaketime).
struct WallClock {
    private static let library = "/usr/lib/\(machine)-linux-gnu/faketime/libfaketimeMT.so.1"
    private let file: String

    /// Fails where libfaketime is not there.
    init(in work: String) throws(Failure) {
        guard access(Self.library, R_OK) == 0 else {
            throw Failure("\(Self.library) is not there; install libfaketime")
        }
        file = work + "/clock"
        try set("+0")
    }

    /// `+1d`: a day ahead of the machine's.
    func set(_ offset: String) throws(Failure) { try Files.write(offset + "\n", to: file) }

    /// The command that runs another one under this clock. Its shell is there because the library, where it is the
    /// first that a process has of it, moves the environment, and a Swift program finds its arguments beside that.
    var command: [String] {
        [
            "env", "LD_PRELOAD=\(Self.library)", "FAKETIME_TIMESTAMP_FILE=\(file)", "FAKETIME_CACHE_DURATION=1",
            "FAKETIME_DONT_FAKE_MONOTONIC=1", "FAKETIME_DONT_RESET=1", "sh", "-c", #"exec "$0" "$@""#,
        ]
    }

    /// What the library left in shared memory of processes that are gone.
    func remove() {
        for name in Files.names(in: "/dev/shm")
        where name.hasPrefix("faketime_shm_") || name.hasPrefix("sem.faketime_sem_") {
            guard let pid = name.split(separator: "_").last.flatMap({ pid_t($0) }), kill(pid, 0) != 0 else { continue }
            unlink("/dev/shm/\(name)")
        }
    }

    private static var machine: String {
        var names = utsname()
        uname(&names)
        return withUnsafePointer(to: &names.machine) {
            String(cString: UnsafeRawPointer($0).assumingMemoryBound(to: CChar.self))
        }
    }
}
