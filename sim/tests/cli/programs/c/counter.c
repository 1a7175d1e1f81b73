// A durable counter with a thread for each client. `counter serve BUG` plants a bug, and `counter ask HOST` is a client.
#include "show.h"

static const char *bug;
static pthread_mutex_t mutex;

static int has(const char *name) { return !strcmp(bug, name); }

static void must(int holds) {
    if (!holds) perror("the disk"), _exit(1);
}

static long load(void) {
    long sum = 0;
    int file = open("data/sum", O_RDONLY);
    if (file >= 0) must(read(file, &sum, 8) >= 0), close(file);
    return sum;
}

static void store(long sum) {
    int file = creat("data/new", 0600), folder = open("data", O_RDONLY);
    must(write(file, &sum, 8) == 8 && (has("no-sync") || !fsync(file)) && !rename("data/new", "data/sum"));
    must(has("no-folder-sync") || !fsync(folder));
    close(file), close(folder);
}

static void *serve(void *client) {
    for (char request; read((long)client, &request, 1) == 1;) {
        pthread_mutex_lock(&mutex);
        long sum = load() + 1;
        if (has("early-unlock")) pthread_mutex_unlock(&mutex), pthread_mutex_lock(&mutex);
        store(sum), pthread_mutex_unlock(&mutex);
        send((long)client, &sum, 8, MSG_NOSIGNAL);
    }
    return close((long)client), NULL;
}

static int ask(int server) {
    setsockopt(server, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){1, 0}, 16);
    for (long sum;; usleep(20000)) {
        puts("{\"type\":\"invoke\",\"f\":\"add\",\"value\":1}");
        if (write(server, "+", 1) != 1 || recv(server, &sum, 8, MSG_WAITALL) != 8) return 1;
        printf("{\"type\":\"ok\",\"f\":\"add\",\"value\":%ld}\n", sum);
    }
}

// A client without operations.
static int try_once(int server) {
    return sleep(1), alarm(1), write(server, "+", 1) != 1 || read(server, text, 8) < 1;
}

// Without a network: the first file is written first, so it is never behind the second one.
static int count_alone(void) {
    int tally = open("data/tally", O_WRONLY | O_CREAT | O_APPEND | O_SYNC, 0600), folder = open("data", O_RDONLY);
    must(tally >= 0 && !fsync(folder));
    if (load() < lseek(tally, 0, SEEK_END)) puts("squall: fail the sum is behind the tally");
    store(load() + 1), must(write(tally, "|", 1) == 1), puts("squall: mark counted");
    return 0;
}

int main(int count, char **words) {
    struct addrinfo *address;
    int tries = !strcmp(words[1], "try"), is_client = tries || !strcmp(words[1], "ask"), own = socket(AF_INET, SOCK_STREAM, 0);
    bug = words[2], mkdir("data", 0700);
    if (!strcmp(words[1], "alone")) return count_alone();
    getaddrinfo(is_client ? words[2] : "0.0.0.0", "7000", &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &address);
    if (is_client) return connect(own, address->ai_addr, address->ai_addrlen) || (tries ? try_once : ask)(own);
    if (has("stale-lock") && open("data/lock", O_CREAT | O_EXCL, 0600) < 0) pause();
    bind(own, address->ai_addr, address->ai_addrlen), listen(own, 9), puts("squall: leader");
    for (;;) pthread_detach(start(serve, accept(own, NULL, NULL)));
}
