// Each case exits with 0 if the program sees what the man pages promise.
#define _GNU_SOURCE
#include <assert.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>
#include <x86intrin.h>

#define CASE(name) if (!strcmp(argv[1], name))

static const struct itimerspec EVERY_10_MS = {{0, 10000000}, {0, 10000000}};

static int ticker(void) {
    int fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    assert(!timerfd_settime(fd, 0, &EVERY_10_MS, NULL));
    return fd;
}

static void fatal_timer(clockid_t clock) {
    timer_t timer;
    assert(!timer_create(clock, NULL, &timer) && !timer_settime(timer, 0, &(struct itimerspec){.it_value = {9}}, NULL));
}

static void handler(int signal) { _exit(signal); }

static void *spin(void *result) {
    for (uint64_t start = __rdtsc(); __rdtsc() - start < 100000;) {}
    return result;
}

static void *tick_alone(void *main_thread) {
    uint64_t count;
    assert(!pthread_join((pthread_t)main_thread, NULL) && !usleep(1000));
    exit(read(ticker(), &count, 8) != 8);
}

static volatile int is_done;

static void *finish_later(void *result) {
    usleep(2000);
    is_done = 1;
    return result;
}

int main(int argc, char **argv) {
    assert(argc == 2);
    struct epoll_event event = {.events = EPOLLIN};
    int epoll = epoll_create1(0);
    CASE("expirations") {
        int fd = ticker();
        uint64_t count;
        for (int tick = 0; tick < 500; tick++) assert(read(fd, &count, 8) == 8 && count == 1);
        usleep(35000);
        assert(read(fd, &count, 8) == 8 && count == 3);
        for (int closed = 0; closed < 3000; closed++) close(ticker());
    }
    CASE("without-main-thread") {
        pthread_t thread;
        assert(!pthread_create(&thread, NULL, tick_alone, (void *)pthread_self()));
        pthread_exit(NULL);
    }
    CASE("exec") {
        fatal_timer(CLOCK_MONOTONIC);
        return execl(argv[0], argv[0], "cpu-time", NULL);
    }
    CASE("cpu-time") {
        fatal_timer(CLOCK_PROCESS_CPUTIME_ID);
        sleep(20);
    }
    CASE("blocked-fault") {
        sigset_t mask;
        sigfillset(&mask);
        signal(SIGSEGV, handler);
        sigprocmask(SIG_SETMASK, &mask, NULL);
        spin(NULL);
        sigprocmask(SIG_SETMASK, NULL, &mask);
        assert(sigismember(&mask, SIGSEGV) && signal(SIGSEGV, SIG_DFL) == handler);
    }
    CASE("spinning-thread") {
        pthread_t thread;
        assert(!pthread_create(&thread, NULL, spin, NULL) && !pthread_join(thread, NULL));
    }
    CASE("yielding-thread") {
        pthread_t thread;
        assert(!pthread_create(&thread, NULL, finish_later, NULL));
        while (!is_done) sched_yield();
    }
    CASE("random") {
        static char bytes[3 << 20];
        assert(fread(bytes, sizeof bytes, 1, fopen("/dev/urandom", "r")) && memcmp(bytes, bytes + (1 << 20), 64));
    }
    CASE("random-device") {
        static uint64_t words[1 << 18];
        struct stat file;
        int fd = open("/dev/urandom", O_RDWR);
        assert(!fstat(fd, &file) && S_ISCHR(file.st_mode) && lseek(fd, 0, SEEK_CUR) == 0);
        for (int turn = 0; turn < 2000; turn++) assert(read(fd, words, 333) == 333);
        assert(read(fd, words, sizeof words) == sizeof words);
        words[0] = words[(1 << 18) - 1];
        assert(pread(fd, words + 1, 8, 99) == 8);
        assert(readv(fd, (struct iovec[]){{words + 2, 8}, {NULL, 0}, {words + 3, 8}}, 3) == 16);
        assert(read(dup(fd), words + 4, 8) == 8 && read(fcntl(fd, F_DUPFD, 50), words + 5, 8) == 8);
        for (int at = 0; at < 6; at++) printf("%lx\n", words[at]);
        close(fd);
        assert(open("/dev/zero", O_RDONLY) == fd && read(fd, words, 8) == 8 && !words[0]);
    }
    CASE("affinity") {
        cpu_set_t last = {{8}}, absent = {{16}}, found;
        assert(!sched_setaffinity(0, sizeof last, &last) && sched_setaffinity(0, sizeof absent, &absent));
        assert(!sched_getaffinity(0, sizeof found, &found) && CPU_EQUAL(&found, &last));
    }
    CASE("ignored-signal") {
        if (!fork()) return usleep(5000);
        epoll_ctl(epoll, EPOLL_CTL_ADD, ticker(), &event);
        assert(epoll_wait(epoll, &event, 1, -1) == 1);
    }
    CASE("poll") for (struct pollfd timer = {.fd = ticker(), .events = POLLIN}; !poll(&timer, 1, 0);) {}
    CASE("epoll") for (epoll_ctl(epoll, EPOLL_CTL_ADD, ticker(), &event); !epoll_wait(epoll, &event, 1, 0);) {}
    return 0;
}
