// `message send HOST` writes one long message to each connection, and `message take HOST` checks it.
// The host 0.0.0.0 makes it the server. `message haste HOST` ignores a short write.
#include "show.h"

static char message[150000];

int main(int count, char **words) {
    struct addrinfo *address;
    int own = socket(AF_INET, SOCK_STREAM, 0), is_server = words[2][0] == '0';
    getaddrinfo(words[2], "80", &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &address);
    if (is_server) bind(own, address->ai_addr, address->ai_addrlen), listen(own, 99);
    else if (usleep(300000), connect(own, address->ai_addr, address->ai_addrlen)) return 1;

    do {
        int peer = is_server ? accept(own, NULL, NULL) : own;
        if (words[1][0] != 't') return send(peer, message, sizeof message, words[1][0] == 'h' ? MSG_DONTWAIT : 0), 0;
        usleep(200000), setsockopt(peer, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){20}, 16);
        int is_whole = recv(peer, message, sizeof message, MSG_WAITALL) == sizeof message && !read(peer, text, 1);
        puts(is_whole ? "squall: progress" : "squall: fail the message is cut"), close(peer);
    } while (is_server);
}
