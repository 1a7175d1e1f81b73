//! The table of system calls. A call that is not in it ends the run, unless it is optional or the
//! filter answers it (`tracer::filter`). Older calls are special cases of their newer forms.

use nix::errno::Errno;
use nix::libc::*;

use super::identity::keep_user;
use super::streams::Transfer;
use super::{Answer, Break, Kernel, NEVER, Wait, decline, fail, require};
use crate::Exit;
use crate::tracer::succeeded;

/// The descriptor that stands for the working folder.
const HERE: u64 = AT_FDCWD as u64;
const OF_LINK: u64 = AT_SYMLINK_NOFOLLOW as u64;

impl Kernel {
    /// Returns whether Linux may carry out the current call at once.
    pub(super) fn is_private(&self) -> bool {
        let [address, len, ..] = self.call.arguments;
        match self.call.number {
            SYS_rt_sigprocmask => self.process().pending.is_empty(),
            SYS_munmap | SYS_mremap | SYS_mprotect => {
                self.mappings_in(address, len.max(1)).is_empty()
            }
            _ => false,
        }
    }

    /// Returns whether the current call needs no step, because no other thread can notice it. A
    /// logger makes such calls, and so does the first `printf`.
    pub(super) const fn is_instant(&self) -> bool {
        match self.call.number {
            SYS_getpid | SYS_gettid | SYS_getrandom | SYS_set_robust_list | SYS_fstat => true,
            SYS_newfstatat => self.call.arguments[3] as i32 & AT_EMPTY_PATH != 0,
            _ => false,
        }
    }

    /// The descriptor of the current call, if it is one that may wait.
    pub(super) const fn descriptor_of_call(&self) -> Option<u64> {
        match self.call.number {
            SYS_read | SYS_pread64 | SYS_readv | SYS_preadv | SYS_preadv2 | SYS_write
            | SYS_pwrite64 | SYS_writev | SYS_pwritev | SYS_pwritev2 | SYS_sendto | SYS_sendmsg
            | SYS_sendfile | SYS_recvfrom | SYS_recvmsg | SYS_accept | SYS_accept4
            | SYS_connect | SYS_bind | SYS_fsync | SYS_fdatasync | SYS_ftruncate
            | SYS_fallocate | SYS_lseek | SYS_flock | SYS_fcntl | SYS_epoll_wait
            | SYS_epoll_pwait | SYS_epoll_pwait2 => Some(self.call.arguments[0]),
            SYS_mmap => Some(self.call.arguments[4]),
            _ => None,
        }
    }

    /// Lets Linux carry out the current call.
    pub(super) fn pass_on(&mut self) -> Answer {
        let (current, call) = (self.current, self.call);
        Ok(succeeded(self.guest_mut().call(current, call.number, &call.arguments)?)?)
    }

    pub(super) fn answer(&mut self) -> Answer {
        let [a, b, c, d, e, f] = self.call.arguments;
        match self.call.number {
            // Threads.
            SYS_futex => self.futex(a, b as i32, c as i32, d, e, f as u32),
            SYS_clone if a as i32 & CLONE_THREAD != 0 => self.spawn(a, c, d),
            SYS_exit => self.end_thread(a as u8),
            SYS_set_robust_list => self.set_robust_list(a),
            SYS_set_tid_address => self.clear_at_end(a),
            SYS_gettid => Ok(self.current),

            // Processes.
            SYS_clone => self.fork([a, b, c, d, e]),
            SYS_fork => self.fork([0; 5]),
            SYS_vfork => self.fork([(CLONE_VFORK | CLONE_VM) as u64, 0, 0, 0, 0]),
            SYS_execve => self.execute(a, b, c),
            SYS_exit_group => Err(Break::Exit(Exit::Code(a as u8))),
            SYS_wait4 => self.wait_for_status(a as i32, b, c, d),
            SYS_waitid => self.wait_for_info(a as u32, b as i32, c, d),
            SYS_getpid => Ok(self.pid),
            SYS_getppid => Ok(self.process().parent),
            SYS_getpgrp => Ok(self.own().group),
            SYS_getpgid => Ok(self.named(a)?.1.inherited.group),
            SYS_getsid => Ok(self.named(a)?.1.inherited.session),
            SYS_setpgid => self.set_group(a, b as i32),
            SYS_setsid => self.new_session(),

            // Memory.
            SYS_mmap => self.map(),
            SYS_munmap => self.unmap(a, b),
            SYS_mremap => self.remap(a, b, c),
            SYS_mprotect => self.protect(a, b),
            SYS_msync => self.sync_mappings(a, b, c),
            SYS_shmget => self.find_segment(a as i32, b, c),
            SYS_shmat => self.attach_segment(u64::from(a as u32), b, c),
            SYS_shmdt => self.detach_segment(a),
            SYS_shmctl => self.control_segment(u64::from(a as u32), b as i32, c),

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
            SYS_kill => self.kill(a as i32, None, b as i32, 0),
            SYS_tgkill => self.kill(a as i32, Some(b), c as i32, 0),
            SYS_tkill => self.kill(-1, Some(a), b as i32, 0),
            SYS_rt_sigqueueinfo => self.kill(a as i32, None, b as i32, c),
            SYS_rt_tgsigqueueinfo => self.kill(a as i32, Some(b), c as i32, d),
            SYS_signalfd => self.watch_signals(a, b, 0),
            SYS_signalfd4 => self.watch_signals(a, b, d),
            SYS_rt_sigsuspend => self.mask_call(a).and(Err(Break::Wait(Wait::Time, NEVER))),
            SYS_rt_sigtimedwait => self.wait_for_signal(a, b, c),
            SYS_rt_sigpending => self.put_pending(a),
            SYS_pause => Err(Break::Wait(Wait::Time, NEVER)),

            // Descriptors.
            SYS_close => self.close(a),
            SYS_close_range => self.close_range(a as u32, b as u32, c),
            SYS_dup => self.duplicate(self.id(a)?, 0, false),
            SYS_dup2 => self.duplicate_to(a, b, 0),
            SYS_dup3 => require(a != b, Errno::EINVAL).and_then(|()| self.duplicate_to(a, b, c)),
            SYS_fcntl => self.control(a, b as i32, c),
            SYS_ioctl => self.control_device(a, u64::from(b as u32), c),
            SYS_pipe => self.pipe(a, 0),
            SYS_pipe2 => self.pipe(a, b),
            SYS_eventfd => self.new_counter(a as u32, 0),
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
            SYS_sendfile => self.send_file(a, b, c, d),
            SYS_pwritev2 => self.write(a, &self.flagged_vectors(b, c, d, f)?),

            // Readiness.
            SYS_epoll_create => {
                require(a as i32 > 0, Errno::EINVAL).and_then(|()| self.new_epoll(0))
            }
            SYS_epoll_create1 => self.new_epoll(a),
            SYS_epoll_ctl => self.change_epoll(a, b as i32, c, d),
            SYS_epoll_wait => self.wait_on_epoll(a, b, c as i32, self.after_ms(d)),
            SYS_epoll_pwait => self
                .mask_call(e)
                .and_then(|()| self.wait_on_epoll(a, b, c as i32, self.after_ms(d))),
            SYS_epoll_pwait2 => self
                .mask_call(e)
                .and_then(|()| self.wait_on_epoll(a, b, c as i32, self.after(d, 1)?)),
            SYS_poll => self.poll(a, b, self.after_ms(c)),
            SYS_ppoll => self.mask_call(d).and_then(|()| self.poll(a, b, self.after(c, 1)?)),
            SYS_select => self.select(a, [b, c, d], e, 1_000),
            SYS_pselect6 => {
                let [mask] = if f == 0 { [0] } else { self.guest().read_words(f)? };
                self.mask_call(mask).and_then(|()| self.select(a, [b, c, d], e, 1))
            }

            // Sockets.
            SYS_socket => self.new_socket(a as i32, b, c as i32),
            SYS_socketpair => self.socket_pair(a as i32, b, d),
            SYS_bind => self.bind(a, b, c),
            SYS_listen => self.listen(a, b as u32),
            SYS_accept => self.accept(a, b, c, 0),
            SYS_accept4 => self.accept(a, b, c, d),
            SYS_connect => self.connect(a, b, c),
            SYS_shutdown => self.shut_down(a, b as i32),
            SYS_getsockname | SYS_getpeername => self.socket_name(a, b, c),
            SYS_setsockopt => self.set_option(a, (b as i32, c as i32), d, e),
            SYS_getsockopt => self.get_option(a, (b as i32, c as i32), d, e),
            SYS_sendto => self.send(a, Transfer::of(b, c), d, [e, f]),
            SYS_recvfrom => self.receive_from(a, Transfer::of(b, c), d, [e, f]),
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
            SYS_symlink => self.make_link(a, HERE, b),
            SYS_symlinkat => self.make_link(a, b, c),
            SYS_mknod => self.make_node(HERE, a, b),
            SYS_mknodat => self.make_node(a, b, c),
            SYS_readlink => self.read_link(HERE, a, b, c),
            SYS_readlinkat => self.read_link(a, b, c, d),
            SYS_getcwd => self.working_folder(a, b),
            SYS_chdir => self.existing(HERE, a, 0).and_then(|node| self.change_folder(&node)),
            SYS_fchdir => self.node_of(a).and_then(|node| self.change_folder(&node)),

            // Attributes. A mode can only forbid to execute a file.
            SYS_stat => self.status_at(HERE, a, b, 0),
            SYS_lstat => self.status_at(HERE, a, b, OF_LINK),
            SYS_fstat => self.status(a, b),
            SYS_newfstatat => self.status_at(a, b, c, d),
            SYS_statfs => self.existing(HERE, a, 0).and_then(|_| self.volume_status(b)),
            SYS_fstatfs => self.id(a).and_then(|_| self.volume_status(b)),
            SYS_access => self.access(HERE, a, b as i32, 0),
            SYS_faccessat => self.access(a, b, c as i32, 0),
            SYS_faccessat2 => self.access(a, b, c as i32, d & !(AT_EACCESS as u64)),
            SYS_chown => self.existing(HERE, a, 0).and(keep_user(&[b, c])),
            SYS_lchown => self.existing(HERE, a, OF_LINK).and(keep_user(&[b, c])),
            SYS_fchownat => self.existing(a, b, e).and(keep_user(&[c, d])),
            SYS_fchown => self.id(a).and(keep_user(&[b, c])),
            SYS_chmod => self.existing(HERE, a, 0).and_then(|node| self.set_mode(&node, b)),
            SYS_fchmodat => self.existing(a, b, 0).and_then(|node| self.set_mode(&node, c)),
            SYS_fchmod => self.node_of(a).and_then(|node| self.set_mode(&node, b)),
            SYS_utimensat => self.set_times(a, b, c, d),
            SYS_umask => Ok(std::mem::replace(&mut self.own_mut().umask, a & 0o777)),
            SYS_getxattr | SYS_lgetxattr | SYS_fgetxattr | SYS_listxattr | SYS_llistxattr
            | SYS_flistxattr => fail(Errno::EOPNOTSUPP),
            SYS_setxattr..=SYS_fsetxattr | SYS_removexattr..=SYS_fremovexattr => {
                decline(Errno::EOPNOTSUPP, "")
            }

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
            // These promise nothing.
            SYS_fadvise64 | SYS_readahead | SYS_sync_file_range => self.id(a).map(|_| 0),

            // Some file systems refuse it.
            SYS_splice => decline(Errno::EINVAL, ""),
            _ => self.answer_about_machine(),
        }
    }
}
