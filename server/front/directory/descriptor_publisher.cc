// See descriptor_publisher.h.
//
// One write runs at a time and carries up to a hundred ranges. So the directory catches up in a few
// commands after many splits or a restart.

#include "server/front/directory/descriptor_publisher.h"

#include <optional>
#include <utility>

#include "server/front/directory/meta_client.h"

namespace rasputin::server {

namespace {

constexpr int kRangesPerWrite = 100;
constexpr Duration kWriteDuration = std::chrono::seconds(10);
constexpr Duration kPauseAfterFailure = std::chrono::milliseconds(500);

}  // namespace

DescriptorPublisher::DescriptorPublisher(PartList* parts, StoreId self, StorePort* store,
                                         MetaClient* meta)
    : FrontPart(parts), self_(self), store_(store), meta_(meta) {
  tasks_.Spawn(Publish());
}

void DescriptorPublisher::OnDescriptor(const range::RangeDescriptor& descriptor, bool /*leads*/) {
  local_[descriptor.range_id()].current = descriptor.generation();
}

void DescriptorPublisher::OnLeader(RangeId range, StoreId leader) {
  const auto it = local_.find(range.value());
  if (it == local_.end()) return;
  if (leader != self_) {
    pending_.erase(range.value());
  } else if (it->second.published < it->second.current) {
    pending_.insert(range.value());
    pending_grew_.NotifyAll();
  }
}

// A removed replica needs no publishing. Either its range was absorbed, or it has a leader
// elsewhere.
void DescriptorPublisher::OnRemoved(RangeId range) {
  local_.erase(range.value());
  pending_.erase(range.value());
  tasks_.Spawn(NoteIfAbsorbed(range));
}

// The next split must use an id above those of absorbed ranges; see MetaClient::AllocateRangeId.
// This is a task, so that it asks the store only after the store's turn.
Task<> DescriptorPublisher::NoteIfAbsorbed(RangeId range) {
  if (store_->FindAbsorbed(range).has_value()) meta_->OnAbsorbed(range);
  co_return;
}

Task<> DescriptorPublisher::Publish() {
  while (true) {
    while (pending_.empty()) co_await pending_grew_.Wait();
    const storage::v1::MetaCommand write = NextWrite();
    if (write.put_ranges().ranges().empty()) continue;
    const auto written =
        co_await meta_->Command(write, /*repeatable=*/true, now().boot + kWriteDuration);
    if (!written.ok()) {
      co_await Sleep(kPauseAfterFailure);
      continue;
    }
    for (const range::RangeDescriptor& range : write.put_ranges().ranges()) {
      const auto it = local_.find(range.range_id());
      if (it == local_.end()) continue;  // The replica was removed meanwhile.
      it->second.published = range.generation();
      if (range.generation() >= it->second.current) pending_.erase(range.range_id());
    }
  }
}

storage::v1::MetaCommand DescriptorPublisher::NextWrite() {
  storage::v1::MetaCommand command;
  auto* ranges = command.mutable_put_ranges()->mutable_ranges();
  for (auto it = pending_.begin(); it != pending_.end() && ranges->size() < kRangesPerWrite;) {
    std::optional<ReplicaSummary> replica = store_->FindReplica(now(), RangeId(*it));
    if (!replica.has_value()) {  // The replica was removed in this turn.
      it = pending_.erase(it);
      continue;
    }
    ranges->Add(std::move(replica->descriptor));
    ++it;
  }
  return command;
}

}  // namespace rasputin::server
