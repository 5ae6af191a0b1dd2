// See names.h.

#include "api/identity/names.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace rasputin::api {

bool IsValidName(absl::string_view name) {
  if (name.empty() || name.size() > kNameBytesMax || !absl::ascii_isalnum(name[0])) return false;
  return std::all_of(name.begin(), name.end(), [](char c) {
    return absl::ascii_islower(c) || absl::ascii_isdigit(c) || c == '.' || c == '_' || c == '-';
  });
}

absl::Status CheckName(absl::string_view what, absl::string_view name) {
  if (IsValidName(name)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "the name of a ", what, " must have 1 to ", kNameBytesMax,
      " of the characters a-z, 0-9, '.', '_' and '-', and begin with a letter or digit",
      IsValidName(absl::AsciiStrToLower(name)) ? "; write it in lower case" : ""));
}

bool IsKeyId(absl::string_view text) {
  return text.size() == 64 && text.find_first_not_of("0123456789abcdef") == text.npos;
}

std::string IdentityUri(const Identity& identity) {
  return absl::StrCat("spiffe://", identity.cluster, identity.is_node() ? "/node" : "/user/",
                      identity.user);
}

absl::StatusOr<Identity> ParseIdentityUri(absl::string_view uri) {
  const bool has_scheme = absl::ConsumePrefix(&uri, "spiffe://");
  Identity identity;
  identity.cluster = std::string(uri.substr(0, uri.find('/')));
  uri.remove_prefix(identity.cluster.size());
  const bool is_user = absl::ConsumePrefix(&uri, "/user/");
  if (!has_scheme || (!is_user && uri != "/node")) {
    return absl::InvalidArgumentError(
        "it must read spiffe://CLUSTER/node or spiffe://CLUSTER/user/NAME");
  }
  if (absl::Status name = CheckName("cluster", identity.cluster); !name.ok()) return name;
  if (is_user) {
    if (absl::Status name = CheckName("user", uri); !name.ok()) return name;
    identity.user = std::string(uri);
  }
  return identity;
}

}  // namespace rasputin::api
