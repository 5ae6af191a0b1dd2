// Counts what an import or an export has moved, in a phrase for people.
//
// The function is pure.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_ETCD_CONTENT_TEXT_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_ETCD_CONTENT_TEXT_H_

#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"

namespace rasputin::client {

inline std::string ContentText(uint64_t keys, uint64_t leases, uint64_t revision, uint64_t users,
                               uint64_t roles) {
  std::string text = absl::StrCat(keys, " keys and ", leases, " leases of revision ", revision);
  if (users + roles > 0) absl::StrAppend(&text, ", with ", users, " users and ", roles, " roles");
  return text;
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_ETCD_CONTENT_TEXT_H_
