// See drop_watch.h.

#include "server/front/autopilot/drop_watch.h"

#include <utility>

#include "client/route/full_key.h"

namespace rasputin::server {

using range::Outcome;

namespace {

constexpr Duration kPeriod = std::chrono::seconds(10);
// This counts from the read that first saw the mark. The original call has ended by then.
constexpr Duration kDropAfter = std::chrono::seconds(80);
constexpr Duration kDropDuration = std::chrono::seconds(60);
constexpr Duration kReadDuration = std::chrono::seconds(10);

}  // namespace

DropWatch::DropWatch(MetaClient* meta, Dispatcher* dispatcher, CollectionDropper* dropper)
    : meta_(meta), dispatcher_(dispatcher), dropper_(dropper) {}

void DropWatch::OnLeader(RangeId range, StoreId leader) {
  if (range.value() == client::kMetaRangeId) leads_ = leader == dispatcher_->self();
}

bool DropWatch::Run(const ClockReading& now) {
  if (!HasWork()) return false;
  active_ = leads_;
  ++epoch_;
  due_.clear();
  resuming_ = false;
  if (active_) ScheduleRead(now);
  return true;
}

void DropWatch::ScheduleRead(const ClockReading& now) {
  dispatcher_->After(now, kPeriod, [this, epoch = epoch_](const ClockReading& when) {
    if (epoch == epoch_ && active_) ReadCollections(when);
  });
}

void DropWatch::ReadCollections(const ClockReading& now) {
  meta_->ReadCollections(
      now, now.boot + kReadDuration,
      [this, epoch = epoch_](const ClockReading& when, const RangeAnswer& answer,
                             const std::vector<type::v1::Collection>& collections) {
        if (epoch != epoch_ || !active_) return;
        if (answer.response.outcome == Outcome::kOk) ResumeOverdue(when, collections);
        ScheduleRead(when);
      });
}

// Drops are resumed by id, because the name may belong to a new collection by then.
void DropWatch::ResumeOverdue(const ClockReading& now,
                              const std::vector<type::v1::Collection>& collections) {
  std::map<uint64_t, Instant> due;
  for (const type::v1::Collection& one : collections) {
    if (!one.dropping()) continue;
    const uint64_t id = one.id();
    const auto known = due_.find(id);
    const Instant at = known == due_.end() ? now.boot + kDropAfter : known->second;
    due[id] = at;
    if (now.boot < at || resuming_) continue;
    due[id] = now.boot + kDropAfter;
    resuming_ = true;
    dropper_->Resume(now, id, now.boot + kDropDuration,
                     [this, epoch = epoch_](const ClockReading&, const RangeAnswer&, uint64_t) {
                       if (epoch == epoch_) resuming_ = false;
                     });
  }
  due_ = std::move(due);
}

}  // namespace rasputin::server
