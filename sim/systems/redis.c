// A client of Redis, which first asks a Sentinel for the master: `redis IP`.
#include "client.h"

static long get(int key) {
    // A replica would answer a plain read, but refuses this one.
    dprintf(server, "INCRBY k%d 0\r\n", key);
    if (*next_line() != ':') quit(line);
    return atol(line + 1);
}

static void put(int key, long value) {
    dprintf(server, "SET k%d %ld\r\n", key, value);
    if (*next_line() != '+') quit(line);
}

int main(int count, char **words) {
    dial(words[1], 26379);
    dprintf(server, "SENTINEL get-master-addr-by-name main\r\n");
    next_line(), next_line();
    dial(next_line(), PORT);
    work(get, put);
}
