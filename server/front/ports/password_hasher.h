// Makes and checks the hashes of the passwords of a keyspace's users.
//
// The methods compute for tens of milliseconds, so only Workers may run them. They are thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_PORTS_PASSWORD_HASHER_H_
#define RASPUTIN_SERVER_FRONT_PORTS_PASSWORD_HASHER_H_

#include <cstddef>
#include <string>

namespace rasputin::server {

// bcrypt ignores the rest of a longer password.
inline constexpr size_t kPasswordBytesMax = 72;

class PasswordHasher {
 public:
  virtual ~PasswordHasher() = default;
  // Returns a hash with a new salt, or an empty text if it fails. The password has no zero byte.
  virtual std::string Hash(const std::string& password) const = 0;
  // Takes any bytes. A malformed hash matches no password.
  virtual bool Matches(const std::string& password, const std::string& hash) const = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_PORTS_PASSWORD_HASHER_H_
