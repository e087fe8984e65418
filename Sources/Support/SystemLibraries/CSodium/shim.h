// CSodium is libsodium, for keys, signatures, secure random bytes, and the hashes of files and topologies.

#include <sodium.h>
