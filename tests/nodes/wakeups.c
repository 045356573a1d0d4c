// An echo node that wakes threads in many ways during `init`, and dies if Linux would behave otherwise.
// With the path of a FIFO as its argument, it instead wakes a thread of another node through that.
#define _GNU_SOURCE
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/inotify.h>
#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

typedef long (*Body)(long);
typedef struct { pthread_t thread; Body body; long argument, result; atomic_int tid, is_done; } Task;

static int word, other_word, ends[2];
static atomic_int signals;
static char big[4 << 20];

static void *run(void *pointer) {
    Task *task = pointer;
    task->tid = gettid();
    long result = task->body(task->argument);
    task->result = result < 0 ? -errno : result;
    task->is_done = 1;
    return NULL;
}

static void await_sleep(Task *task) {
    char path[64], state = 0;
    while (state != 'S' && state != 't') {
        usleep(2000);
        assert(!task->is_done);
        sprintf(path, "/proc/self/task/%d/stat", task->tid);
        FILE *stat = fopen(path, "r");
        if (!stat) continue;
        assert(fscanf(stat, "%*d %*s %c", &state) == 1);
        fclose(stat);
    }
}

// Starts a thread, and returns once it has blocked.
static Task *blocked(Body body, long argument) {
    Task *task = calloc(1, sizeof *task);
    task->body = body;
    task->argument = argument;
    assert(pthread_create(&task->thread, NULL, run, task) == 0);
    await_sleep(task);
    return task;
}

static long result(Task *task) {
    assert(pthread_join(task->thread, NULL) == 0);
    return task->result;
}

static long futex(int *address, int operation, int value, long second, int last) {
    return syscall(SYS_futex, address, operation, value, second, &other_word, last);
}

static long wait_bits(long bits) { return futex(&word, FUTEX_WAIT_BITSET_PRIVATE, 0, 0, bits); }
static long wait_other(long value) { return futex(&other_word, FUTEX_WAIT_PRIVATE, value, 0, 0); }
static long wait_shared(long value) { return futex(&word, FUTEX_WAIT, value, 0, 0); }
static long wait_seconds(long seconds) { return futex(&word, FUTEX_WAIT_PRIVATE, 0, (long)&(struct timespec){seconds, 0}, 0); }
static long sleep_seconds(long seconds) { return nanosleep(&(struct timespec){seconds, 0}, NULL); }
static long read_some(long descriptor) { return read(descriptor, big, 64); }
static long receive_all(long descriptor) { return recv(descriptor, big, sizeof big, MSG_WAITALL); }
static long send_all(long descriptor) { return write(descriptor, big, sizeof big); }
static long await_room(long descriptor) { return poll(&(struct pollfd){descriptor, POLLOUT, 0}, 1, -1); }
static long await_event(long poller) { return epoll_wait(poller, &(struct epoll_event){0}, 1, 600000); }
static long lock(long descriptor) { return flock(descriptor, LOCK_EX); }

static void futexes(void) {
    Task *first = blocked(wait_bits, 1), *second = blocked(wait_bits, 2), *third = blocked(wait_seconds, 600);
    assert(futex(&word, FUTEX_WAKE, 9, 0, 0) == 0);
    assert(futex(&word, FUTEX_WAKE_BITSET_PRIVATE, 1, 0, 2) == 1 && result(second) == 0);
    assert(futex(&word, FUTEX_WAKE_PRIVATE, 1, 0, 0) == 1 && result(first) == 0);
    first = blocked(wait_bits, 1);
    second = blocked(wait_bits, 1);
    assert(futex(&word, FUTEX_CMP_REQUEUE_PRIVATE, 1, 1, 5) == -1 && errno == EAGAIN);
    assert(futex(&word, FUTEX_CMP_REQUEUE_PRIVATE, 1, 1, 0) == 2 && result(third) == 0);
    assert(futex(&word, FUTEX_WAKE_OP_PRIVATE, 9, 9, FUTEX_OP(FUTEX_OP_ADD, -3, FUTEX_OP_CMP_NE, 0)) == 1);
    assert(result(second) == 0 && other_word == -3);
    third = blocked(wait_other, -3);
    assert(futex(&word, FUTEX_WAKE_OP_PRIVATE, 9, 9, FUTEX_OP(FUTEX_OP_SET, 0, FUTEX_OP_CMP_LT, -2)) == 2);
    assert(result(first) == 0 && result(third) == 0);
    first = blocked(wait_shared, 0);
    assert(futex(&word, FUTEX_WAKE, 1, 0, 0) == 1 && result(first) == 0);

    assert(wait_other(1) == -1 && errno == EAGAIN);
    assert(wait_bits(0) == -1 && errno == EINVAL);
    assert(futex(NULL, FUTEX_WAIT_PRIVATE, 0, 0, 0) == -1 && errno == EFAULT);
    assert(futex(&word, FUTEX_WAIT_PRIVATE, 0, (long)&(struct timespec){0, 1000}, 0) == -1 && errno == ETIMEDOUT);
    assert(futex(&word, FUTEX_WAKE_PRIVATE, 9, 0, 0) == 0);
}

static void count(int signal) { signals += signal != 0; }
static void handle(int signal, int flags) { sigaction(signal, &(struct sigaction){.sa_handler = count, .sa_flags = flags}, NULL); }

static void interruptions(void) {
    handle(SIGUSR1, 0);
    Task *tasks[] = {blocked(wait_bits, 1), blocked(wait_seconds, 600), blocked(sleep_seconds, 600), blocked(await_event, epoll_create1(0))};
    for (int i = 0; i < 4; i++) assert(pthread_kill(tasks[i]->thread, SIGUSR1) == 0 && result(tasks[i]) == -EINTR);

    handle(SIGUSR1, SA_RESTART);
    Task *task = blocked(wait_bits, 1);
    signals = 0;
    pthread_sigqueue(task->thread, SIGUSR1, (union sigval){0});
    while (!signals) usleep(1000);
    await_sleep(task);
    assert(futex(&word, FUTEX_WAKE_PRIVATE, 9, 0, 0) == 1 && result(task) == 0);

    // These signals go to the process, in which only the waiter accepts them.
    for (int is_timer = 0; is_timer < 2; is_timer++) {
        int signal = is_timer ? SIGALRM : SIGCHLD;
        sigset_t mask;
        sigemptyset(&mask);
        sigaddset(&mask, signal);
        handle(signal, 0);
        task = blocked(wait_bits, 1);
        pthread_sigmask(SIG_BLOCK, &mask, NULL);
        if (is_timer) ualarm(1000, 0);
        else if (fork() == 0) _exit(usleep(1000));
        assert(result(task) == -EINTR);
        pthread_sigmask(SIG_UNBLOCK, &mask, NULL);
    }
    handle(SIGCHLD, SA_RESTART);
    assert(wait(NULL) > 0);
}

static Task *pipe_reader(void) {
    assert(pipe(ends) == 0);
    return blocked(read_some, ends[0]);
}

static void descriptors(void) {
    Task *task = pipe_reader();
    assert(write(ends[1], "a", 1) == 1 && result(task) == 1);
    task = pipe_reader();
    assert(close(ends[1]) == 0 && result(task) == 0);
    task = pipe_reader();
    assert(dup2(2, ends[1]) > 0 && result(task) == 0);
    task = pipe_reader();
    assert(vmsplice(ends[1], &(struct iovec){"ab", 2}, 1, 0) == 2 && result(task) == 2);
    task = pipe_reader();
    int out = dup(1);
    dup2(ends[1], 1);
    await_sleep(task);
    assert(write(1, "abc", 3) == 3 && result(task) == 3);
    dup2(out, 1);

    // A duplicate changes the flags of the original.
    assert(pipe2(ends, O_NONBLOCK) == 0 && read_some(ends[0]) == -1);
    while (send_all(ends[1]) > 0) {}
    task = blocked(await_room, ends[1]);
    assert(read(ends[0], big, sizeof big) > 0 && result(task) == 1);
    ioctl(dup(ends[0]), FIONBIO, &(int){0});
    task = blocked(read_some, ends[0]);
    assert(write(ends[1], "a", 1) == 1 && result(task) == 1);

    assert(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
    task = blocked(send_all, ends[0]);
    assert(receive_all(ends[1]) == sizeof big && result(task) == sizeof big);
    task = blocked(read_some, ends[0]);
    assert(shutdown(ends[1], SHUT_WR) == 0 && result(task) == 0);

    int timer = timerfd_create(CLOCK_MONOTONIC, 0);
    task = blocked(read_some, timer);
    assert(timerfd_settime(timer, 0, &(struct itimerspec){{0, 0}, {0, 1000000}}, NULL) == 0 && result(task) == 8);

    int file = creat("lock", 0600);
    lock(file);
    task = blocked(lock, creat("lock", 0600));
    assert(close(file) == 0 && result(task) == 0 && close(task->argument) == 0);
}

static void event_loops(void) {
    int poller = epoll_create1(0), event = eventfd(1, 0);
    Task *first = blocked(await_event, poller);
    assert(epoll_ctl(poller, EPOLL_CTL_ADD, event, &(struct epoll_event){.events = EPOLLIN | EPOLLET}) == 0 && result(first) == 1);
    assert(epoll_wait(poller, &(struct epoll_event){0}, 1, 1) == 0);
    assert(await_event(event) == -1 && errno == EINVAL);
    // The last to wait wakes first.
    first = blocked(await_event, poller);
    Task *second = blocked(await_event, poller);
    assert(eventfd_write(event, 1) == 0 && result(second) == 1);
    assert(eventfd_write(event, 1) == 0 && result(first) == 1);

    // A wait outlives its descriptor.
    poller = epoll_create1(0);
    event = eventfd(0, 0);
    epoll_ctl(poller, EPOLL_CTL_ADD, event, &(struct epoll_event){.events = EPOLLIN});
    first = blocked(await_event, poller);
    assert(close(poller) == 0 && eventfd_write(event, 1) == 0 && result(first) == 1);
}

static long micros(int way) {
    struct timespec spec;
    struct timeval value;
    if (way == 0) return gettimeofday(&value, NULL), value.tv_sec * 1000000 + value.tv_usec;
    if (way == 1) clock_gettime(CLOCK_REALTIME, &spec);
    else syscall(SYS_clock_gettime, CLOCK_REALTIME, &spec);
    assert(spec.tv_nsec < 1000000000);
    return spec.tv_sec * 1000000 + spec.tv_nsec / 1000;
}

// In virtual time each read takes a microsecond, with or without a stop, and across a full second.
static void ticks(void) {
    usleep((1999300 - micros(0) % 1000000) % 1000000);
    long start = micros(0);
    for (int i = 1; i < 900; i++) assert(micros(i % 3 == 2 && i < 100 ? 2 : i % 2) == start + i);
}

// After these, the tracer leaves epoll and futexes to the kernel, and scans.
static void fallbacks(void) {
    sigset_t mask;
    sigemptyset(&mask);
    sigaddset(&mask, SIGUSR2);
    pthread_sigmask(SIG_BLOCK, &mask, NULL);
    int poller = epoll_create1(0);
    epoll_ctl(poller, EPOLL_CTL_ADD, signalfd(-1, &mask, 0), &(struct epoll_event){.events = EPOLLIN});
    assert(raise(SIGUSR2) == 0 && usleep(1000) == 0 && await_event(poller) == 1);

    Task *task = blocked(wait_bits, 1);
    syscall(449 /* futex_waitv */, NULL, 0, 0, NULL, 0);
    assert(futex(&word, FUTEX_WAKE_PRIVATE, 1, 0, 0) >= 0 && result(task) == 0);
    futexes();
    int watcher = inotify_init();
    assert(inotify_add_watch(watcher, "lock", IN_ATTRIB) >= 0);
    task = blocked(read_some, watcher);
    assert(chmod("lock", 0640) == 0 && result(task) > 0);
}

static long use_fifo(long descriptor) {
    int reads = strcmp(getenv("SIBCHECK_ADDRESS"), "10.77.0.1") == 0;
    for (;;) {
        if (reads) blocked(read_some, descriptor);
        usleep(10000);
        if (!reads) assert(write(descriptor, "a", 1) == 1);
    }
    return 0;
}

int main(int count, char **arguments) {
    static char line[1 << 16];
    while (fgets(line, sizeof line, stdin)) {
        char source[32], self[32], text[1024] = "", *echo = strstr(line, "\"echo\":");
        sscanf(strstr(line, "\"src\":"), "\"src\":\"%31[^\"]", source);
        sscanf(strstr(line, "\"dest\":"), "\"dest\":\"%31[^\"]", self);
        if (echo) {
            sscanf(echo, "\"echo\":\"%1023[^\"]", text);
        } else if (count > 1) {
            mkfifo(arguments[1], 0600);
            blocked(use_fifo, open(arguments[1], O_RDWR));
            usleep(100000);
        } else {
            futexes();
            interruptions();
            descriptors();
            event_loops();
            if (getenv("SIBCHECK_ADDRESS")) ticks();
            fallbacks();
        }
        printf("{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"type\":\"%s_ok\",\"echo\":\"%s\",\"in_reply_to\":%d}}\n",
               self, source, echo ? "echo" : "init", text, atoi(strstr(line, "\"msg_id\":") + 9));
        fflush(stdout);
    }
}
