// Makes certificate folders for tests, inside the test's temporary folder.
//
// A failure ends the test. To mix files of different folders, use ReadPublicFile and ReplaceFile.

#ifndef RASPUTIN_API_IDENTITY_TESTING_TEST_AUTHORITY_H_
#define RASPUTIN_API_IDENTITY_TESTING_TEST_AUTHORITY_H_

#include <cstdint>
#include <string>
#include <vector>

#include "api/identity/authority.h"
#include "api/identity/identity.h"
#include "api/identity/names.h"

namespace rasputin::api {

class TestAuthority {
 public:
  // The authority is valid from ten years ago until ten years from now.
  explicit TestAuthority(const std::string& cluster = kDefaultCluster);

  static int64_t NowSeconds();
  static Validity Current() { return Validity::Days(NowSeconds(), 365); }
  static Validity Expired() { return Validity::Days(NowSeconds() - 2 * Validity::kDaySeconds, 1); }

  // Each of these makes a new folder and returns its path.
  std::string NodeFolder(const std::vector<std::string>& hosts = {"127.0.0.1", "::1", "localhost"},
                         Validity validity = Current()) const;
  std::string UserFolder(const std::string& user, Validity validity = Current()) const;
  // The holder may belong to another cluster.
  std::string Folder(const Identity& holder, Validity validity = Current()) const;
  // The folder holds only ca.crt.
  std::string PublicFolder() const;

  const Authority& authority() const { return authority_; }

 private:
  Authority authority_;
};

}  // namespace rasputin::api

#endif  // RASPUTIN_API_IDENTITY_TESTING_TEST_AUTHORITY_H_
