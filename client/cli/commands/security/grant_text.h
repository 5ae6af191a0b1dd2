// Reads and writes grants as text, such as read:orders or write:orders/eu/.
//
// `rasputin role create --help` shows the forms. Each grant is printed in a form that reads as the
// same grant. The functions are pure, and errors repeat no key.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_GRANT_TEXT_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_GRANT_TEXT_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "rasputin/type/v1/rights.pb.h"

namespace rasputin::client {

// Returns one grant for each action in the text. What may be meant in two ways is refused.
absl::StatusOr<std::vector<type::v1::Grant>> ParseGrants(absl::string_view text);

// Returns ASCII in which a shell finds nothing to expand, apart from the `*` of collections.
std::string GrantText(const type::v1::Grant& grant);

template <typename Grants>
std::vector<std::string> GrantTexts(const Grants& grants) {
  std::vector<std::string> texts;
  for (const type::v1::Grant& grant : grants) texts.push_back(GrantText(grant));
  return texts;
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_GRANT_TEXT_H_
