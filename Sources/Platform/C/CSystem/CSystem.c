#define _GNU_SOURCE
#include "CSystem.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <math.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

int ddb_epoll_set(int epoll, int operation, int descriptor, uint32_t events, uint64_t token) {
    struct epoll_event event = {.events = events, .data.u64 = token};
    return epoll_ctl(epoll, operation, descriptor, &event);
}

int ddb_accept(int listener) {
    return accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
}

// A socket address holds only 107 bytes, so the directory is named by its short /proc/self/fd path.
static int at_socket_in(const char *directory, const char *name, int type, int (*use)(int, const struct sockaddr_un *))
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int directory_descriptor = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (directory_descriptor < 0) return -1;
    snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d/%s", directory_descriptor, name);
    int made = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | type, 0);
    if (made >= 0 && use(made, &address) != 0) {
        int error = errno;
        close(made);
        errno = error;
        made = -1;
    }
    int error = errno;
    close(directory_descriptor);
    errno = error;
    return made;
}

static int listen_at(int made, const struct sockaddr_un *address)
{
    unlink(address->sun_path);
    // No client can connect before listen(), and the mode is set by then.
    return bind(made, (const struct sockaddr *)address, sizeof *address) != 0 || chmod(address->sun_path, 0600) != 0 || listen(made, 64) != 0;
}

static int connect_to(int made, const struct sockaddr_un *address)
{
    return connect(made, (const struct sockaddr *)address, sizeof *address);
}

int ddb_listen_in(const char *directory, const char *name) { return at_socket_in(directory, name, SOCK_NONBLOCK, listen_at); }
int ddb_connect_in(const char *directory, const char *name) { return at_socket_in(directory, name, 0, connect_to); }

int64_t ddb_descriptor_limit(void) {
    struct rlimit limit;
    return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? (int64_t)limit.rlim_cur : -1;
}

int64_t ddb_raise_descriptor_limit(void) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return -1;
    if (limit.rlim_cur < limit.rlim_max) {
        limit.rlim_cur = limit.rlim_max;
        if (setrlimit(RLIMIT_NOFILE, &limit) != 0) return -1;
    }
    return (int64_t)limit.rlim_cur;
}

// Runs between fork and exec, so only async-signal-safe calls are allowed.
static void become(
    const char *path, char *const arguments[], char **environment, const char *directory, const int streams[3], pid_t parent, int report) {
    if (parent != 0) {
        if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0) goto fail;
        if (getppid() != parent) _exit(127);  // the parent died before the line above took effect
    }
    if (setsid() < 0) goto fail;
    if (directory && chdir(directory) != 0) goto fail;
    int null = open("/dev/null", O_RDONLY);
    if (null < 0) goto fail;
    // Move the descriptors out of the range 0 to 3, which is about to be overwritten.
    int kept[4] = {streams[0] < 0 ? null : streams[0], streams[1], streams[2], report};
    for (int index = 0; index < 4; index++) {
        if ((kept[index] = fcntl(kept[index], F_DUPFD_CLOEXEC, 10)) < 0) goto fail;
    }
    report = kept[3];
    for (int index = 0; index < 3; index++) {
        if (dup2(kept[index], index) < 0) goto fail;
    }
    if (report != 3) {
        if (dup2(report, 3) < 0) goto fail;
        report = 3;
    }
    if (fcntl(report, F_SETFD, FD_CLOEXEC) != 0) goto fail;
    syscall(SYS_close_range, 4u, ~0u, 0u);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    for (int number = 1; number < 32; number++) signal(number, SIG_DFL);
    if (environment) environ = environment;
    execvp(path, arguments);
fail:;
    int error = errno;
    ssize_t written = write(report, &error, sizeof error);
    (void)written;
    _exit(127);
}

pid_t ddb_spawn(const char *path, char *const arguments[], char **environment, const char *directory, const int streams[3], int is_bound) {
    int report[2];
    if (pipe2(report, O_CLOEXEC) != 0) return -1;
    pid_t parent = is_bound ? getpid() : 0;
    pid_t child = fork();
    if (child == 0) become(path, arguments, environment, directory, streams, parent, report[1]);
    int saved = errno;
    close(report[1]);
    if (child < 0) {
        close(report[0]);
        errno = saved;
        return -1;
    }
    int error = 0;
    ssize_t got;
    do got = read(report[0], &error, sizeof error);
    while (got < 0 && errno == EINTR);
    close(report[0]);
    if (got == (ssize_t)sizeof error) {
        while (waitpid(child, NULL, 0) < 0 && errno == EINTR) {}
        errno = error;
        return -1;
    }
    return child;
}

int ddb_pipe(int ends[2], int bytes) {
    if (pipe2(ends, O_CLOEXEC) != 0) return -1;
    (void)fcntl(ends[1], F_SETPIPE_SZ, bytes);
    return 0;
}

void ddb_become_init(void) {
    if (getpid() != 1) return;
    sigset_t all, before;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, &before);
    pid_t child = fork();
    if (child <= 0) {
        sigprocmask(SIG_SETMASK, &before, NULL);
        return;
    }
    for (;;) {
        siginfo_t info;
        int number = sigwaitinfo(&all, &info), status;
        // A terminal sends its signals to the whole process group, so the child has those already.
        if (number > 0 && number != SIGCHLD && info.si_code != SI_KERNEL) kill(child, number);
        for (pid_t ended; (ended = waitpid(-1, &status, WNOHANG)) > 0;) {
            if (ended == child) _exit(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
        }
    }
}

int ddb_notify(const char *path, const char *message) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t length = strlen(path);
    if (length == 0 || length >= sizeof address.sun_path) {
        errno = EINVAL;
        return -1;
    }
    memcpy(address.sun_path, path, length);
    if (path[0] == '@') address.sun_path[0] = 0;
    int sender = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (sender < 0) return -1;
    socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + length);
    ssize_t sent = sendto(sender, message, strlen(message), MSG_NOSIGNAL, (struct sockaddr *)&address, size);
    int saved = errno;
    close(sender);
    errno = saved;
    return sent < 0 ? -1 : 0;
}

int ddb_core_count(void) {
    cpu_set_t cores;
    if (sched_getaffinity(0, sizeof cores, &cores) != 0) return 1;
    return CPU_COUNT(&cores);
}

void ddb_give_way(const char *name) {
    prctl(PR_SET_NAME, name);
    // The kernel's sched_attr, which glibc lacks before 2.41.
    struct { uint32_t size, policy; uint64_t flags; int32_t nice; uint32_t priority; uint64_t slice_ns, deadline_ns, period_ns; } way = {0};
    if (syscall(SYS_sched_getattr, 0, &way, sizeof way, 0) != 0 || way.policy != SCHED_OTHER) return;
    way.policy = SCHED_BATCH;
    way.slice_ns *= 4;
    syscall(SYS_sched_setattr, 0, &way, 0);
}

int ddb_event(void) {
    return eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
}

int ddb_process_descriptor(pid_t process) {
    return (int)syscall(SYS_pidfd_open, process, 0);
}

int ddb_has_ended(pid_t child) {
    siginfo_t info = {0};
    return waitid(P_PID, (id_t)child, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid == child;
}

int ddb_signal_process(int process_descriptor, int signal_number) {
    return (int)syscall(SYS_pidfd_send_signal, process_descriptor, signal_number, NULL, 0);
}

ssize_t ddb_read_cached(int descriptor, void *bytes, size_t count, off_t offset) {
    struct iovec part = {.iov_base = bytes, .iov_len = count};
    ssize_t got = preadv2(descriptor, &part, 1, offset, RWF_NOWAIT);
    if (got >= 0 || errno != EOPNOTSUPP) return got;
    // tmpfs does not support RWF_NOWAIT, but all its data is in memory.
    struct statfs system;
    if (fstatfs(descriptor, &system) == 0 && system.f_type == TMPFS_MAGIC) return pread(descriptor, bytes, count, offset);
    errno = EOPNOTSUPP;
    return -1;
}

int ddb_sync_filesystem(int descriptor) {
    return syncfs(descriptor);
}

int ddb_begin_sync(int descriptor) {
    return sync_file_range(descriptor, 0, 0, SYNC_FILE_RANGE_WRITE);
}

// The Swift runtime refers to this function, whose current version would be the program's only need of glibc 2.35.
__attribute__((visibility("hidden"))) float hypotf(float x, float y) {
    return isinf(x) || isinf(y) ? INFINITY : (float)sqrt((double)x * x + (double)y * y);
}
