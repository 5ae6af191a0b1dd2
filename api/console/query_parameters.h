// Reads the parameters behind the question mark of an address.
//
// Nothing is percent-decoded, so bytes travel as hexadecimal digits. No error repeats a value. The
// query must outlive the object, which is not thread-safe.

#ifndef RASPUTIN_API_CONSOLE_QUERY_PARAMETERS_H_
#define RASPUTIN_API_CONSOLE_QUERY_PARAMETERS_H_

#include <algorithm>
#include <limits>
#include <map>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "api/text/hex.h"

namespace rasputin::api {

class QueryParameters {
 public:
  explicit QueryParameters(absl::string_view query) {
    for (const absl::string_view part : absl::StrSplit(query, '&')) {
      const std::pair<absl::string_view, absl::string_view> pair =
          absl::StrSplit(part, absl::MaxSplits('=', 1));
      values_.insert(pair);
    }
  }

  absl::string_view Text(absl::string_view name) const {
    const auto found = values_.find(name);
    return found == values_.end() ? "" : found->second;
  }

  // Returns 0 for a parameter that is missing. A wrong one is recorded in `status`.
  template <typename Integer>
  Integer Number(absl::string_view name) {
    Integer number = 0;
    if (Text(name).empty() || absl::SimpleAtoi(Text(name), &number)) return number;
    status_.Update(absl::InvalidArgumentError(absl::StrCat(
        "Give ", name, " as a whole number from 0 to ", std::numeric_limits<Integer>::max(), ".")));
    return 0;
  }

  // Returns no bytes for a parameter that is missing. A wrong one is recorded in `status`.
  std::string Bytes(absl::string_view name) {
    if (const auto bytes = api::BytesOfHex(Text(name))) return *bytes;
    status_.Update(absl::InvalidArgumentError(
        absl::StrCat("Give ", name, " as two hexadecimal digits for each byte.")));
    return "";
  }

  const absl::Status& status() const { return status_; }

 private:
  std::map<absl::string_view, absl::string_view> values_;
  absl::Status status_;
};

}  // namespace rasputin::api

#endif  // RASPUTIN_API_CONSOLE_QUERY_PARAMETERS_H_
