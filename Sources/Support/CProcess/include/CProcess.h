// CProcess has the calls of Linux and glibc that Swift cannot make, or only awkwardly. They start and signal processes,
// create files in memory, pass descriptors over local sockets, and read the counters of TCP connections. Each is a thin
// wrapper whose name begins with `byz_`, and its comment says how it reports a failure.
//
// The module also replaces the non-throwing `operator new` of C++ in each program that links it. That closes a hole in
// libzmq's handshake; allocation.cpp explains it.

#ifndef C_PROCESS_H
#define C_PROCESS_H

#include <spawn.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

// Lets the kernel kill this process with SIGKILL as soon as the thread of `parent` that started it ends, even if that
// happens before this call returns, or while this process is stopped. Returns 0, or -1 with errno set.
int byz_die_with_parent(pid_t parent);

// Lets a new process inherit only the standard descriptors. Returns 0 or an error number. (Swift cannot call the
// underlying function.)
int byz_add_close_others(posix_spawn_file_actions_t *actions);

// POSIX_SPAWN_SETSID, which Swift cannot see.
extern const short byz_spawn_setsid;

// Creates an empty file in memory that cannot be truncated, and is removed when the last process closes it. Returns a
// descriptor that new programs do not inherit, or -1 with errno set.
int byz_open_memory(void);

// `send` on a local socket without blocking, with the descriptor `file` unless that is negative.
ssize_t byz_send_with_file(int socket, const void *bytes, size_t count, int file);

// `recv` on a local socket without blocking. Sets `file` if a descriptor came with the bytes. New programs do not
// inherit it. While this process has no free descriptor for it, the call reads nothing, and fails with EAGAIN.
ssize_t byz_receive_with_file(int socket, void *bytes, size_t count, int *file);

// Allocates `count` bytes of disk space after the end of a file, without changing its size. Ignores failures.
void byz_reserve_space(int descriptor, off_t count);

// `pidfd_open`: a descriptor that refers to this process even if its ID is reused; -1 with errno set.
int byz_open_process(pid_t process);

// `pidfd_send_signal`. Returns 0, or -1 with errno set.
int byz_signal_process(int descriptor, int signal);

// Stops this process with SIGSTOP. A timer of the kernel continues it after `milliseconds`, which must be positive, so
// it needs no other process for that. Returns 0 when the process runs again, or -1 with errno set.
int byz_pause_for(int64_t milliseconds);

// Makes C's `stdout`, and so Swift's `print`, write to standard error. The descriptor of standard output is unchanged.
void byz_print_to_standard_error(void);

// The number of processors on which the calling thread may run.
int byz_allowed_processors(void);

// Whether the file system of `path` keeps its files in memory.
int byz_is_in_memory(const char *path);

// How many bytes of a TCP connection this process has read; -1 if the kernel does not report that.
int64_t byz_bytes_read(int descriptor);

// At least how many bytes this process has written to a TCP connection; -1 if the kernel does not report that.
int64_t byz_bytes_written(int descriptor);

// Whether this is a TCP connection whose other end has not acknowledged all that was written to it.
bool byz_has_unacknowledged_bytes(int descriptor);

// The offset of the next written bytes of a file, at `offset` or later: files may have holes. Returns the end of the
// file if there are none, and `offset` if the file system does not report that.
off_t byz_next_data(int descriptor, off_t offset);

// Writes the IP address of the other end of a TCP connection to `text`. Returns its port, or -1 if there is none.
int byz_peer_address(int descriptor, char *text, size_t length);

// Calls `take` with the path of each library that this process has loaded.
void byz_for_each_library(void *context, void (*take)(void *context, const char *path));

#endif
