// See grant_text.h.

#include "client/cli/commands/security/grant_text.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "api/text/hex.h"
#include "client/cli/context/scan_range.h"
#include "client/cli/output/output.h"

namespace rasputin::client {
namespace {

using type::v1::Grant;

absl::Status WrongGrant(absl::string_view why) {
  return absl::InvalidArgumentError(absl::StrCat(why, "; see `rasputin role create --help`"));
}

bool IsNameCharacter(char c) { return absl::ascii_isalnum(c) || absl::StrContains("-_.", c); }

std::string ActionName(type::v1::Action action) {
  if (!type::v1::Action_IsValid(action)) return absl::StrCat("action-", int{action});
  return absl::AsciiStrToLower(absl::StripPrefix(type::v1::Action_Name(action), "ACTION_"));
}

// In an interval, dots are escaped, because two of them separate its bounds.
std::string GrantKeyText(absl::string_view key, bool in_interval) {
  std::string text;
  for (const char c : key) {
    if (absl::ascii_isalnum(c) || absl::StrContains("-_/:=@+", c) || (c == '.' && !in_interval)) {
      text += c;
    } else {
      absl::StrAppendFormat(&text, "%%%02X", static_cast<unsigned char>(c));
    }
  }
  return text;
}

absl::Status ParseGrantKey(absl::string_view text, std::string* key) {
  if (!IsUtf8(std::string(text)))
    return WrongGrant("a key is not in UTF-8; write its bytes as %XX");
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '*') return WrongGrant("a prefix needs no *; write %2A if the key has one");
    if (absl::ascii_iscntrl(c) || absl::StrContains(" ,;\\\"'", c)) {
      return WrongGrant(
          "give each grant a flag of its own, and write blanks, commas, semicolons, quotes and "
          "backslashes of keys as %XX");
    }
    if (c != '%') {
      *key += c;
      continue;
    }
    const absl::string_view digits = text.substr(i + 1, 2);
    const std::optional<std::string> byte = api::BytesOfHex(digits);
    if (digits.empty() || !byte.has_value()) {
      return WrongGrant("two hexadecimal digits must follow a %; write %25 for the sign itself");
    }
    *key += *byte;
    i += digits.size();
  }
  return absl::OkStatus();
}

// `form` is the sign behind the collection.
absl::Status ParseInterval(char form, absl::string_view text, Grant* grant) {
  // An unset variable of the shell must not widen a grant to the whole collection.
  if (text.empty() || (form == '@' && text == "..")) {
    return WrongGrant("the key is missing; name the collection alone for all its keys");
  }
  if (form != '@') {
    absl::Status status = ParseGrantKey(text, grant->mutable_start());
    grant->set_end(form == '/' ? EndOfPrefix(grant->start()) : grant->start() + '\0');
    return status;
  }
  const size_t dots = text.find("..");
  if (dots == text.npos || dots != text.rfind("..")) {
    return WrongGrant("an interval reads @START..END; write dots of its keys as %2E");
  }
  absl::Status status = ParseGrantKey(text.substr(0, dots), grant->mutable_start());
  status.Update(ParseGrantKey(text.substr(dots + 2), grant->mutable_end()));
  if (!grant->end().empty() && grant->start() >= grant->end()) {
    status.Update(WrongGrant("START must come before END, in the order of the bytes"));
  }
  return status;
}

// `scope` is empty, or begins with the colon.
absl::StatusOr<Grant> ParseGrant(absl::string_view name, absl::string_view scope) {
  type::v1::Action action = type::v1::ACTION_UNSPECIFIED;
  if (!type::v1::Action_Parse(absl::StrCat("ACTION_", absl::AsciiStrToUpper(name)), &action) ||
      action == type::v1::ACTION_UNSPECIFIED) {
    return WrongGrant(
        "a grant begins with read:, write: or manage:, or is inspect, operate or admin");
  }
  Grant grant;
  grant.set_action(action);
  const bool has_keys = action == type::v1::ACTION_READ || action == type::v1::ACTION_WRITE;
  if (!has_keys && action != type::v1::ACTION_MANAGE) {
    if (scope.empty()) return grant;
    return WrongGrant(absl::StrCat(name, " applies to the whole cluster and takes no collection"));
  }
  absl::ConsumePrefix(&scope, ":");
  const size_t form = scope.find_first_of("/=@");
  grant.set_collection(std::string(scope.substr(0, form)));
  const absl::string_view stem = absl::StripSuffix(grant.collection(), "*");
  if (grant.collection().empty() || !std::all_of(stem.begin(), stem.end(), IsNameCharacter)) {
    return WrongGrant(absl::StrCat(name, " needs one collection, as in ", name, ":orders or '",
                                   name, ":*'; give each grant a flag of its own"));
  }
  if (form == scope.npos) return grant;
  if (!has_keys) return WrongGrant("manage applies to a whole collection and takes no keys");
  const absl::Status status = ParseInterval(scope[form], scope.substr(form + 1), &grant);
  if (!status.ok()) return status;
  return grant;
}

}  // namespace

absl::StatusOr<std::vector<Grant>> ParseGrants(absl::string_view text) {
  const size_t colon = std::min(text.find(':'), text.size());
  std::vector<Grant> grants;
  for (const absl::string_view name : absl::StrSplit(text.substr(0, colon), ',')) {
    absl::StatusOr<Grant> grant = ParseGrant(absl::StripAsciiWhitespace(name), text.substr(colon));
    if (!grant.ok()) return grant.status();
    grants.push_back(*std::move(grant));
  }
  return grants;
}

std::string GrantText(const Grant& grant) {
  std::string text = ActionName(grant.action());
  if (!grant.collection().empty()) absl::StrAppend(&text, ":", grant.collection());
  const std::string& start = grant.start();
  const std::string& end = grant.end();
  if (start.empty() && end.empty()) return text;
  if (end == EndOfPrefix(start)) return absl::StrCat(text, "/", GrantKeyText(start, false));
  if (!start.empty() && end == start + '\0')
    return absl::StrCat(text, "=", GrantKeyText(start, false));
  return absl::StrCat(text, "@", GrantKeyText(start, true), "..", GrantKeyText(end, true));
}

}  // namespace rasputin::client
