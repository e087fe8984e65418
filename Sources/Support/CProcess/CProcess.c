#define _GNU_SOURCE
#include "CProcess.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <linux/magic.h>
#include <linux/sockios.h>
// Newer than libc's <netinet/tcp.h>, which lacks the byte counters.
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sched.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

const short byz_spawn_setsid = POSIX_SPAWN_SETSID;

int byz_die_with_parent(pid_t parent) {
  if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0) return -1;
  // The parent may have exited before. Then this process already has another parent.
  if (getppid() != parent) raise(SIGKILL);
  return 0;
}

int byz_add_close_others(posix_spawn_file_actions_t *actions) {
  return posix_spawn_file_actions_addclosefrom_np(actions, STDERR_FILENO + 1);
}

int byz_open_memory(void) {
  int memory = memfd_create("byzsgd", MFD_CLOEXEC | MFD_ALLOW_SEALING);
  // A process that reads a truncated mapping would be killed.
  if (memory >= 0) fcntl(memory, F_ADD_SEALS, F_SEAL_SHRINK);
  return memory;
}

union one_descriptor {
  struct cmsghdr header;
  char bytes[CMSG_SPACE(sizeof(int))];
};

ssize_t byz_send_with_file(int socket, const void *bytes, size_t count, int file) {
  struct iovec part = {(void *)bytes, count};
  struct msghdr message = {.msg_iov = &part, .msg_iovlen = 1};
  union one_descriptor control = {.bytes = {0}};
  if (file >= 0) {
    control.header =
      (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof file), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(&control.header), &file, sizeof file);
    message.msg_control = &control;
    message.msg_controllen = sizeof control;
  }
  return sendmsg(socket, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
}

ssize_t byz_receive_with_file(int socket, void *bytes, size_t count, int *file) {
  struct iovec part = {bytes, count};
  union one_descriptor control;
  struct msghdr message = {
    .msg_iov = &part, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = CMSG_LEN(sizeof *file)};
  // Without MSG_PEEK, the kernel would drop a file for which this process has no free descriptor.
  const ssize_t received = recvmsg(socket, &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC | MSG_PEEK);
  if (received <= 0) return received;
  if (message.msg_flags & MSG_CTRUNC) {
    errno = EAGAIN;
    return -1;
  }
  const struct cmsghdr *header = CMSG_FIRSTHDR(&message);
  if (header && header->cmsg_type == SCM_RIGHTS && header->cmsg_len == CMSG_LEN(sizeof *file)) {
    memcpy(file, CMSG_DATA(header), sizeof *file);
  }
  return recv(socket, bytes, (size_t)received, MSG_DONTWAIT);
}

void byz_print_to_standard_error(void) { stdout = stderr; }

int byz_allowed_processors(void) {
  cpu_set_t allowed;
  // The call fails on a host with more processors than the set holds.
  return sched_getaffinity(0, sizeof allowed, &allowed) == 0 ? CPU_COUNT(&allowed) : (int)sysconf(_SC_NPROCESSORS_ONLN);
}

int byz_is_in_memory(const char *path) {
  struct statfs status;
  return statfs(path, &status) == 0 && (status.f_type == TMPFS_MAGIC || status.f_type == RAMFS_MAGIC);
}

int64_t byz_bytes_read(int descriptor) {
  int waiting = 0;
  struct tcp_info info = {0};
  socklen_t length = sizeof info;
  // Read the waiting bytes first: later ones then count as read, instead of making the result negative.
  if (ioctl(descriptor, SIOCINQ, &waiting) != 0) return -1;
  if (getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &length) != 0) return -1;
  if (length < offsetof(struct tcp_info, tcpi_bytes_received) + sizeof info.tcpi_bytes_received) return -1;
  return (int64_t)info.tcpi_bytes_received - waiting;
}

int64_t byz_bytes_written(int descriptor) {
  int waiting = 0;
  struct tcp_info info = {0};
  socklen_t length = sizeof info;
  // Read the waiting bytes last: those that are acknowledged in between then do not count twice.
  if (getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &length) != 0) return -1;
  if (length < offsetof(struct tcp_info, tcpi_bytes_acked) + sizeof info.tcpi_bytes_acked) return -1;
  if (ioctl(descriptor, SIOCOUTQ, &waiting) != 0) return -1;
  return (int64_t)info.tcpi_bytes_acked + waiting;
}

bool byz_has_unacknowledged_bytes(int descriptor) {
  int waiting = 0;
  return byz_bytes_written(descriptor) >= 0 && ioctl(descriptor, SIOCOUTQ, &waiting) == 0 && waiting > 0;
}

int byz_peer_address(int descriptor, char *text, size_t length) {
  struct sockaddr_storage address;
  socklen_t size = sizeof address;
  if (getpeername(descriptor, (struct sockaddr *)&address, &size) != 0) return -1;
  const void *bytes = NULL;
  in_port_t port = 0;
  if (address.ss_family == AF_INET) {
    bytes = &((struct sockaddr_in *)&address)->sin_addr;
    port = ((struct sockaddr_in *)&address)->sin_port;
  } else if (address.ss_family == AF_INET6) {
    bytes = &((struct sockaddr_in6 *)&address)->sin6_addr;
    port = ((struct sockaddr_in6 *)&address)->sin6_port;
  }
  return bytes && inet_ntop(address.ss_family, bytes, text, (socklen_t)length) ? ntohs(port) : -1;
}

struct library_taker {
  void *context;
  void (*take)(void *context, const char *path);
};

static int take_library(struct dl_phdr_info *info, size_t size, void *data) {
  (void)size;
  struct library_taker *taker = data;
  // Skips the program itself, and the kernel's part.
  if (info->dlpi_name != NULL && info->dlpi_name[0] == '/') taker->take(taker->context, info->dlpi_name);
  return 0;
}

void byz_for_each_library(void *context, void (*take)(void *context, const char *path)) {
  struct library_taker taker = {context, take};
  dl_iterate_phdr(take_library, &taker);
}

off_t byz_next_data(int descriptor, off_t offset) {
  const off_t next = lseek(descriptor, offset, SEEK_DATA);
  if (next >= 0) return next;
  if (errno != ENXIO) return offset;
  const off_t end = lseek(descriptor, 0, SEEK_END);
  return end > offset ? end : offset;
}

void byz_reserve_space(int descriptor, off_t count) {
  (void)fallocate(descriptor, FALLOC_FL_KEEP_SIZE, lseek(descriptor, 0, SEEK_END), count);
}

int byz_open_process(pid_t process) { return (int)syscall(SYS_pidfd_open, process, 0); }

int byz_signal_process(int descriptor, int signal) {
  return (int)syscall(SYS_pidfd_send_signal, descriptor, signal, NULL, 0);
}

static void do_nothing(int signal) { (void)signal; }

int byz_pause_for(int64_t milliseconds) {
  // The timer repeats, since it may first fire before the process has stopped. Linux does not repeat an ignored signal.
  const struct sigaction action = {.sa_handler = do_nothing, .sa_flags = SA_RESTART};
  const struct itimerspec times = {
      .it_value = {.tv_sec = milliseconds / 1000, .tv_nsec = milliseconds % 1000 * 1000000},
      .it_interval = {.tv_nsec = 10 * 1000000}};
  struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGCONT};
  timer_t timer;
  if (sigaction(SIGCONT, &action, NULL) != 0 || timer_create(CLOCK_MONOTONIC, &event, &timer) != 0) return -1;
  const int result = timer_settime(timer, 0, &times, NULL) == 0 ? raise(SIGSTOP) : -1;
  timer_delete(timer);
  return result;
}
