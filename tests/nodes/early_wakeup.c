// An echo node that wakes or starts its worker just before it stores the response for it. With "locked" it is correct.
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static sem_t work;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static char request[4096], echo[256];

static char *field(const char *name, char *text) {
    char *found = strstr(request, name);
    *text = 0;
    if (found) sscanf(found + strlen(name), "%255[^,}]", text);
    return text;
}

static void *respond(void *result) {
    char src[256], dest[256], id[256];
    pthread_mutex_lock(&lock);
    printf("{\"src\":%s,\"dest\":%s,\"body\":{\"in_reply_to\":%s,", field("\"dest\":", dest), field("\"src\":", src),
           field("\"msg_id\":", id));
    if (strstr(request, "node_ids")) puts("\"type\":\"init_ok\"}}");
    else printf("\"type\":\"echo_ok\",\"echo\":%s}}\n", *echo ? echo : "null");
    fflush(stdout);
    pthread_mutex_unlock(&lock);
    return result;
}

static void *serve(void *result) {
    while (!sem_wait(&work)) respond(NULL);
    return result;
}

int main(int argc, char **argv) {
    pthread_t thread;
    int is_locked = argc > 2 && !strcmp(argv[2], "locked");
    sem_init(&work, 0, 0);
    pthread_create(&thread, NULL, serve, NULL);
    while (fgets(request, sizeof request, stdin)) {
        if (is_locked) pthread_mutex_lock(&lock);
        if (!strcmp(argv[1], "wake")) sem_post(&work);
        else pthread_create(&thread, NULL, respond, NULL);
        field("\"echo\":", echo);
        if (is_locked) pthread_mutex_unlock(&lock);
    }
    return 0;
}
