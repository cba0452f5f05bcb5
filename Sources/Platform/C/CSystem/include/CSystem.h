#pragma once
// Include only headers that do not depend on feature macros. A system header included with different macros than Swift's Glibc module
// uses would conflict with that module.
#include <stddef.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/types.h>

// Wrappers for epoll_ctl, whose data is a union, and accept4, which Swift cannot see.
int ddb_epoll_set(int epoll, int operation, int descriptor, uint32_t events, uint64_t token);
int ddb_accept(int listener);

// Listen on or connect to a Unix socket in a directory whose path may have any length. The listener is non-blocking, and only its owner
// and root can connect to it. Both return the descriptor, or -1 with errno.
int ddb_listen_in(const char *directory, const char *name);
int ddb_connect_in(const char *directory, const char *name);

// Raises the soft limit on open descriptors to the hard limit. Returns the new limit, or -1 with errno.
int64_t ddb_raise_descriptor_limit(void);
// Returns the current soft limit, or -1 with errno.
int64_t ddb_descriptor_limit(void);

// Starts a program in a session of its own, so a terminal's Ctrl-C does not reach it, with all signals unblocked. `streams` become its
// standard input (/dev/null if it is -1), output and error, and every other descriptor is closed. A null environment is inherited.
// If `is_bound` is not 0, the kernel sends it SIGKILL when the calling *thread* ends.
// Returns the process ID, or -1 with errno, also if exec fails.
pid_t ddb_spawn(const char *path, char *const arguments[], char **environment, const char *directory, const int streams[3], int is_bound);
// Creates a close-on-exec pipe (read end, write end) with a capacity of `bytes` if the kernel allows it. Returns -1 with errno on failure.
int ddb_pipe(int ends[2], int bytes);

// In process 1 of a PID namespace, forks and returns only in the child. The parent forwards signals to the child, reaps every orphan and
// exits with the child's status. In any other process, it does nothing. Call it before any thread starts.
void ddb_become_init(void);

// Sends a datagram to the Unix socket at `path`, in which a leading @ means the abstract namespace. Source: sd_notify(3).
// Returns -1 with errno on failure.
int ddb_notify(const char *path, const char *message);

// Creates a non-blocking eventfd, which becomes readable after the first 8-byte write. Returns -1 with errno on failure.
int ddb_event(void);

// Returns the number of cores that this process may run on.
int ddb_core_count(void);

// Names the calling thread and asks the scheduler not to let it preempt others when it wakes and, from Linux 6.12, to let others preempt it.
// Its CPU share is unchanged. If the kernel refuses, the thread is scheduled normally. Source: sched(7), sched_setattr(2).
void ddb_give_way(const char *name);

// Opens a pidfd, which becomes readable when the process exits, even if it is not our child, and is immune to PID reuse.
// Returns -1 with errno on failure.
int ddb_process_descriptor(pid_t process);
// Whether the child has exited and is waiting to be reaped.
int ddb_has_ended(pid_t child);
int ddb_signal_process(int process_descriptor, int signal_number);

// Reads only from the page cache. Returns fewer bytes, or -1 with EAGAIN, if the read would block on the disk.
ssize_t ddb_read_cached(int descriptor, void *bytes, size_t count, off_t offset);

// Calls syncfs. When it returns 0, all writes to the descriptor's file system are durable.
int ddb_sync_filesystem(int descriptor);
// Starts writeback of a file, which shortens a later sync but guarantees no durability. Returns -1 with errno on failure.
int ddb_begin_sync(int descriptor);
