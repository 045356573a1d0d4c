// An echo node that runs the small program named by its argument during `init`, and dies unless it sees what Linux does.
// Without an argument, it lists the programs.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define MILLI 1000000L

static struct sockaddr_in address;
static char block[1 << 18] __attribute__((aligned(4096)));

static long nanos(clockid_t clock) {
    struct timespec time;
    clock_gettime(clock, &time);
    return time.tv_sec * 1000 * MILLI + time.tv_nsec;
}

static long steady(void) { return nanos(CLOCK_MONOTONIC); }

// Natively this limit is never near. In virtual time it expires at once if the node waits for the kernel.
static void await_input(int descriptor) { assert(poll(&(struct pollfd){descriptor, POLLIN, 0}, 1, 30000) == 1); }

static int listening(int backlog) {
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    address = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    assert(bind(listener, &address, sizeof address) == 0 && listen(listener, backlog) == 0);
    assert(getsockname(listener, &address, &(socklen_t){sizeof address}) == 0);
    return listener;
}

static int connecting(int flags) {
    int client = socket(AF_INET, SOCK_STREAM | flags, 0);
    assert(connect(client, &address, sizeof address) == 0 || errno == EINPROGRESS);
    return client;
}

static void set_timeout(int socket, int option) {
    assert(setsockopt(socket, SOL_SOCKET, option, &(struct timeval){0, 40000}, sizeof(struct timeval)) == 0);
}

static void *stamp(void *unused) {
    int equal = 0;
    for (int i = 0; i < 300; i++) {
        long first = nanos(CLOCK_REALTIME);
        equal += first == nanos(CLOCK_REALTIME);
    }
    // Some real clocks are coarse.
    assert(equal == 0 || (!getenv("SIBCHECK_DATA_DIR") && equal < 300));
    return unused;
}

static void distinct_stamps(void) {
    pthread_t thread;
    stamp(NULL);
    pthread_create(&thread, NULL, stamp, NULL);
    pthread_join(thread, NULL);
}

// Each pair of adjacent reads in a loop sees a millisecond pass at some time.
static void tick_between_reads(void) {
    for (int seen = 0; seen != 15;) {
        long reads[5];
        for (int i = 0; i < 5; i++) reads[i] = steady() / MILLI;
        for (int i = 0; i < 4; i++) seen |= (reads[i] != reads[i + 1]) << i;
    }
}

static void work_until_deadline(void) {
    long rounds = 0;
    for (long start = steady(); steady() - start < 50 * MILLI; rounds++)
        for (volatile int i = 0; i < 100000; i++) {}
    assert(rounds < 10000);
}

static void receive_timeout(void) {
    int listener = listening(1);
    set_timeout(listener, SO_RCVTIMEO);
    long start = steady();
    assert(accept(listener, NULL, NULL) == -1 && errno == EAGAIN);
    connecting(0);
    await_input(listener);
    int accepted = accept(listener, NULL, NULL);
    struct timeval timeout;
    assert(getsockopt(accepted, SOL_SOCKET, SO_RCVTIMEO, &timeout, &(socklen_t){sizeof timeout}) == 0);
    assert(timeout.tv_usec == 40000);
    assert(read(accepted, block, 1) == -1 && errno == EAGAIN);
    assert(recv(accepted, block, 1, 0) == -1 && errno == EAGAIN);
    assert(steady() - start > 80 * MILLI);
}

static void send_timeout(void) {
    int ends[2];
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    set_timeout(ends[0], SO_SNDTIMEO);
    while (write(ends[0], block, sizeof block) > 0) {}
    assert(errno == EAGAIN);
}

// Nagle's algorithm holds the later parts of a message back until the first is acknowledged.
static void delayed_acknowledgement(void) {
    int listener = listening(1), ends[2] = {connecting(0)};
    ends[1] = accept(listener, NULL, NULL);
    for (int round = 0; round < 24; round++) {
        int from = ends[round % 2], to = ends[1 - round % 2];
        for (int i = 0; i < 15; i++) assert(write(from, "a", 1) == 1);
        for (int left = 15; left > 0; left -= read(to, block, left)) await_input(to);
    }
}

static void small_backlog(void) {
    int listener = listening(1);
    for (int i = 0; i < 3; i++) connecting(SOCK_NONBLOCK);
    for (int i = 0; i < 3; i++) {
        await_input(listener);
        assert(accept(listener, NULL, NULL) >= 0);
    }
}

static void asynchronous_io(void) {
    int file = open("direct", O_CREAT | O_RDWR, 0600), done = eventfd(0, 0);
    fcntl(file, F_SETFL, O_DIRECT);  // not every file system has it
    aio_context_t context = 0;
    struct io_event event;
    assert(posix_fallocate(file, 0, sizeof block) == 0 && syscall(SYS_io_setup, 2, &context) == 0);
    for (int i = 0; i < 9; i++) {
        int operation = (int[]){IOCB_CMD_PWRITE, IOCB_CMD_FDSYNC, IOCB_CMD_PREAD}[i % 3];
        long bytes = operation == IOCB_CMD_FDSYNC ? 0 : sizeof block;
        struct iocb request = {.aio_lio_opcode = operation, .aio_fildes = file, .aio_buf = bytes ? (long)block : 0,
                               .aio_nbytes = bytes, .aio_flags = IOCB_FLAG_RESFD, .aio_resfd = done};
        assert(syscall(SYS_io_submit, context, 1, &(struct iocb *){&request}) == 1);
        await_input(done);
        eventfd_read(done, &(eventfd_t){0});
        assert(syscall(SYS_io_getevents, context, 1, 1, &event, NULL) == 1);
        assert(event.res == bytes && request.aio_lio_opcode == operation);
    }
    long start = steady();
    assert(syscall(SYS_io_getevents, context, 1, 1, &event, &(struct timespec){0, 20 * MILLI}) == 0);
    assert(steady() - start >= 20 * MILLI);
}

static void on_alarm(int signal) { (void)signal; }

// Calls that take time still have their effects and results, also while signals arrive.
static void file_calls(void) {
    int file = open("plain", O_CREAT | O_TRUNC | O_RDWR, 0600);
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_alarm}, NULL);
    ualarm(500, 500);
    assert(write(file, "ab", 2) == 2 && fsync(file) == 0);
    assert(writev(file, &(struct iovec){"cd", 2}, 1) == 2 && pwrite(file, "e", 1, 0) == 1 && fdatasync(file) == 0);
    char *mapped = mmap(NULL, 4, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    assert(msync(mapped, 4, MS_SYNC) == 0 && memcmp(mapped, "ebcd", 4) == 0);
    assert(msync(mapped + 1, 1, MS_SYNC) == -1 && errno == EINVAL);
    assert(fsync(99) == -1 && errno == EBADF && syncfs(99) == -1 && errno == EBADF);
    ualarm(0, 0);
}

static void killed_peer(void) {
    int listener = listening(1);
    for (int unread = 0; unread < 2; unread++) {
        pid_t child = fork();
        if (child == 0) {
            int client = connecting(0);
            if (unread) await_input(client);
            raise(SIGKILL);
        }
        int accepted = accept(listener, NULL, NULL);
        assert(write(accepted, "a", unread) == unread && waitpid(child, NULL, 0) == child);
        long result = read(accepted, block, 1);
        assert(unread ? result == -1 && errno == ECONNRESET : result == 0);
    }
}

static long in_nanos(struct timespec time) { return time.tv_sec * 1000 * MILLI + time.tv_nsec; }

// The kernel takes the times of files from a clock that lags by up to a tick.
static void assert_changed_since(const char *path, long start) {
    struct stat status;
    struct statx extended;
    assert(stat(path, &status) == 0 && statx(AT_FDCWD, path, 0, STATX_BASIC_STATS, &extended) == 0);
    long modified = in_nanos(status.st_mtim), changed = in_nanos(status.st_ctim), now = nanos(CLOCK_REALTIME);
    assert(start - 20 * MILLI < modified && modified <= now && start - 20 * MILLI < changed && changed <= now);
    assert(in_nanos(status.st_atim) <= now && extended.stx_ctime.tv_sec == status.st_ctim.tv_sec);
    usleep(40000);
    assert(stat(path, &status) == 0 && in_nanos(status.st_mtim) == modified);
}

#define CHANGES(path, call) do { long start = nanos(CLOCK_REALTIME); assert((call) >= 0); assert_changed_since(path, start); } while (0)

static void file_times(void) {
    int source = open("source", O_CREAT | O_TRUNC | O_RDWR, 0600), file;
    CHANGES("source", write(source, block, 4096));
    CHANGES(".", mkdir("folder", 0700));
    CHANGES("folder", file = open("folder/file", O_CREAT | O_RDWR, 0600));
    CHANGES("folder/file", sendfile(file, source, &(off_t){0}, 4096));
    CHANGES("folder/file", copy_file_range(source, &(off64_t){0}, file, NULL, 4096, 0));
    CHANGES("folder/file", truncate("folder/file", 4096));
    CHANGES("folder/file", utimensat(AT_FDCWD, "folder/file", NULL, 0));
    CHANGES("folder/file", futimens(file, NULL));
    CHANGES("folder/file", open("folder/file", O_TRUNC | O_WRONLY));
    CHANGES("folder", linkat(AT_FDCWD, "source", AT_FDCWD, "folder/link", 0));
    CHANGES("folder", rename("folder/link", "moved"));
    CHANGES("folder", unlink("folder/file"));
    // A write through a redirected stdout is not traced.
    int output = dup(1);
    CHANGES("source", dup2(source, 1) + write(1, "a", 1) + dup2(output, 1));
    struct stat status;
    assert(futimens(source, (struct timespec[]){{1000, 0}, {1000, 0}}) == 0 && rename("source", "old") == 0);
    assert(fstat(source, &status) == 0 && status.st_mtime == 1000);
}

static void *wait_forever(void *unused) {
    poll(NULL, 0, -1);
    return unused;
}

// The kernel takes a while to remove a watch, in whichever thread exits last.
static void watcher_exits(void) {
    for (int round = 0; round < 5; round++) {
        pthread_t thread;
        pid_t child = fork();
        if (child == 0) {
            assert(inotify_add_watch(inotify_init(), ".", IN_MODIFY) >= 0);
            for (int i = 0; i < 3; i++) pthread_create(&thread, NULL, wait_forever, NULL);
            usleep(1000);
            _exit(0);
        }
        await_input(syscall(SYS_pidfd_open, child, 0));
        assert(waitpid(child, NULL, 0) == child);
    }
}

static void on_signal(int signal) { (void)signal; }

// The exit of a child raises a signal that is ignored, and only a signal with a handler ends a wait.
static void interrupted_waits(void) {
    int epoll = epoll_create1(0), event = eventfd(0, 0);
    struct epoll_event ready = {EPOLLIN, {.u64 = 1UL << 40 | 7}};
    assert(epoll_ctl(epoll, EPOLL_CTL_ADD, event, &ready) == 0);
    for (int timeout = -1; timeout < 60000; timeout += 30000) {
        for (int child = 1; child <= 2; child++) {
            if (fork() != 0) continue;
            usleep(child * 20000);
            _exit(child == 2 && eventfd_write(event, 1));
        }
        ready.data.u64 = 0;
        assert(epoll_wait(epoll, &ready, 1, timeout) == 1 && ready.data.u64 == (1UL << 40 | 7));
        assert(eventfd_read(event, &(eventfd_t){0}) == 0 && wait(NULL) > 0 && wait(NULL) > 0);
    }
    struct timespec left = {0};
    assert(sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_signal}, NULL) == 0);
    setitimer(ITIMER_REAL, &(struct itimerval){{0, 20000}, {0, 20000}}, NULL);
    assert(epoll_wait(epoll, &ready, 1, -1) == -1 && errno == EINTR);
    assert(nanosleep(&(struct timespec){30, 0}, &left) == -1 && errno == EINTR && left.tv_sec > 0);
    setitimer(ITIMER_REAL, &(struct itimerval){{0, 0}, {0, 0}}, NULL);
}

static unsigned long counter(void) {
#ifdef __aarch64__
    unsigned long count;
    __asm__ volatile("mrs %0, cntvct_el0" : "=r"(count));
    return count;
#else
    return __builtin_ia32_rdtsc();
#endif
}

// No processor's counter is slower than a megahertz.
static void counter_follows_sleep(void) {
    unsigned long before = counter();
    usleep(200000);
    assert(counter() - before >= 200000);
}

#define PROGRAM(name) {#name, name}
static const struct { const char *name; void (*run)(void); } PROGRAMS[] = {
    PROGRAM(distinct_stamps), PROGRAM(tick_between_reads), PROGRAM(work_until_deadline),
    PROGRAM(receive_timeout), PROGRAM(send_timeout), PROGRAM(delayed_acknowledgement), PROGRAM(small_backlog),
    PROGRAM(asynchronous_io), PROGRAM(file_calls), PROGRAM(killed_peer), PROGRAM(file_times),
    PROGRAM(watcher_exits), PROGRAM(interrupted_waits), PROGRAM(counter_follows_sleep),
};

int main(int count, char **arguments) {
    static char line[1 << 16];
    void (*program)(void) = NULL;
    for (size_t i = 0; i < sizeof PROGRAMS / sizeof *PROGRAMS; i++) {
        if (count < 2) puts(PROGRAMS[i].name);
        else if (strcmp(arguments[1], PROGRAMS[i].name) == 0) program = PROGRAMS[i].run;
    }
    while (program && fgets(line, sizeof line, stdin)) {
        char source[32], self[32], text[1024] = "", *echo = strstr(line, "\"echo\":");
        sscanf(strstr(line, "\"src\":"), "\"src\":\"%31[^\"]", source);
        sscanf(strstr(line, "\"dest\":"), "\"dest\":\"%31[^\"]", self);
        if (echo) sscanf(echo, "\"echo\":\"%1023[^\"]", text);
        else program();
        printf("{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"type\":\"%s_ok\",\"echo\":\"%s\",\"in_reply_to\":%d}}\n",
               self, source, echo ? "echo" : "init", text, atoi(strstr(line, "\"msg_id\":") + 9));
        fflush(stdout);
    }
}
