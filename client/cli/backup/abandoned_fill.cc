// See abandoned_fill.h.

#include "client/cli/backup/abandoned_fill.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"

namespace rasputin::client::backup {

type::v1::CollectionOptions OptionsAfterFill(type::v1::CollectionOptions options) {
  constexpr char kLostAt[] = " the ranges that were lost at ";
  const std::string note = options.restore_note();
  options.clear_restore_note();
  absl::string_view rest = note;
  if (!absl::ConsumePrefix(&rest, absl::StrCat("restoring", kLostAt))) return options;
  // The first word is the version of the loss.
  const std::vector<absl::string_view> words = absl::StrSplit(rest, ' ', absl::SkipEmpty());
  // Roll-ups now move its values, so another fill would count them twice.
  if (!options.levels().empty() && !words.empty())
    options.set_restore_note(absl::StrCat("restored", kLostAt, words[0], " in part"));
  // An operator has set these during the fill.
  if (std::ranges::any_of(options.levels(), &type::v1::Level::keep_ms)) return options;
  for (int i = 0; i < options.levels_size() && i + 1 < std::ssize(words); ++i) {
    if (uint64_t keep_ms = 0; absl::SimpleAtoi(words[i + 1], &keep_ms))
      options.mutable_levels(i)->set_keep_ms(keep_ms);
  }
  return options;
}

}  // namespace rasputin::client::backup
