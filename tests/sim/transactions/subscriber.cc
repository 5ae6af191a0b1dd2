// See subscriber.h.

#include "tests/sim/transactions/subscriber.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "rasputin/change/v1/change.pb.h"
#include "tests/sim/transactions/timeline.h"

namespace rasputin::sim::transactions {

Subscriber::Subscriber(Stage* stage, Reader* reader, Promises* promises)
    : stage_(stage),
      reader_(reader),
      promises_(promises),
      span_(stage->SomeSpan()),
      by_key_(stage->random.Chance(0.3)),
      slow_(stage->random.Chance(0.4)) {}

void Subscriber::Start() {
  if (stopped_) return;
  if (mark_ != 0 || stage_->random.Chance(0.5)) return Subscribe();
  reader_->Scan(span_, {0, 0, true}, [this](const std::vector<Fact>&, uint64_t version) {
    mark_ = version;
    if (!stopped_) Subscribe();
  });
}

void Subscriber::Stop() {
  stopped_ = true;
  if (stream_ != nullptr) Cancel();
}

void Subscriber::Subscribe() {
  change::v1::SubscribeRequest request;
  request.set_collection(stage_->collection);
  request.set_start(span_.start);
  request.set_end(span_.end);
  request.set_after(mark_);
  request.set_by_key(by_key_);
  if (feed_ != nullptr && mark_ == feed_->mark) stage_->Hit(Situation::kSubscriberResumed);
  feed_ = nullptr;
  versions_.clear();
  // Faults may prevent renewals, so only the first hold of a stream is certain.
  const RealTime lasts = stage_->cluster.options().front.history.subscription_hold.count();
  hold_ = {span_, 0, stage_->clocks.Lowest() + VersionsIn(lasts), stage_->now()};
  stream_ = std::make_shared<FrontStream>();
  stream_->page = [this](const absl::Cord& bytes) { return OnPage(bytes); };
  node_ = stage_->SomeNode();
  stage_->cluster.scheduler().Note(
      absl::StrCat("subscribing at store ", node_ + 1, " after ", VersionText(mark_)));
  Node& node = stage_->cluster.node(node_);
  if (!node.alive()) return ComeBack();
  const auto ended = [this, stream = stream_](FrontAnswer answer) {
    if (!stream->cancelled) OnEnd(stage_->ReplyOf(std::move(answer)));
  };
  node.Call(Rpc::kChangeSubscribe, absl::Cord(request.SerializeAsString()), 3600 * kSecond, ended,
            nullptr, stream_);
  Tend(stream_, node.counters().kills);
}

bool Subscriber::OnPage(const absl::Cord& bytes) {
  const auto page = Parse<change::v1::SubscribeResponse>(bytes);
  stage_->cluster.scheduler().Note(absl::StrCat("store ", node_ + 1, " streams ",
                                                page.changes_size(), " changes and the mark ",
                                                VersionText(page.complete_to())));
  if (feed_ == nullptr) {
    if (mark_ == 0) mark_ = page.complete_to();
    feed_ = &stage_->journal.feeds.emplace_back(
        Feed{absl::StrCat("a stream from store ", node_ + 1), span_, mark_, mark_, stage_->now()});
    hold_.from = mark_;
    hold_.given = stage_->now();
    promises_->Add(hold_);
  }
  for (const change::v1::Change& change : page.changes()) {
    OnChange({change.version(), FactOf(change.key(), !change.deleted(), change), stage_->now()});
  }
  if (page.complete_to() < mark_) stage_->Violate("Marks", "a mark has fallen");
  feed_->mark = mark_ = page.complete_to();
  feed_->marked = stage_->now();
  if (page.partial()) {
    stage_->Hit(Situation::kPartialResponse);
  } else if (!by_key_ && !feed_->changes.empty() && feed_->changes.back().version > mark_) {
    stage_->Violate("Marks", "a response ends within a version, and does not say so");
  }
  if (!slow_ || stage_->ending || stage_->random.Chance(0.7)) return true;
  stage_->After(stage_->random.ExponentialNs(200 * kMillisecond), [this, stream = stream_] {
    stream->resumed = true;
    stage_->cluster.node(node_).WakeStreams();
  });
  return false;
}

void Subscriber::OnChange(const Change& change) {
  ++stage_->totals["changes delivered to subscribers"];
  bool in_order = std::exchange(versions_[change.fact.key], change.version) < change.version;
  if (!by_key_ && !feed_->changes.empty()) {
    const Change& last = feed_->changes.back();
    in_order = std::tie(last.version, last.fact.key) < std::tie(change.version, change.fact.key);
  }
  if (!in_order || change.version <= mark_) {
    stage_->Violate("Marks",
                    absl::StrCat(ToString(change.fact), " of version ", VersionText(change.version),
                                 " comes out of order, at the mark ", VersionText(mark_)));
  }
  feed_->changes.push_back(change);
}

void Subscriber::OnEnd(const Reply& reply) {
  stage_->cluster.scheduler().Note("a stream has ended: " + reply.message);
  // A node gives a slow client up by its own timer, also while no range gives new versions.
  const RealTime lasts = stage_->cluster.options().front.history.subscription_hold.count();
  if (!absl::StrContains(reply.message, "too slow")) {
    promises_->Check(reply, span_, mark_, std::max(hold_.asked, hold_.given));
  } else if (stage_->now() - hold_.asked < lasts - lasts / 50) {  // Clock rates err by less.
    stage_->Violate("Kept History", "a stream has ended within its first hold: " + reply.message);
  }
  if (reply.reason == v1::ERROR_REASON_HISTORY_GONE) mark_ = 0;
  ComeBack();
}

void Subscriber::Tend(const std::shared_ptr<FrontStream>& stream, uint64_t kills) {
  stage_->After(stage_->random.ExponentialNs(100 * kMillisecond), [this, stream, kills] {
    if (stream->cancelled) return;
    const bool broken = stage_->cluster.node(node_).counters().kills != kills;
    if (broken || (!stage_->ending && stage_->random.Chance(0.1))) return ComeBack();
    Tend(stream, kills);
  });
}

void Subscriber::Cancel() {
  stream_->cancelled = true;
  stage_->cluster.node(node_).WakeStreams();
}

void Subscriber::ComeBack() {
  Cancel();
  stage_->After(stage_->random.ExponentialNs(150 * kMillisecond), [this] { Start(); });
}

}  // namespace rasputin::sim::transactions
