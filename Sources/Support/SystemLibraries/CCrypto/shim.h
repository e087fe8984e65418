// CCrypto is OpenSSL's libcrypto. ByzProtocol hashes vectors with its SHA-256.

// The functions of OpenSSL 1.1.1 need neither providers nor a configuration file, and cannot fail.
#define OPENSSL_API_COMPAT 10101
#include <openssl/sha.h>
