// A hasher of passwords that costs nothing, for tests and the simulator.
//
// It counts its checks, and is therefore not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TESTING_FAKE_PASSWORDS_H_
#define RASPUTIN_SERVER_FRONT_TESTING_FAKE_PASSWORDS_H_

#include <string>

#include "server/front/ports/password_hasher.h"

namespace rasputin::server {

struct FakePasswords final : PasswordHasher {
  std::string Hash(const std::string& password) const override { return "hash of " + password; }
  bool Matches(const std::string& password, const std::string& hash) const override {
    ++checks;
    return hash == Hash(password);
  }

  mutable int checks = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TESTING_FAKE_PASSWORDS_H_
