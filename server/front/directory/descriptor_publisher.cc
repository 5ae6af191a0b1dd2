// See descriptor_publisher.h.
//
// One write runs at a time and carries up to a hundred ranges. So the directory catches up in a few
// commands after many splits or a restart.

#include "server/front/directory/descriptor_publisher.h"

#include <optional>
#include <utility>

namespace rasputin::server {

using range::Outcome;

namespace {

constexpr size_t kRangesPerWrite = 100;
constexpr Duration kWriteDuration = std::chrono::seconds(10);
constexpr Duration kPauseAfterFailure = std::chrono::milliseconds(500);

}  // namespace

DescriptorPublisher::DescriptorPublisher(StorePort* store, MetaClient* meta, Dispatcher* dispatcher)
    : store_(store), meta_(meta), dispatcher_(dispatcher) {}

void DescriptorPublisher::OnDescriptor(const range::RangeDescriptor& descriptor, bool leads) {
  local_[descriptor.range_id()].current = descriptor.generation();
  if (leads) OnLeader(RangeId(descriptor.range_id()), dispatcher_->self());
}

void DescriptorPublisher::OnLeader(RangeId range, StoreId leader) {
  const auto it = local_.find(range.value());
  if (it == local_.end()) return;
  if (leader != dispatcher_->self()) {
    pending_.erase(range.value());
    return;
  }
  if (it->second.published >= it->second.current) return;
  pending_.insert(range.value());
}

// A removed replica needs no publishing. Either its range was absorbed, or it has a leader
// elsewhere.
void DescriptorPublisher::OnRemoved(RangeId range) {
  local_.erase(range.value());
  pending_.erase(range.value());
  removed_.push_back(range);
}

bool DescriptorPublisher::Run(const ClockReading& now) {
  if (!HasWork()) return false;
  // The next split must use an id above those of absorbed ranges; see MetaClient::AllocateRangeId.
  for (const RangeId range : std::exchange(removed_, {})) {
    if (store_->FindAbsorbed(range).has_value()) meta_->OnAbsorbed(range);
  }
  if (pending_.empty() || busy_) return true;
  storage::v1::MetaCommand command;
  std::map<uint64_t, uint64_t> generations;
  for (auto it = pending_.begin(); it != pending_.end() && generations.size() < kRangesPerWrite;) {
    const uint64_t id = *it;
    std::optional<ReplicaSummary> replica = store_->FindReplica(now, RangeId(id));
    if (!replica.has_value()) {  // The replica was removed in this turn.
      it = pending_.erase(it);
      continue;
    }
    generations[id] = replica->descriptor.generation();
    *command.mutable_put_ranges()->add_ranges() = std::move(replica->descriptor);
    ++it;
  }
  if (generations.empty()) return true;
  busy_ = true;
  meta_->Command(now, command, /*repeatable=*/true, now.boot + kWriteDuration,
                 [this, generations = std::move(generations)](
                     const ClockReading& when, RangeAnswer answer, storage::v1::MetaResult) {
                   OnWritten(when, generations, answer.response.outcome == Outcome::kOk);
                 });
  return true;
}

void DescriptorPublisher::OnWritten(const ClockReading& now,
                                    const std::map<uint64_t, uint64_t>& generations,
                                    bool succeeded) {
  if (!succeeded) {
    dispatcher_->After(now, kPauseAfterFailure, [this](const ClockReading&) { busy_ = false; });
    return;
  }
  busy_ = false;
  for (const auto& [id, generation] : generations) {
    const auto it = local_.find(id);
    if (it == local_.end()) continue;  // The replica was removed meanwhile.
    it->second.published = generation;
    if (generation >= it->second.current) pending_.erase(id);
  }
}

}  // namespace rasputin::server
