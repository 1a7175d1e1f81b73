// Pipes, counters, timers, and the calls that wait for them.
#include "show.h"

static int ends[2], epoll;
static struct epoll_event events[4];
static long number;

#define ON(mask) (&(struct epoll_event){mask, {.u64 = 77}})

static int next(void) { return syscall(SYS_epoll_wait, epoll, events, 4, 0) ? events[0].events : 0; }

static void pipes(void) {
    R(pipe2, ends, O_NONBLOCK), S(read(ends[0], text, 1)), S(read(ends[1], text, 1)), S(pread(ends[0], text, 1, 0));
    S(write(ends[1], text, sizeof text)), S(write(ends[1], "x", 1)), S(ready(ends[1], 0)), S(send(ends[1], "x", 1, 0));
    close(ends[1]), S(ready(ends[0], 0)), S(read(ends[0], text, sizeof text)), S(read(ends[0], text, 1)), S(ready(ends[0], 0));
    signal(SIGPIPE, SIG_IGN), R(pipe, ends), close(ends[0]), S(ready(ends[1], 0)), S(write(ends[1], "x", 1));
    R(socketpair, AF_UNIX, SOCK_STREAM, 0, ends), S(write(ends[0], "hi", 2)), S(shutdown(ends[0], SHUT_WR)), S(ready(ends[1], 0));
    got(recv(ends[1], text, 9, MSG_WAITALL)), S(write(ends[0], "x", 1)), close(ends[0]), S(ready(ends[1], 0));
}

static void epolls(void) {
    int counter = R(eventfd2, 0, EFD_NONBLOCK), semaphore = eventfd(2, EFD_SEMAPHORE);
    S(read(counter, &number, 8)), S(read(counter, &number, 4)), S(eventfd_write(counter, -1)), S(read(semaphore, &number, 8)), S(number);
    R(epoll_create, 0), epoll = R(epoll_create1, EPOLL_CLOEXEC), S(epoll_wait(epoll, events, 0, 0)), S(epoll_wait(counter, events, 1, 0));
    R(epoll_ctl, epoll, EPOLL_CTL_MOD, counter, ON(EPOLLIN)), S(epoll_ctl(epoll, EPOLL_CTL_ADD, creat("a", 0600), ON(EPOLLIN)));
    S(epoll_ctl(epoll, EPOLL_CTL_ADD, counter, ON(EPOLLIN))), S(epoll_ctl(epoll, EPOLL_CTL_ADD, counter, ON(EPOLLIN)));
    R(epoll_pwait, epoll, events, 1, 2, NONE, 8L), eventfd_write(counter, 3), S(next()), S(next()), S(events[0].data.u64);
    epoll_ctl(epoll, EPOLL_CTL_MOD, counter, ON(EPOLLIN | EPOLLET)), S(next()), S(next()), eventfd_write(counter, 1), S(next());
    epoll_ctl(epoll, EPOLL_CTL_MOD, counter, ON(EPOLLIN | EPOLLOUT | EPOLLONESHOT)), S(next()), eventfd_write(counter, 1), S(next());
    S(read(counter, &number, 8)), S(number), S(epoll_ctl(epoll, EPOLL_CTL_DEL, counter, 0));
    int copy = dup(semaphore);
    epoll_ctl(epoll, EPOLL_CTL_ADD, semaphore, ON(EPOLLIN)), close(semaphore), S(next()), close(copy), S(next());
}

static void polls(void) {
    pipe(ends);
    struct pollfd some[] = {{ends[0], POLLIN}, {-1, POLLIN}, {60, POLLIN}, {ends[1], POLLOUT}};
    R(poll, some, 2L, 2), R(ppoll, some, 4L, NONE, NONE, 8L), S(some[2].revents), S(some[3].revents), S(ppoll(some, 1, MS(-1), 0));
    long in = 1L << ends[0], out = 1L << ends[1];
    struct timeval left = {0, 2000};
    R(select, 64, &in, NONE, NONE, &left), S(in), S(left.tv_usec), R(pselect6, 64, NONE, &out, NONE, NONE, NONE), S(out);
    R(select, 64, &(long){1L << 60}, NONE, NONE, NONE);
}

static long now_ms(int clock) {
    struct timespec now;
    return clock_gettime(clock, &now), now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void clocks(void) {
    long before = now_ms(CLOCK_MONOTONIC), wall = now_ms(CLOCK_REALTIME);
    R(nanosleep, MS(5), NONE), S(now_ms(CLOCK_MONOTONIC) >= before + 5), S(nanosleep(MS(1000), 0)), R(clock_gettime, 99, text);
    struct timespec until = {(wall + 20) / 1000, (wall + 20) % 1000 * 1000000};
    R(clock_nanosleep, CLOCK_REALTIME, TIMER_ABSTIME, &until, NONE), S(now_ms(CLOCK_REALTIME) >= wall + 20);
    struct timeval day;
    R(gettimeofday, &day, NONE), S(labs(day.tv_sec - wall / 1000) < 99), S(labs(syscall(SYS_time, NONE) - day.tv_sec) < 99);
    R(clock_getres, CLOCK_MONOTONIC, text), R(timerfd_create, 99, 0);
    for (before = now_ms(CLOCK_MONOTONIC); now_ms(CLOCK_MONOTONIC) < before + 2;) {}
    int timer = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK);
    struct itimerspec set = {{950, 0}, {0, 2000000}};
    S(read(timer, &number, 8)), R(timerfd_settime, timer, 0, &set, NONE), S(ready(timer, POLLIN)), S(read(timer, &number, 8)), S(number);
    R(timerfd_gettime, timer, &set), S(set.it_value.tv_sec / 100), S(timerfd_gettime(0, &set));
}

int main(void) { begin(), pipes(), epolls(), polls(), clocks(); }
