// Computes SHA-256 with OpenSSL, for the checksum at the end of etcd's snapshots.
//
// The class is not thread-safe.

#ifndef RASPUTIN_API_ETCD_SNAPSHOT_SHA256_H_
#define RASPUTIN_API_ETCD_SNAPSHOT_SHA256_H_

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"

struct evp_md_ctx_st;

namespace rasputin::api::etcd {

class Sha256 {
 public:
  static constexpr uint64_t kBytes = 32;

  Sha256();
  Sha256(const Sha256&) = delete;
  Sha256& operator=(const Sha256&) = delete;
  ~Sha256();

  void Add(absl::string_view bytes);
  // Returns the digest of all that was added, and begins anew.
  std::string Take();

 private:
  evp_md_ctx_st* const context_;
};

}  // namespace rasputin::api::etcd

#endif  // RASPUTIN_API_ETCD_SNAPSHOT_SHA256_H_
