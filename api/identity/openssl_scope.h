// Releases what calls of OpenSSL leave behind, at the end of a scope.
//
// Only the sources of this folder include it.

#ifndef RASPUTIN_API_IDENTITY_OPENSSL_SCOPE_H_
#define RASPUTIN_API_IDENTITY_OPENSSL_SCOPE_H_

#include <openssl/err.h>

#include <memory>

namespace rasputin::api {

// Returns the owner of an object, which may be null.
template <typename T, typename Result>
std::unique_ptr<T, Result (*)(T*)> Own(T* object, Result (*release)(T*)) {
  return {object, release};
}

// Empties the thread's queue of errors. SSL_get_error would blame a connection for a leftover.
struct ErrorQueueCleaner {
  ~ErrorQueueCleaner() { ERR_clear_error(); }
};

}  // namespace rasputin::api

#endif  // RASPUTIN_API_IDENTITY_OPENSSL_SCOPE_H_
