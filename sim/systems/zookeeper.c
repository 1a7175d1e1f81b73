// A client of ZooKeeper: `zookeeper IP`. Its reads may be stale, so each one follows a write to another znode.
#include "client.h"

enum { CREATE = 1, GET_DATA = 4, SET_DATA = 5, ALL_RIGHTS = 31, ANY_VERSION = -1 };

static char request[256];
static int len = 4, requests;

static void number(int value) {
    memcpy(request + len, &(int){htonl(value)}, 4);
    len += 4;
}

static void text(const char *value) {
    number(strlen(value));
    len += sprintf(request + len, "%s", value);
}

static int field(int offset) { return ntohl(*(int *)(body + offset)); }

static void begin(int operation, int key) {
    sprintf(line, "/k%d", key);
    number(++requests), number(operation), text(line);
}

// Sends the request, and returns the error code of its answer.
static int call(void) {
    memcpy(request, &(int){htonl(len - 4)}, 4);
    write(server, request, len);
    len = 4, next_bytes(4), next_bytes(field(0));
    return field(12);
}

static void put(int key, long value) {
    begin(SET_DATA, key), sprintf(line, "%ld", value), text(line), number(ANY_VERSION);
    if (call()) quit("an error");
}

static long get(int key) {
    put(KEYS, 1), begin(GET_DATA, key), request[len++] = 0;
    if (call()) quit("an error");
    body[20 + field(16)] = 0;
    return atol(body + 20);
}

int main(int count, char **words) {
    dial(words[1], PORT);
    // A new session with a timeout of 30 s, and a password of 16 zeros.
    for (int at = 0; at < 11; at++) number(at == 3 ? 30000 : at == 6 ? 16 : 0);
    request[len++] = 0, call();
    for (int key = 0; key <= KEYS; key++) {
        begin(CREATE, key), text("0"), number(1), number(ALL_RIGHTS), text("world"), text("anyone"), number(0), call();
    }
    work(get, put);
}
