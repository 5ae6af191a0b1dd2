// Counts the lines of an input that deserve one and the same remark.
//
// It keeps only the first of them, so its memory is bounded. Lines must be added in their order.
// Not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_REMARKED_LINES_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_REMARKED_LINES_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"

namespace rasputin::client {

class RemarkedLines {
 public:
  // A line counts once, however often it is added.
  void Add(uint64_t line) {
    if (line != last_) AddRow(line);
  }
  // Each call counts, because one line of JSON may hold many rows.
  void AddRow(uint64_t line) {
    if (count_++ == 0) first_ = line;
    last_ = line;
  }
  void Tell(absl::string_view remark, std::vector<std::string>* remarks) const {
    if (count_ == 0) return;
    remarks->push_back(absl::StrCat("line ", first_,
                                    count_ > 1 ? absl::StrCat(" and ", count_ - 1, " more") : "",
                                    ": ", remark));
  }
  uint64_t count() const { return count_; }

 private:
  uint64_t first_ = 0;
  uint64_t last_ = 0;
  uint64_t count_ = 0;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_REMARKED_LINES_H_
