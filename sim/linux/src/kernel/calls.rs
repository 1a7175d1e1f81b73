//! The table of system calls. A call that is not in it ends the run, unless the filter answers it
//! (`tracer::start`). Older calls are special cases of their newer forms.

use nix::errno::Errno;
use nix::libc::*;

use super::streams::Transfer;
use super::{Answer, Break, Kernel, NEVER, Wait, fail, require};
use crate::Exit;

/// The descriptor that stands for the working folder.
const HERE: u64 = AT_FDCWD as u64;

impl Kernel {
    /// Returns whether Linux may carry out the current call at once.
    pub(super) fn is_private(&self) -> bool {
        match self.call.number {
            SYS_rt_sigprocmask => self.pending.is_empty(),
            SYS_munmap | SYS_mremap => self.files.mappings.is_empty(),
            _ => false,
        }
    }

    /// Lets Linux carry out the current call.
    pub(super) fn pass_on(&mut self) -> Answer {
        Ok(self.guest.call(self.current, self.call.number, &self.call.arguments)? as u64)
    }

    pub(super) fn answer(&mut self) -> Answer {
        let [a, b, c, d, e, f] = self.call.arguments;
        match self.call.number {
            // Threads.
            SYS_futex => self.futex(a, b as i32, c as i32, d, e, f as u32),
            SYS_clone if a as i32 & CLONE_THREAD != 0 => self.spawn(a, c, d),
            SYS_clone | SYS_fork | SYS_vfork => self.unsupported("to fork another process"),
            SYS_execve | SYS_execveat => {
                self.unsupported("to become another program; name that one in the command")
            }
            SYS_exit => self.end_thread(a as u8),
            SYS_exit_group => Err(Break::Exit(Exit::Code(a as u8))),
            SYS_set_tid_address => self.clear_at_end(a),
            SYS_gettid => Ok(self.pid + self.current as u64),
            SYS_wait4 | SYS_waitid => fail(Errno::ECHILD),

            // Time.
            SYS_clock_gettime => self.put_time(b, self.reading_ns(a)?, 1),
            SYS_clock_getres => self.reading_ns(a).and_then(|_| self.put_time(b, 1, 1)),
            SYS_gettimeofday => {
                self.put(b, &[0; 8]).and_then(|_| self.put_time(a, self.reading_ns(0)?, 1_000))
            }
            SYS_time => self.seconds(a),
            SYS_nanosleep => self.sleep(CLOCK_MONOTONIC as u64, 0, a),
            SYS_clock_nanosleep => self.sleep(a, b, c),
            SYS_timerfd_create => self.new_timer(a, b),
            SYS_timerfd_settime => self.set_timer(a, b, c, d),
            SYS_timerfd_gettime => self.set_timer(a, 0, 0, b),
            SYS_setitimer => self.set_interval(a, b, c),
            SYS_getitimer => self.set_interval(a, 0, b),
            SYS_alarm => Ok(self.set_alarm(a as u32)),

            // Signals.
            SYS_rt_sigprocmask => self.pass_on(),
            SYS_kill => self.kill(a, None, b as i32),
            SYS_tgkill => self.kill(a, Some(b), c as i32),
            SYS_tkill => self.kill(0, Some(a), b as i32),
            SYS_rt_sigtimedwait => self.wait_for_signal(a, b, c),
            SYS_rt_sigpending => self.put_pending(a),
            SYS_pause => Err(Break::Wait(Wait::Time, NEVER)),

            // Descriptors.
            SYS_close => self.close(a),
            SYS_dup => self.duplicate(a, 0, false),
            SYS_dup2 => self.duplicate_to(a, b, 0),
            SYS_dup3 => require(a != b, Errno::EINVAL).and_then(|()| self.duplicate_to(a, b, c)),
            SYS_fcntl => self.control(a, b as i32, c),
            SYS_ioctl => self.control_device(a, u64::from(b as u32), c),
            SYS_pipe => self.pipe(a, 0),
            SYS_pipe2 => self.pipe(a, b),
            SYS_eventfd2 => self.new_counter(a as u32, b),
            SYS_read => self.read(a, &Transfer::of(b, c)),
            SYS_pread64 => self.read(a, &Transfer::of(b, c).at(d)?),
            SYS_readv => self.read(a, &self.vectors(b, c)?),
            SYS_preadv => self.read(a, &self.vectors(b, c)?.at(d)?),
            SYS_preadv2 => self.read(a, &self.flagged_vectors(b, c, d, f)?),
            SYS_write => self.write(a, &Transfer::of(b, c)),
            SYS_pwrite64 => self.write(a, &Transfer::of(b, c).at(d)?),
            SYS_writev => self.write(a, &self.vectors(b, c)?),
            SYS_pwritev => self.write(a, &self.vectors(b, c)?.at(d)?),
            SYS_pwritev2 => self.write(a, &self.flagged_vectors(b, c, d, f)?),

            // Readiness.
            SYS_epoll_create => {
                require(a as i32 > 0, Errno::EINVAL).and_then(|()| self.new_epoll(0))
            }
            SYS_epoll_create1 => self.new_epoll(a),
            SYS_epoll_ctl => self.change_epoll(a, b as i32, c, d),
            SYS_epoll_pwait | SYS_epoll_pwait2 if e != 0 => {
                self.unsupported("with a mask of signals")
            }
            SYS_ppoll if d != 0 => self.unsupported("with a mask of signals"),
            SYS_pselect6 if f != 0 && self.guest.read_words(f)? != [0] => {
                self.unsupported("with a mask of signals")
            }
            SYS_epoll_wait | SYS_epoll_pwait => {
                self.wait_on_epoll(a, b, c as i32, self.after_ms(d))
            }
            SYS_epoll_pwait2 => self.wait_on_epoll(a, b, c as i32, self.after(d, 1)?),
            SYS_poll => self.poll(a, b, self.after_ms(c)),
            SYS_ppoll => self.poll(a, b, self.after(c, 1)?),
            SYS_select => self.select(a, [b, c, d], e, 1_000),
            SYS_pselect6 => self.select(a, [b, c, d], e, 1),

            // Sockets.
            SYS_socket => self.new_socket(a as i32, b, c as i32),
            SYS_socketpair => self.socket_pair(a as i32, b, d),
            SYS_bind => self.bind(a, b, c),
            SYS_listen => self.listen(a),
            SYS_accept => self.accept(a, b, c, 0),
            SYS_accept4 => self.accept(a, b, c, d),
            SYS_connect => self.connect(a, b, c),
            SYS_shutdown => self.shut_down(a, b as i32),
            SYS_getsockname | SYS_getpeername => self.socket_name(a, b, c),
            SYS_setsockopt => self.set_option(a, (b as i32, c as i32), d, e),
            SYS_getsockopt => self.get_option(a, (b as i32, c as i32), d, e),
            SYS_sendto => self.send(a, Transfer::of(b, c), d),
            SYS_recvfrom => self.receive(a, Transfer::of(b, c), d, f),
            SYS_sendmsg => self.send_message(a, b, c),
            SYS_recvmsg => self.receive_message(a, b, c),

            // Paths.
            SYS_open => self.open(HERE, a, b, c),
            SYS_creat => self.open(HERE, a, (O_CREAT | O_WRONLY | O_TRUNC) as u64, b),
            SYS_openat => self.open(a, b, c, d),
            SYS_mkdir => self.make_folder(HERE, a, b),
            SYS_mkdirat => self.make_folder(a, b, c),
            SYS_unlink => self.remove(HERE, a, 0),
            SYS_rmdir => self.remove(HERE, a, AT_REMOVEDIR as u64),
            SYS_unlinkat => self.remove(a, b, c),
            SYS_rename => self.rename([HERE, a, HERE, b], 0),
            SYS_renameat => self.rename([a, b, c, d], 0),
            SYS_renameat2 => self.rename([a, b, c, d], e),
            SYS_link => self.link([HERE, a, HERE, b], 0),
            SYS_linkat => self.link([a, b, c, d], e),
            SYS_readlink => self.read_link(HERE, a, b, c),
            SYS_readlinkat => self.read_link(a, b, c, d),
            SYS_getcwd => self.working_folder(a, b),
            SYS_chdir => self.existing(HERE, a, 0).and_then(|node| self.change_folder(&node)),
            SYS_fchdir => self.node_of(a).and_then(|node| self.change_folder(&node)),

            // Attributes. Owners and modes forbid nothing.
            SYS_stat | SYS_lstat => self.status_at(HERE, a, b, 0),
            SYS_fstat => self.status(a, b),
            SYS_newfstatat => self.status_at(a, b, c, d),
            SYS_statfs => self.existing(HERE, a, 0).and_then(|_| self.volume_status(b)),
            SYS_fstatfs => self.table.id(a).and_then(|_| self.volume_status(b)),
            SYS_access | SYS_chown | SYS_lchown => self.existing(HERE, a, 0).map(|_| 0),
            SYS_faccessat | SYS_faccessat2 | SYS_fchownat => self.existing(a, b, 0).map(|_| 0),
            SYS_chmod => self.existing(HERE, a, 0).and_then(|node| self.set_mode(&node, b)),
            SYS_fchmodat => self.existing(a, b, 0).and_then(|node| self.set_mode(&node, c)),
            SYS_fchmod => self.node_of(a).and_then(|node| self.set_mode(&node, b)),
            SYS_utimensat => self.set_times(a, b, c, d),
            SYS_umask => Ok(std::mem::replace(&mut self.files.umask, a & 0o777)),
            SYS_getxattr | SYS_lgetxattr | SYS_fgetxattr | SYS_listxattr | SYS_llistxattr
            | SYS_flistxattr => fail(Errno::EOPNOTSUPP),

            // Open files.
            SYS_lseek => self.seek(a, b as i64, c as i32),
            SYS_getdents64 => self.list(a, b, c as u32),
            SYS_fsync | SYS_fdatasync => self.sync(a),
            SYS_sync | SYS_syncfs => self.sync_all(),
            SYS_truncate => self.existing(HERE, a, 0).and_then(|node| self.truncate(&node, b)),
            SYS_ftruncate => {
                self.writable(a, Errno::EINVAL).and_then(|node| self.truncate(&node, b))
            }
            SYS_fallocate => self.allocate(a, b, c as i64, d as i64),
            SYS_flock => self.lock_file(a, b as i32),
            SYS_mmap => self.map(b, c as i32, d as i32, e, f),
            SYS_munmap => self.unmap(a, b),
            SYS_mremap => self.remap(a),
            // These promise nothing.
            SYS_fadvise64 | SYS_readahead | SYS_sync_file_range | SYS_fchown => {
                self.table.id(a).map(|_| 0)
            }

            // Some file systems refuse these.
            SYS_sendfile | SYS_splice => fail(Errno::EINVAL),
            _ => self.answer_about_machine(),
        }
    }
}
