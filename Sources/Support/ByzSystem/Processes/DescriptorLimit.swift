import Glibc

/// Raises the soft limit of open descriptors to the hard limit, also for child processes. Every file and connection
/// needs a descriptor, and the usual limit of 1024 is too low for large runs.
package func raiseDescriptorLimit() {
  var limit = rlimit()
  guard getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else { return }
  limit.rlim_cur = limit.rlim_max
  setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
}
