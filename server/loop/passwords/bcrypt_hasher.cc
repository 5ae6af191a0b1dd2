// See bcrypt_hasher.h.

#include "server/loop/passwords/bcrypt_hasher.h"

#include <crypt.h>

#include <cstddef>
#include <memory>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "api/identity/token.h"

namespace rasputin::server {
namespace {

// This is the default of etcd's --bcrypt-cost.
constexpr int kBcryptCost = 10;
constexpr int kBcryptCostMax = 16;
constexpr size_t kBcryptHashBytes = 60;

// `setting` begins with the method, the cost and the salt. Returns an empty text on failure.
std::string Crypt(const std::string& password, const char* setting) {
  const auto work = std::make_unique<crypt_data>();
  const char* const hash = crypt_rn(password.c_str(), setting, work.get(), sizeof(crypt_data));
  return hash == nullptr ? "" : hash;
}

}  // namespace

std::string BcryptHasher::Hash(const std::string& password) const {
  char setting[CRYPT_GENSALT_OUTPUT_SIZE];
  // Without bytes of ours, the library takes the salt from the system.
  if (crypt_gensalt_rn("$2a$", kBcryptCost, nullptr, 0, setting, sizeof(setting)) == nullptr)
    return "";
  return Crypt(password, setting);
}

// The library knows weaker methods too, and would end a password at a zero byte.
bool BcryptHasher::Matches(const std::string& password, const std::string& hash) const {
  int cost = 0;
  if (hash.size() != kBcryptHashBytes || !absl::StartsWith(hash, "$2") ||
      !absl::SimpleAtoi(hash.substr(4, 2), &cost) || cost > kBcryptCostMax ||
      password.find('\0') != std::string::npos) {
    return false;
  }
  return api::EqualInConstantTime(Crypt(password.substr(0, kPasswordBytesMax), hash.c_str()), hash);
}

}  // namespace rasputin::server
