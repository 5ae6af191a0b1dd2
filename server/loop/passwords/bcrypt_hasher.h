// Hashes passwords with libxcrypt's bcrypt, in the form and at the cost that etcd uses.
//
// Hashes of either program verify in the other. The class is thread-safe.

#ifndef RASPUTIN_SERVER_LOOP_PASSWORDS_BCRYPT_HASHER_H_
#define RASPUTIN_SERVER_LOOP_PASSWORDS_BCRYPT_HASHER_H_

#include <string>

#include "server/front/ports/password_hasher.h"

namespace rasputin::server {

class BcryptHasher final : public PasswordHasher {
 public:
  std::string Hash(const std::string& password) const override;
  // A hash with a cost above 16 matches nothing, because its check would take many seconds.
  bool Matches(const std::string& password, const std::string& hash) const override;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_PASSWORDS_BCRYPT_HASHER_H_
