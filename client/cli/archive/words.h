// Reads the words of a manifest in order.
//
// After a mismatch, ok() stays false. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_ARCHIVE_WORDS_H_
#define RASPUTIN_CLIENT_CLI_ARCHIVE_WORDS_H_

#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"

namespace rasputin::client::backup {

class Words {
 public:
  explicit Words(absl::string_view text) : rest_(text) {}

  std::string Next() {
    const absl::string_view word = rest_.substr(0, rest_.find_first_of(" \n"));
    rest_ = absl::StripLeadingAsciiWhitespace(rest_.substr(word.size()));
    return std::string(word);
  }
  bool Skip(absl::string_view name) {
    return ok_ && absl::ConsumePrefix(&rest_, absl::StrCat(name, " "));
  }
  template <typename... Numbers>
  void Read(absl::string_view name, Numbers*... numbers) {
    ok_ = Skip(name) && (absl::SimpleAtoi(Next(), numbers) && ...);
  }
  bool ok() const { return ok_; }
  bool ended() const { return rest_.empty(); }

 private:
  absl::string_view rest_;
  bool ok_ = true;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_ARCHIVE_WORDS_H_
