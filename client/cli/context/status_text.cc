// See status_text.h.

#include "client/cli/context/status_text.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "api/text/amounts.h"
#include "client/cli/context/load_text.h"

namespace rasputin::client {
namespace {

// The words before the last one name what is counted, as in "rows and changes checked".
std::string InSingular(const std::string& what) {
  return absl::StrReplaceAll(what, {{"series ", "series "}, {"s and ", " or "}, {"s ", " "}});
}

std::string AmountText(const AmountFacts& amount) {
  const auto text = [&](uint64_t count) {
    return amount.in_bytes ? api::SizeText(count) : api::CountText(count);
  };
  const auto done = static_cast<double>(amount.done);
  std::string line = text(amount.done);
  std::optional<double> share = amount.share;
  if (amount.total != 0) {
    absl::StrAppend(&line, " of ", text(amount.total));
    share = done / static_cast<double>(amount.total);
  }
  const double rate = amount.seconds > 0 ? done / amount.seconds : 0;
  const bool is_one = !amount.in_bytes && (amount.total == 0 ? amount.done : amount.total) == 1;
  absl::StrAppend(&line, " ", is_one ? InSingular(amount.what) : amount.what, ", ",
                  amount.in_bytes ? api::SizeText(rate) : RateText(rate), "/s");
  if (share.has_value()) {
    absl::StrAppend(&line, ", ", static_cast<int>(100 * std::min(*share, 1.0)), "%");
  }
  return line;
}

}  // namespace

std::string StatusText(const StatusFacts& facts, size_t columns) {
  std::string line = absl::StrCat("[", TimeText(facts.seconds), "] ");
  if (facts.amount.has_value()) {
    absl::StrAppend(&line, AmountText(*facts.amount));
    if (!facts.activity.empty()) {
      absl::StrAppend(&line, "; ", facts.activity);
    } else if (facts.amount->stalled && !facts.wait.empty()) {
      absl::StrAppend(&line, "; waiting for ", facts.wait);
    }
  } else {
    absl::StrAppend(&line, facts.activity.empty() ? facts.command : facts.activity);
    if (!facts.wait.empty()) {
      absl::StrAppend(&line, ": waiting for ", facts.wait);
    } else if (facts.activity.empty()) {
      absl::StrAppend(&line, ": working");
    }
  }
  line.resize(std::min(line.size(), columns));
  for (char& one : line) {
    if (!absl::ascii_isprint(static_cast<unsigned char>(one))) one = '?';
  }
  return line;
}

}  // namespace rasputin::client
