// TCP on loopback, and names.
#include "show.h"

static struct sockaddr_in address = {AF_INET};
static socklen_t len = sizeof address;
static int listener, near, far;

static int tcp(int flags) { return syscall(SYS_socket, AF_INET, SOCK_STREAM | flags, 0); }
static void pair(void) { near = tcp(0), connect(near, &address, len), far = accept(listener, NULL, NULL); }

static int option(int fd, int level, int name) {
    int value;
    return syscall(SYS_getsockopt, fd, level, name, &value, &(socklen_t){4}) ? -1 : value;
}

static void opening(void) {
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK), listener = S(tcp(0));
    S(read(listener, text, 1)), S(send(listener, "x", 1, MSG_NOSIGNAL)), R(accept, listener, NONE, NONE), R(shutdown, listener, 9);
    S(ready(listener, 0)), R(getpeername, listener, text, &len), R(listen, 0, 1), S(lseek(listener, 0, SEEK_SET)), S(fsync(listener));
    R(bind, listener, &address, 4), S(bind(listener, &address, len)), S(bind(listener, &address, len)), R(getsockname, listener, &address, &len);
    R(connect, tcp(0), &address, len), near = tcp(SOCK_NONBLOCK), S(connect(near, &address, len)), S(ready(near, POLLOUT));
    S(option(near, SOL_SOCKET, SO_ERROR)), S(option(near, SOL_SOCKET, SO_ERROR));
    S(listen(listener, 9)), S(bind(tcp(0), &address, len)), S(ready(listener, 0)), S(option(listener, SOL_SOCKET, SO_ACCEPTCONN));
    near = tcp(SOCK_NONBLOCK), S(connect(near, &address, len)), S(ready(near, POLLOUT)), S(ready(listener, POLLIN));
    S(connect(near, &address, len)), S(connect(near, &address, len)), S(listen(near, 1)), S(read(near, text, 1));
    struct sockaddr_in peer, own;
    far = R(accept4, listener, &peer, &len, SOCK_NONBLOCK), getsockname(near, &own, &len), S(memcmp(&peer, &own, len)), S(fcntl(far, F_GETFL));
    R(setsockopt, near, IPPROTO_TCP, TCP_NODELAY, &(int){1}, 4), S(option(near, IPPROTO_TCP, TCP_NODELAY));
    S(option(near, SOL_SOCKET, SO_TYPE)), S(option(near, SOL_SOCKET, SO_DOMAIN)), S(option(near, SOL_SOCKET, SO_KEEPALIVE));
}

static char much[8 << 20];

static void *pour(void *unused) {
    static char sent[sizeof much];
    for (int at = 0; at < sizeof sent; at += 1000) sent[at] = at / 1000;
    return (void *)write(near, sent, sizeof sent);
}

static void transfers(void) {
    pair(), R(sendto, near, "hello", 5L, 0, NONE, 0), S(ready(far, POLLIN)), got(R(recvfrom, far, text, 2L, MSG_PEEK, NONE, NONE));
    int unread;
    S(ioctl(far, FIONREAD, &unread)), S(unread), got(read(far, text, 9)), S(recv(far, text, 1, MSG_DONTWAIT)), S(read(far, text, 0));
    R(sendmsg, far, &(struct msghdr){.msg_iov = (struct iovec[]){{"ab", 2}, {"c", 1}}, .msg_iovlen = 2}, 0);
    got(R(recvmsg, near, &(struct msghdr){.msg_iov = &(struct iovec){text, 3}, .msg_iovlen = 1}, MSG_WAITALL));
    void *poured;
    pthread_t pourer = start(pour, 0);
    S(recv(far, much, sizeof much, MSG_WAITALL)), pthread_join(pourer, &poured), S(poured), S(much[8000000]);
    S(setsockopt(far, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){0, 5000}, 16)), S(read(far, text, 1)), S(ioctl(near, FIONBIO, &(int){1}));
    while (write(near, much, sizeof much) > 0) {}
    S(errno == EAGAIN);
}

static void endings(void) {
    pair(), S(write(near, "bye", 3)), S(shutdown(near, SHUT_WR)), S(send(near, "x", 1, MSG_NOSIGNAL)), S(ready(far, POLLRDHUP));
    got(read(far, text, 9)), S(read(far, text, 9)), S(write(far, "ok", 2)), S(close(far)), S(ready(near, POLLRDHUP)), got(read(near, text, 9));
    pair(), close(far), S(read(near, text, 1)), S(write(near, "x", 1)), S(ready(near, POLLERR)), S(send(near, "x", 1, MSG_NOSIGNAL));
    pair(), write(near, "unread", 6), ready(far, POLLIN), close(far), S(read(near, text, 1)), S(read(near, text, 1)), S(shutdown(near, SHUT_WR));
    pair(), setsockopt(far, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, 8), close(far), S(ready(near, POLLERR)), S(write(near, "x", 1));
    pair(), S(shutdown(near, SHUT_RD)), S(read(near, text, 1));
    near = tcp(0), connect(near, &address, len), ready(listener, POLLIN), close(listener), S(read(near, text, 1));
}

int main(void) {
    begin(), opening(), transfers(), endings();
    struct addrinfo *found;
    S(getaddrinfo("localhost", "80", &(struct addrinfo){.ai_family = AF_INET}, &found));
    puts(inet_ntoa(((struct sockaddr_in *)found->ai_addr)->sin_addr));
}
