// Starts a thread, and reads the clock in a loop until that has run.
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <time.h>

static atomic_int has_run;

static void *run(void *result) {
    has_run = 1;
    return result;
}

int main(void) {
    pthread_t thread;
    struct timespec now;
    long reads = 0;
    pthread_create(&thread, NULL, run, NULL);
    for (; !has_run; reads++) clock_gettime(CLOCK_MONOTONIC, &now);
    printf("%ld\n", reads);
    fflush(stdout);
    return getchar();
}
