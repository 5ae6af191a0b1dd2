// See sha256.h.

#include "api/etcd_snapshot/sha256.h"

#include <glog/logging.h>
#include <openssl/evp.h>

namespace rasputin::api::etcd {

Sha256::Sha256() : context_(EVP_MD_CTX_new()) {
  CHECK(context_ != nullptr && EVP_DigestInit_ex(context_, EVP_sha256(), nullptr) == 1);
}

Sha256::~Sha256() { EVP_MD_CTX_free(context_); }

void Sha256::Add(absl::string_view bytes) {
  CHECK(EVP_DigestUpdate(context_, bytes.data(), bytes.size()) == 1);
}

std::string Sha256::Take() {
  std::string digest(kBytes, '\0');
  CHECK(EVP_DigestFinal_ex(context_, reinterpret_cast<uint8_t*>(digest.data()), nullptr) == 1);
  CHECK(EVP_DigestInit_ex(context_, nullptr, nullptr) == 1);
  return digest;
}

}  // namespace rasputin::api::etcd
