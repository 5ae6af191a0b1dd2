// See lost_spans.h.

#include "client/cli/backup/lost_spans.h"

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/string_view.h"

namespace rasputin::client::backup {

LostSpans::LostSpans(
    const google::protobuf::RepeatedPtrField<::rasputin::backup::v1::LostKeys>& ranges) {
  for (const auto& range : ranges) {
    if (lost_.empty() || lost_.back().end != range.start()) lost_.push_back({range.start(), ""});
    lost_.back().end = range.end();
  }
}

const LostSpans::Span* LostSpans::FirstBehind(absl::string_view key) const {
  const auto found = std::ranges::partition_point(
      lost_, [key](const Span& span) { return !span.end.empty() && span.end <= key; });
  return found == lost_.end() ? nullptr : &*found;
}

bool LostSpans::Has(absl::string_view key) const {
  const Span* const span = FirstBehind(key);
  return span != nullptr && span->start <= key;
}

bool LostSpans::HasAny(absl::string_view prefix) const {
  const Span* const span = FirstBehind(prefix);
  return span != nullptr && (span->start <= prefix || absl::StartsWith(span->start, prefix));
}

bool LostSpans::HasAll(absl::string_view prefix) const {
  const Span* const span = FirstBehind(prefix);
  return span != nullptr && span->start <= prefix &&
         (span->end.empty() || !absl::StartsWith(span->end, prefix));
}

std::vector<LostSpans::Span> LostSpans::Surviving() const {
  std::vector<Span> spans;
  std::string start;
  for (const Span& span : lost_) {
    if (span.start != start) spans.push_back({start, span.start});
    if (span.end.empty()) return spans;
    start = span.end;
  }
  spans.push_back({start, ""});
  return spans;
}

std::string PrefixOfItem(absl::string_view name) {
  std::string prefix;
  for (const char byte : name) {
    prefix.push_back(byte);
    if (byte == '\0') prefix.push_back('\xff');
  }
  return prefix.append("\0\1", 2);
}

}  // namespace rasputin::client::backup
