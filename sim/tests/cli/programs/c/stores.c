// Small stores with one known bug of durability each. `stores BUG fixed` is the corrected twin.
// Each start checks what the last one has left, and exits at a disk error.
#include "show.h"

#define IF(name) if (!strcmp(words[1], name))
#define EACH_COMMIT for (n++;; n++, puts("squall: progress"), usleep(20000))

enum { PAGE = 4096, PAGES = 2000 };

static long must(long result) { return result < 0 ? exit(1), 0 : result; }
static void expect(int holds) { if (!holds) puts("squall: fail the store is wrong"), exit(1); }

static long get(int file, long page) {
    long value = 0;
    return must(pread(file, &value, 8, page * PAGE)), value;
}

static void put(int file, long page, long value) { must(pwrite(file, memcpy(text, &value, 8), PAGE, page * PAGE) - PAGE); }

// Opens a file, and makes all of it durable.
static int durable(const char *name) {
    int file = must(open(name, O_RDWR | O_CREAT, 0600));
    return must(fsync(file)), file;
}

int main(int count, char **words) {
    // Page 0 of `told` has the last acknowledged commit.
    int is_fixed = count > 2, folder = open(".", O_RDONLY), db = durable("db"), told = (must(fsync(folder)), durable("told"));
    long n = get(told, 0);

    IF("header-before-data") {
        n = get(db, 0), expect(get(db, n) == n);
        EACH_COMMIT put(db, n, n), is_fixed && must(fsync(db)), put(db, 0, n), must(fsync(db));
    }
    IF("dsync-of-header") {
        int header = open("db", O_RDWR | O_DSYNC);
        n = get(db, 0), expect(get(db, n) == n);
        EACH_COMMIT put(is_fixed ? header : db, n, n), put(header, 0, n);
    }
    IF("msync-of-header") {
        must(fallocate(db, 0, 0, PAGES * PAGE));
        long (*pages)[PAGE / 8] = mmap(0, PAGES * PAGE, PROT_READ | PROT_WRITE, MAP_SHARED, db, 0);
        expect(*pages[0] >= n), n = *pages[0], expect(*pages[n] == n);
        EACH_COMMIT *pages[n] = n, is_fixed && must(msync(pages[n], 8, MS_SYNC)), *pages[0] = n, must(msync(pages, 8, MS_SYNC)), put(told, 0, n);
    }
    IF("repeated-fsync") {
        for (long page = 1; page <= n; page++) expect(get(db, page) == page);
        EACH_COMMIT {
            for (put(db, n, n); fsync(db); usleep(20000)) if (is_fixed) put(db, n, n);
            put(told, 0, n), must(fsync(told));
        }
    }
    IF("sparse-reserve") {
        must(is_fixed ? fallocate(db, FALLOC_FL_KEEP_SIZE, 0, PAGES * PAGE) : ftruncate(db, PAGES * PAGE));
        EACH_COMMIT expect(write(db, text, PAGE) > 0 || errno != ENOSPC);
    }
    int syncs_file = is_fixed || strcmp(words[1], "rename-without-fsync");
    int syncs_folder = is_fixed || strcmp(words[1], "rename-without-folder");
    if (!strncmp(words[1], "rename", 6)) {
        expect(get(db, 0) >= n);
        EACH_COMMIT {
            int new = must(creat("new", 0600));
            put(new, 0, n), syncs_file && must(fsync(new)), close(new), must(rename("new", "db"));
            syncs_folder && must(fsync(folder)), put(told, 0, n), must(fdatasync(told));
        }
    }

    // This has no bug. It syncs nothing, so it needs a kill or a late power loss.
    struct stat about;
    must(ftruncate(db, PAGE)), fstat(db, &about);
    long *number = mmap(0, PAGE, PROT_READ | PROT_WRITE, MAP_SHARED, db, 0);
    if (n) expect(*number == about.st_ino && about.st_mode == (S_IFREG | 0640) && readlink("link", text, 9) == 2);
    put(told, 0, 1), fsync(told), fchmod(db, 0640), symlink("db", "link"), *number = about.st_ino;
    return pause();
}
