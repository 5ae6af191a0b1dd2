// See retention_keeper.h.

#include "server/front/history/retention_keeper.h"

#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "server/front/history/range_closer.h"

namespace rasputin::server {

using range::Outcome;
using type::v1::Collection;

namespace {

// Checking in slices keeps the turns short.
constexpr int kRangesPerSlice = 128;
constexpr Duration kSlicePause = std::chrono::milliseconds(10);
constexpr Duration kRepairDuration = std::chrono::seconds(10);

}  // namespace

RetentionKeeper::RetentionKeeper(const FrontOptions* options, const StorePort* store,
                                 MetaClient* meta, Dispatcher* dispatcher,
                                 const client::Router* router, RangeCloser* closer)
    : period_(options->history.retention_period),
      store_(store),
      meta_(meta),
      dispatcher_(dispatcher),
      router_(router),
      closer_(closer) {}

void RetentionKeeper::Apply(const ClockReading& now, const Collection& collection, Instant deadline,
                            Dispatcher::Done done) {
  RangeCloser::Request request;
  request.retention_ms = collection.options().history_retention_ms();
  closer_->Close(now, {{collection.id(), "", ""}}, std::move(request), deadline,
                 [this, collection, deadline, done = std::move(done)](
                     const ClockReading& when, RangeAnswer answer, RangeCloser::Result) {
                   if (answer.response.outcome != Outcome::kOk)
                     return done(when, std::move(answer));
                   // These commands may have overtaken those of a later update.
                   ApplyUnless(when, collection, collection.options().history_retention_ms(),
                               deadline, done);
                 });
}

void RetentionKeeper::ApplyUnless(const ClockReading& now, const Collection& collection,
                                  uint64_t present_ms, Instant deadline, Dispatcher::Done done) {
  meta_->ReadCollection(now, collection.name(), deadline,
                        [this, id = collection.id(), present_ms, deadline, done = std::move(done)](
                            const ClockReading& when, RangeAnswer answer, const Collection& found) {
                          if (found.id() != id) return done(when, std::move(answer));
                          if (found.options().history_retention_ms() == present_ms) {
                            return done(when, RangeAnswer());
                          }
                          Apply(when, found, deadline, done);
                        });
}

void RetentionKeeper::Start(const ClockReading& now) {
  started_ = true;
  if (period_ > Duration::zero()) CheckSome(now);
}

void RetentionKeeper::CheckSome(const ClockReading& now) {
  if (unchecked_.empty()) unchecked_ = store_->ListLed(now);
  for (int i = 0; i < kRangesPerSlice && !unchecked_.empty(); ++i) {
    Check(now, unchecked_.back().range);
    unchecked_.pop_back();
  }
  dispatcher_->After(now, unchecked_.empty() ? period_ : kSlicePause,
                     [this](const ClockReading& when) { CheckSome(when); });
}

// The cache only raises the suspicion. Trusting a stale one would throw history away.
void RetentionKeeper::Check(const ClockReading& now, RangeId range) {
  const std::optional<ReplicaSummary> replica = store_->FindReplica(now, range);
  if (!replica.has_value() || replica->descriptor.dropped()) return;
  const uint64_t id = replica->descriptor.collection_id();
  const std::string* name = router_->CollectionName(id);
  const Collection* cached = name == nullptr ? nullptr : router_->FindCollection(*name);
  const uint64_t present_ms = replica->versions.retention_ms;
  if (cached == nullptr || cached->options().history_retention_ms() == present_ms) return;
  if (!repairing_.insert(id).second) return;
  ApplyUnless(now, *cached, present_ms, now.boot + kRepairDuration,
              [this, id](const ClockReading&, const RangeAnswer&) { repairing_.erase(id); });
}

}  // namespace rasputin::server
