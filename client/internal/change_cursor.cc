// See change_cursor.h.

#include "client/internal/change_cursor.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace rasputin::client {
namespace {

constexpr size_t kEntryBytes = 96;

}  // namespace

absl::StatusOr<uint64_t> ChangeCursor::BeginStream() {
  held_.Clear();
  if (unremembered_to_ <= mark_) return mark_;
  return absl::ResourceExhaustedError(
      "the stream broke too far ahead of its mark to go on without repeats; subscribe after the "
      "last position, and expect some changes again");
}

absl::StatusOr<bool> ChangeCursor::Take(change::v1::SubscribeResponse* response) {
  for (change::v1::Change& change : *response->mutable_changes()) {
    if (change.version() <= mark_) {
      return absl::InternalError(
          absl::StrCat("a node sent a change of version ", change.version(), " after the mark ",
                       mark_, "; begin with a new snapshot, and report this fault"));
    }
    *held_.add_changes() = std::move(change);
  }
  const bool partial = response->partial();
  if (partial && response->complete_to() <= mark_) return false;
  if (response->complete_to() >= mark_) {
    mark_ = response->complete_to();
    position_.swap(*response->mutable_position());
  }
  response->Clear();
  response->set_position(position_);
  response->set_complete_to(mark_);
  change::v1::SubscribeResponse rest;
  for (change::v1::Change& change : *held_.mutable_changes()) {
    if (partial && change.version() > mark_) {
      *rest.add_changes() = std::move(change);
    } else if (IsNew(change)) {
      *response->add_changes() = std::move(change);
    }
  }
  held_.Swap(&rest);
  Forget();
  return true;
}

bool ChangeCursor::IsNew(const change::v1::Change& change) {
  if (!ahead_.empty() && ahead_.count({change.version(), change.key(), change.position()}) != 0)
    return false;
  if (change.version() <= mark_) return true;
  if (ahead_bytes_ < bytes_max_) {
    ahead_.emplace(change.version(), change.key(), change.position());
    ahead_bytes_ += kEntryBytes + change.key().size() + change.position().size();
  } else {
    unremembered_to_ = std::max(unremembered_to_, change.version());
  }
  return true;
}

void ChangeCursor::Forget() {
  while (!ahead_.empty()) {
    const auto& [version, key, position] = *ahead_.begin();
    if (version > mark_) return;
    ahead_bytes_ -= kEntryBytes + key.size() + position.size();
    ahead_.erase(ahead_.begin());
  }
}

}  // namespace rasputin::client
