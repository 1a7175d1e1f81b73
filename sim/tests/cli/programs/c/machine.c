// Mappings, symbolic links, Unix sockets and interfaces.
#include "show.h"

enum { PAGE = 4096, WRITABLE = PROT_READ | PROT_WRITE };
static struct stat about;
static sigjmp_buf before;

static void go_back(int signal) { siglongjmp(before, signal); }

static void mappings(void) {
    int file = open("m", O_RDWR | O_CREAT, 0600), reader = open("m", O_RDONLY);
    S(write(file, "old", 3)), S(ftruncate(file, 3 * PAGE)), S(mmap(0, 1, WRITABLE, MAP_SHARED, reader, 0));
    char *shared = mmap(0, PAGE, PROT_READ, MAP_SHARED, file, 0), *own = mmap(0, PAGE, PROT_READ, MAP_PRIVATE, reader, 0);
    S(mprotect(mmap(0, 1, PROT_READ, MAP_SHARED, reader, 0), 1, WRITABLE)), S(mprotect(shared, 1, WRITABLE));
    shared[0] = 'c', S(pwrite(file, "o", 1, 1)), got(pread(reader, text, 4, 0)), puts(own);
    S(madvise(shared, PAGE, MADV_DONTNEED)), puts(shared), S(msync(shared + 1, 1, MS_SYNC));
    shared = mremap(shared, PAGE, 3 * PAGE, MREMAP_MAYMOVE), shared[2 * PAGE] = 'z', S(msync(shared, 3 * PAGE, MS_SYNC));
    got(pread(file, text, 2, 2 * PAGE)), S(ftruncate(file, 2)), puts(shared), signal(SIGBUS, go_back);
    if (!S(sigsetjmp(before, 1))) S(shared[PAGE]);
    S(ftruncate(file, 9)), shared[2] = 'd', got(pread(file, text, 9, 0));

    file = open("n", O_RDWR | O_CREAT, 0600), S(sendfile(file, reader, NULL, 99)), S(lseek(reader, 0, SEEK_CUR));
    shared = mmap(0, 1, WRITABLE, MAP_SHARED, file, 0), close(file), shared[0] = 'r', S(munmap(shared, 1));
    got(read(open("n", O_RDONLY), text, 4)), S(fsync(open(".", O_PATH))), S(fcntl(reader, F_SETLK, &(struct flock){F_WRLCK}));
}

static void links(void) {
    mkdir("d", 0700), R(symlink, "d", "l"), S(symlink("d", "l")), R(symlinkat, "../new", AT_FDCWD, "l/up"), S(symlink("o", "o"));
    got(readlink("l/up", text, 99)), S(stat("d/up", &about)), S(lstat("d/up", &about)), S(about.st_mode), S(about.st_size);
    S(open("l/up", O_CREAT | O_EXCL, 0600)), S(open("l/up", O_NOFOLLOW)), S(creat("l/up", 0600)), S(access("new", F_OK));
    S(open("o", O_RDONLY)), S(rmdir("l")), S(rename("l", "k")), S(unlink("k/up")), S(access("new", X_OK));
    S(symlink("/usr", "u")), puts(realpath("u/bin/..", NULL)), S(lstat("/proc/self/exe", &about)), S(about.st_mode);
    S(creat("\xff", 0600)), S(access("\xfe", F_OK)), S(mkfifo("pipe", 0600)), S(open("pipe", O_WRONLY | O_NONBLOCK));
    int reader = S(open("pipe", O_NONBLOCK));
    S(ready(reader, 0)), S(write(open("pipe", O_WRONLY), "in", 2)), got(read(reader, text, 9));
}

#define NAME(path) &(struct sockaddr_un){AF_UNIX, path}, sizeof(struct sockaddr_un)

static void unix_sockets(void) {
    int listener = socket(AF_UNIX, SOCK_STREAM, 0), near = socket(AF_UNIX, SOCK_STREAM, 0);
    S(connect(near, NAME("s"))), S(bind(listener, NAME("s"))), S(bind(near, NAME("s"))), S(connect(near, NAME("s")));
    S(listen(listener, 1)), S(connect(near, NAME("k/../s"))), S(write(near, "early", 5)), S(ready(listener, POLLIN));
    int far = S(accept(listener, NULL, NULL));
    got(read(far, text, 9)), S(getpeername(near, (void *)text, &(socklen_t){99})), puts(text + 2), S(stat("s", &about)), S(about.st_mode);

    struct { struct cmsghdr head; int fd; } rights = {{CMSG_LEN(4), SOL_SOCKET, SCM_RIGHTS}, open("n", O_RDONLY)};
    struct msghdr message = {0, 0, &(struct iovec){text, 1}, 1, &rights, sizeof rights};
    S(sendmsg(near, &message, 0)), close(rights.fd), S(recvmsg(far, &message, 0)), got(read(rights.fd, text, 3));
    S(write(near, "xy", 2)), S(shutdown(far, SHUT_RD)), S(read(far, text, 1)), S(send(near, "x", 1, MSG_NOSIGNAL)), close(far), S(ready(near, 0));
    S(read(near, text, 1)), S(read(near, text, 1)), S(unlink("k/")), S(msync((void *)PAGE, 1, MS_SYNC));
    close(listener), S(connect(socket(AF_UNIX, SOCK_STREAM, 0), NAME("s")));

    near = socket(AF_UNIX, SOCK_DGRAM, 0), far = socket(AF_UNIX, SOCK_DGRAM, 0), S(bind(far, NAME("g")));
    S(sendto(near, "one", 3, 0, NAME("g"))), S(connect(near, NAME("g"))), S(write(near, "two", 3));
    got(read(far, text, 2)), got(read(far, text, 9)), S(recv(far, text, 9, MSG_DONTWAIT));
}

static void *pour(void *fd) {
    static char much[1 << 20];
    return (void *)write((long)fd, much, sizeof much);
}

static void a_blocked_call_keeps_its_file(void) {
    int ends[2];
    long all = 0;
    pipe(ends), start(pour, ends[1]), ready(ends[0], POLLIN), close(ends[1]);
    for (long len; (len = read(ends[0], text, sizeof text)) > 0;) all += len;
    S(all);
}

static void interfaces(void) {
    struct ifaddrs *next;
    struct ifreq request = {"lo"};
    for (S(getifaddrs(&next)); !next->ifa_addr || next->ifa_addr->sa_family != AF_INET;) next = next->ifa_next;
    puts(next->ifa_name), puts(inet_ntoa(((struct sockaddr_in *)next->ifa_addr)->sin_addr)), S(if_nametoindex("lo"));
    S(ioctl(socket(AF_INET, SOCK_DGRAM, 0), SIOCGIFFLAGS, &request)), S(request.ifr_flags & IFF_LOOPBACK);
}

int main(void) { begin(), umask(022), mappings(), links(), unix_sockets(), a_blocked_call_keeps_its_file(), interfaces(); }
