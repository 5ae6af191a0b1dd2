// See halt_healer.h.

#include "range/integrity/halt_healer.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "kv/range_state/range_slice.h"
#include "range/replica/replica.h"
#include "range/snapshot/snapshot_format.h"
#include "range/types/readers.h"

namespace rasputin::range {
namespace {

constexpr uint64_t kListedSliceBytes = 2 << 20;

}  // namespace

class HaltHealer::ListJob final : public Job {
 public:
  explicit ListJob(HaltHealer* owner)
      : owner_(owner),
        evidence_(owner->replicas_->context().ports->evidence),
        exhibit_(owner->exhibits_.front()) {}

  void Run() override {
    std::string text;
    const auto slice =
        kv::ListSlice(*exhibit_.view, exhibit_.bounds, exhibit_.from, kListedSliceBytes, &text);
    status_ = slice.status();
    if (slice.ok() &&
        evidence_->Keep(exhibit_.halt, text, exhibit_.from.empty(), slice->next.empty())) {
      next_ = slice->next;
    }
  }

  absl::Status Finish(const ClockReading& now) override {
    owner_->exhibits_.front().from = next_;
    if (next_.empty()) {
      owner_->exhibits_.pop_front();
      owner_->due_ = now.boot;
    }
    if (!owner_->exhibits_.empty()) owner_->ListNextSlice();
    return status_;
  }

 private:
  HaltHealer* const owner_;
  Evidence* const evidence_;
  const Exhibit exhibit_;
  absl::Status status_;
  std::string next_;
};

consensus::Instant HaltHealer::NextDeadline() const {
  return replicas_->context().integrity->has_new_halts ? consensus::Instant::min() : due_;
}

void HaltHealer::Run(const ClockReading& now) {
  if (now.boot < NextDeadline()) return;
  IntegrityBook& book = *replicas_->context().integrity;
  book.has_new_halts = false;
  due_ = book.halted.empty() ? consensus::Instant::max()
                             : now.boot + replicas_->context().lease_duration / 4;
  for (auto& [range, halted] : book.halted) {
    Replica* const replica = replicas_->Find(range);
    if (!std::exchange(halted.reported, true)) OnHalt(*replica);
    AskForSnapshots(now, replica, &halted);
  }
}

void HaltHealer::OnHalt(const Replica& replica) {
  const Ports& ports = *replicas_->context().ports;
  ports.observer->OnHalt(*replica.halt());
  if (ports.crashes != nullptr && !replica.halt()->outvoted) {
    ports.crashes->OnHalt(replica.range(), replica.halt()->index);
  }
  outgoing_->Cancel(replica.range());
  if (ports.evidence == nullptr) return;
  exhibits_.push_back(
      {*replica.halt(), BoundsOf(replica.descriptor()), ports.engine->NewView(), ""});
  if (exhibits_.size() == 1) ListNextSlice();
}

void HaltHealer::ListNextSlice() {
  replicas_->context().ports->readers->Start(kSliceQueue, std::make_unique<ListJob>(this));
}

// A member answers only if it has applied more, so no snapshot comes from another outvoted replica.
// One that was absent from the comparison is asked only if no sound one is a voter any more.
void HaltHealer::AskForSnapshots(const ClockReading& now, Replica* replica,
                                 IntegrityBook::HaltedReplica* halted) {
  const bool is_kept = std::none_of(exhibits_.begin(), exhibits_.end(), [&](const Exhibit& one) {
    return one.halt.range == replica->range();
  });
  const std::vector<StoreId>& winners = halted->sound_stores;
  ++halted->asks;
  for (Replica* one : replicas_->HeldUpBy(replica)) {
    one->group().core().Abdicate(now);
    replicas_->Wake(one);
    std::vector<StoreId> others;
    std::vector<StoreId> sound;
    for (const consensus::Member& voter : one->group().core().configuration().voters) {
      if (voter.store == replicas_->store()) continue;
      const bool is_sound = std::count(winners.begin(), winners.end(), voter.store) != 0;
      (is_sound ? sound : others).push_back(voter.store);
    }
    const std::vector<StoreId>& sources = sound.empty() ? others : sound;
    if (!is_kept || sources.empty() || incoming_->IsReceiving(now, one->range())) continue;
    storage::v1::RepairMessage request;
    request.set_kind(storage::v1::RepairMessage::KIND_FETCH_SNAPSHOT);
    outbox_->PostRepair(*one, sources[halted->asks % sources.size()], std::move(request));
  }
}

}  // namespace rasputin::range
