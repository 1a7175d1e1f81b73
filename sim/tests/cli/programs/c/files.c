// Files, folders, locks and mappings.
#include "show.h"

static struct stat about;

static void list(const char *path) {
    struct dirent **all;
    for (int n = S(scandir(path, &all, 0, alphasort)); n-- > 0;) printf("%s %d\n", all[n]->d_name, all[n]->d_type);
}

static void bytes(void) {
    R(open, "a", O_RDONLY), R(open, "", O_RDONLY), R(open, 1L, O_RDONLY), R(open, "no/a", O_CREAT, 0600);
    int a = R(openat, AT_FDCWD, "a", O_RDWR | O_CREAT | O_CLOEXEC, 0666), reader = S(open("a", O_RDONLY));
    S(open("a", O_CREAT | O_EXCL, 0600)), S(open("a", O_DIRECTORY)), S(open("a/b", O_RDONLY)), S(open("a/", O_RDONLY));
    R(write, a, "hello", 5L), R(pwrite64, a, "far", 3L, 8L), S(write(a, "", 0)), S(write(reader, "x", 1)), R(write, a, 1L, 1L);
    R(lseek, a, 0L, SEEK_CUR), S(lseek(a, -2, SEEK_END)), S(lseek(a, -1, SEEK_SET)), S(lseek(a, 0, 9));
    S(lseek(a, 99, SEEK_DATA)), S(lseek(a, 0, SEEK_HOLE));
    got(R(read, reader, text, 99L)), S(read(reader, text, 9)), got(R(pread64, a, text, 3L, 1L)), S(pread(a, text, 1, -1));
    struct iovec out[] = {{"ab", 2}, {"", 0}, {"cd", 2}}, in[] = {{text + 2, 2}, {text, 2}};
    R(writev, a, out, 3L), R(pwritev, a, out, 1L, 5L, 0L), R(pwritev2, a, out, 1L, 0L, 0L, RWF_APPEND | RWF_DSYNC);
    got(R(readv, reader, in, 2L)), got(R(preadv, a, in, 2L, 3L, 0L)), R(preadv2, reader, in, 2L, -1L, 0L, 0), R(readv, a, in, 5000L);
    int tail = S(open("a", O_WRONLY | O_APPEND | O_SYNC));
    S(pwrite(tail, "!", 1, 0)), S(read(tail, text, 1)), R(fcntl, tail, F_GETFL), S(fcntl(a, F_GETFD)), got(pread(a, text, 99, 0));
    R(ftruncate, a, 2L), S(ftruncate(reader, 1)), S(ftruncate(a, -1)), R(truncate, "a", 4L), S(truncate(".", 0));
    R(fallocate, a, 0, 4L, 2L), S(fallocate(a, FALLOC_FL_KEEP_SIZE, 0, 99)), S(fallocate(a, 0, 0, 0)), S(fallocate(reader, 0, 0, 9));
    R(fsync, a), R(fdatasync, reader), S(fsync(99)), R(fadvise64, a, 0L, 0L, 0), R(readahead, a, 0L, 1L), R(sync_file_range, a, 0L, 0L, 2);
    R(fstat, a, &about), S(about.st_size), S(about.st_mode), got(pread(a, text, 99, 0));
    char *shared = (char *)syscall(SYS_mmap, NONE, 1L << 20, PROT_READ, MAP_SHARED, a, 0L);
    char *own = mmap(0, 4096, PROT_READ | PROT_WRITE, MAP_PRIVATE, a, 0);
    own[0] = 'O', pwrite(a, "S", 1, 0), puts(shared), puts(own), S(mmap(0, 1, PROT_READ, MAP_SHARED, tail, 0));
    R(msync, shared, 1L, MS_SYNC), OK(mremap, own, 4096L, 4096L, 0L), R(munmap, shared, 1L << 20), S(pwrite(a, "T", 1, 0));
    R(creat, "a", 0600), S(lseek(a, 0, SEEK_END));
    got(read(open("/dev/zero", O_RDONLY), text, 2)), S(write(open("/dev/null", O_WRONLY), "x", 1));
    S(read(open("/dev/urandom", O_RDONLY), text, 9));
}

static void descriptors(void) {
    int a = S(open("a", O_RDWR)), copy = R(dup, a);
    S(write(a, "123", 3)), S(lseek(copy, 0, SEEK_CUR)), R(dup2, a, 40), S(dup2(a, a)), R(dup3, a, a, 0), S(dup3(a, 41, O_CLOEXEC));
    S(fcntl(41, F_GETFD)), S(fcntl(a, F_DUPFD, 40)), S(fcntl(a, F_SETFL, O_APPEND)), S(fcntl(copy, F_GETFL)), S(dup(99));
    R(ioctl, a, FIOCLEX), S(fcntl(a, F_GETFD)), S(fcntl(a, F_SETFD, 0)), S(ioctl(a, TCGETS, text)), R(close, a), S(close(a)), S(dup(0));
}

static void names(void) {
    R(mkdir, "d", 0777), S(mkdir("d", 0777)), S(mkdir("no/d", 0777)), S(mkdir(".", 0777)), S(open("d", O_RDWR));
    int d = S(open("d", O_DIRECTORY));
    R(mkdirat, d, "e/", 0700), S(read(d, text, 1)), S(fsync(d)), R(getdents64, d, text, 8L), R(getdents64, 3, text, 99L);
    int old = S(openat(d, "e/../x", O_RDWR | O_CREAT, 0600));
    S(write(old, "old", 3)), R(renameat2, AT_FDCWD, "a", d, "x", RENAME_NOREPLACE), R(renameat, AT_FDCWD, "a", d, "x");
    S(write(old, "er", 2)), S(fsync(old)), got(pread(old, text, 9, 0)), S(fstat(old, &about)), S(about.st_nlink), S(close(old));
    R(rename, "d", "d/e/f"), S(rename("d/x", "d/e")), S(rename("d/e", "d/x")), S(rename("no", "b")), S(rename("d/x", "d/x"));
    S(mkdir("m", 0700)), S(rename("m", "d")), S(rename("d", "m")), S(mkdir("d", 0700)), list("d"), list("m"), list("m/x");
    R(link, "m/x", "y"), R(linkat, d, "x", d, "e", 0), S(link("m", "n")), R(stat, "y", &about), S(about.st_nlink);
    R(unlink, "m"), R(rmdir, "m"), S(rmdir("y")), R(unlinkat, d, "x", 0), S(unlink("m/x")), got(read(open("y", O_RDONLY), text, 9));
    R(chdir, "y"), R(fchdir, d), OK(getcwd, text, 4096L), puts(strrchr(text, '/')), R(getcwd, text, 2L), S(chdir(".."));
    S(unlinkat(d, "e", AT_REMOVEDIR)), S(rmdir("m")), S(openat(d, "late", O_CREAT, 0600));
    R(readlink, "y", text, 9L), R(readlinkat, AT_FDCWD, "no", text, 9L), S(open(memset(calloc(300, 1), 'n', 256), O_CREAT, 0600));
}

static void attributes(void) {
    int y = open("y", O_RDWR);
    R(access, "y", R_OK), R(faccessat, AT_FDCWD, "no", F_OK), R(chmod, "y", 0640), R(lstat, "y", &about), S(about.st_mode);
    R(fchmod, y, 0600), R(fchmodat, AT_FDCWD, "no", 0600), R(utimensat, y, NONE, (struct timespec[]){{1, 0}, {2, 0}}, 0);
    R(newfstatat, y, "", &about, AT_EMPTY_PATH), S(about.st_mode), S(about.st_mtime), S(stat("d", &about)), S(about.st_mode & S_IFMT);
    R(chown, "y", -1, -1), R(lchown, "no", -1, -1), R(fchown, y, -1, -1), R(fchownat, AT_FDCWD, "y", -1, -1, 0);
    R(statfs, "no", text), R(fstatfs, y, text), R(umask, 077);
}

#define RANGE(kind, from, len) (&(struct flock){kind, SEEK_SET, from, len})

static void *unlock_soon(void *fd) { return usleep(1000), close((long)fd), NULL; }

static void locks(void) {
    int one = open("y", O_RDWR), two = open("y", O_RDWR);
    R(flock, one, LOCK_SH), S(flock(two, LOCK_SH)), S(flock(two, LOCK_EX | LOCK_NB)), S(flock(one, LOCK_EX | LOCK_NB)), S(flock(one, 0));
    S(fcntl(one, F_OFD_SETLK, RANGE(F_WRLCK, 0, 10))), S(fcntl(one, F_OFD_SETLK, RANGE(F_UNLCK, 3, 2)));
    S(fcntl(two, F_OFD_SETLK, RANGE(F_WRLCK, 3, 2))), S(fcntl(two, F_OFD_SETLK, RANGE(F_RDLCK, 9, 0)));
    struct flock asked = *RANGE(F_RDLCK, 4, 0);
    S(fcntl(two, F_OFD_GETLK, &asked)), S(asked.l_type), S(asked.l_start), S(asked.l_len), S(asked.l_pid);
    S(fcntl(one, F_SETLK, RANGE(F_WRLCK, 20, 1))), S(fcntl(two, F_SETLKW, RANGE(F_WRLCK, 20, 1)));
    start(unlock_soon, one), S(flock(two, LOCK_EX));
}

int main(void) { begin(), umask(022), bytes(), descriptors(), names(), attributes(), locks(); }
