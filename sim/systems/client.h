// Shared by the clients: one blocking connection, and the printed operations. A client exits at its first error.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

enum { PORT = 7000, KEYS = 4 };

static int server;
static FILE *answers;
static char line[1 << 16], body[1 << 16];

static void quit(const char *why) {
    printf("gives up: %.200s\n", why);
    exit(1);
}

static long below(long bound) {
    unsigned bits;
    getrandom(&bits, sizeof bits, 0);
    return bits % bound;
}

static void dial(const char *ip, int port) {
    struct sockaddr_in address = {AF_INET, htons(port), {inet_addr(ip)}};
    struct timeval timeout = {1, 500000};
    server = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(server, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    setsockopt(server, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    if (connect(server, (struct sockaddr *)&address, sizeof address)) quit("no connection");
    answers = fdopen(server, "r");
}

static char *next_line(void) {
    if (!fgets(line, sizeof line, answers) || !strchr(line, '\n')) quit("no answer");
    line[strcspn(line, "\r\n")] = 0;
    return line;
}

static char *next_bytes(size_t len) {
    if (len >= sizeof body || fread(body, 1, len, answers) != len) quit("a short answer");
    body[len] = 0;
    return body;
}

static void print_event(const char *type, const char *f, int key, long value) {
    char text[24] = "null";
    if (value) sprintf(text, "%ld", value);
    printf("{\"type\":\"%s\",\"f\":\"%s\",\"key\":\"k%d\",\"value\":%s}\n", type, f, key, text);
}

// Reads and writes for `--model kv`. `get` returns 0 for a missing key.
static void work(long (*get)(int key), void (*put)(int key, long value)) {
    for (;; usleep(below(100000))) {
        int key = below(KEYS);
        long value = below(2) ? 1 + below(1000000000) : 0;
        print_event("invoke", value ? "put" : "get", key, value);
        if (value) put(key, value);
        print_event("ok", value ? "put" : "get", key, value ? value : get(key));
    }
}
