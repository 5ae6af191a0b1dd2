// See empty_spans.h.

#include "kv/engine/empty_spans.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace rasputin::kv {

void EmptySpans::Add(absl::string_view begin, absl::string_view end) {
  if (begin >= end) return;
  ++added_;
  std::string first(begin);
  std::string last(end);
  auto span = spans_.upper_bound(begin);
  if (span != spans_.begin() && std::prev(span)->second >= first) {
    --span;
    first = span->first;
  }
  while (span != spans_.end() && span->first <= last) {
    last = std::max(last, span->second);
    span = spans_.erase(span);
  }
  if (spans_.size() >= kSpansMax) spans_.clear();
  spans_.emplace(std::move(first), std::move(last));
}

absl::string_view EmptySpans::Skip(absl::string_view key) const {
  const auto after = spans_.upper_bound(key);
  if (after == spans_.begin()) return key;
  return std::max(key, absl::string_view(std::prev(after)->second));
}

void EmptySpans::OnPut(absl::string_view key) {
  auto span = spans_.upper_bound(key);
  if (span == spans_.begin()) return;
  --span;
  if (absl::string_view(span->second) <= key) return;
  const std::string end = std::exchange(span->second, std::string(key));
  if (span->first == span->second) spans_.erase(span);
  std::string after(key);
  after.push_back('\0');
  if (after < end && spans_.size() < kSpansMax) spans_.emplace(std::move(after), end);
}

void EmptySpans::OnPendingPut(absl::string_view key) {
  dead_key_.resize(1);
  if (spans_.empty() || spans_.rbegin()->second < dead_key_) return;  // Dead spans come last.
  OnPut(dead_key_.append(key.data(), key.size()));
}

}  // namespace rasputin::kv
