// Allocates libzmq's objects in unpredictable memory.
//
// This definition replaces that of the standard library in libzmq, too. Up to 4.3.5, its CURVE client decrypts the
// first message with a key that it has not computed yet, and accepts the sender as the server. In fresh memory that key
// is mostly zeros, so anyone could be the server. With random memory, the key is secret. libzmq allocates objects only
// a few times for each connection, and messages differently, so the cost is negligible.

#include <cstdlib>
#include <new>

#include <sodium.h>

namespace {
// libzmq's objects are smaller. Larger memory is requested by others, which initialize it themselves.
constexpr std::size_t largestObject = 1 << 16;
}

void *operator new(std::size_t size, const std::nothrow_t &) noexcept {
  void *memory = std::malloc(size > 0 ? size : 1);
  if (memory && size <= largestObject) randombytes_buf(memory, size);
  return memory;
}
