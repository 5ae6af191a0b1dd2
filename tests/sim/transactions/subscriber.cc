// See subscriber.h.

#include "tests/sim/transactions/subscriber.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "rasputin/change/v1/change.pb.h"
#include "tests/sim/transactions/timeline.h"

namespace rasputin::sim::transactions {
namespace {

bool HasExpired(const Fact& fact, uint64_t version) {
  return fact.expires.value_or(0) != 0 && *fact.expires <= version;
}

}  // namespace

Subscriber::Subscriber(Stage* stage, Reader* reader, Promises* promises, SubscriberName* name)
    : stage_(stage),
      reader_(reader),
      promises_(promises),
      name_(name),
      span_(name != nullptr ? name->span() : stage->SomeSpan()),
      by_key_(stage->random.Chance(0.3)),
      slow_(stage->random.Chance(0.4)),
      is_told_all_(!stage->load.upgrade) {}

void Subscriber::Start() {
  if (stopped_) return;
  if (name_ != nullptr) {
    if (name_->life() == nullptr) return stage_->After(50 * kMillisecond, [this] { Start(); });
    if (claim_.life != name_->life() || stage_->random.Chance(0.3)) Forget();
    return Subscribe();
  }
  if (mark_ != 0 || stage_->random.Chance(0.5)) return Subscribe();
  reader_->Scan(span_, {0, 0, true}, [this](const std::vector<Fact>& facts, uint64_t version) {
    mark_ = version;
    for (const Fact& fact : facts) copy_[fact.key] = fact;
    if (!stopped_) Subscribe();
  });
}

// The streams of a name end each other, so neither need get far.
std::string Subscriber::Lack(uint64_t end) const {
  if (name_ != nullptr) return "";
  if (mark_ < end) return "a subscriber does not catch up";
  for (const auto& [key, fact] : copy_) {
    if (is_told_all_ && HasExpired(fact, end))
      return "a subscriber does not hear of the expiry of " + ToString(fact);
  }
  return "";
}

void Subscriber::Stop() {
  stopped_ = true;
  if (stream_ != nullptr) Cancel();
  Op* op = stage_->Begin("copy of a subscriber");
  op->reads = Op::Reads::kAt;
  op->order = Op::Order::kNone;
  op->oldest = 0;
  op->version = mark_;
  for (const auto& [key, fact] : copy_)
    op->facts.push_back(HasExpired(fact, mark_) ? Fact{key} : fact);
  stage_->Complete(op);
}

void Subscriber::Forget() {
  mark_ = origin_ = 0;
  position_.clear();
  copy_.clear();
}

change::v1::SubscribeRequest Subscriber::DrawRequest() {
  change::v1::SubscribeRequest request;
  request.set_collection(stage_->collection);
  request.set_start(span_.start);
  request.set_end(span_.end);
  request.set_by_key(by_key_);
  request.set_previous(previous_ = is_told_all_ && stage_->random.Chance(0.6));
  if (name_ != nullptr) {
    claim_ = name_->Ask(/*resumes=*/mark_ != 0);
    request.set_name(claim_.life->text);
  } else if (position_.empty() || stage_->random.Chance(0.1)) {
    // A bare version begins another subscription, which has never had what has expired by then.
    request.set_after(origin_ = mark_);
    position_.clear();
    for (auto& [key, fact] : copy_) {
      if (HasExpired(fact, mark_)) fact = {key};
    }
  }
  request.set_position(position_);
  return request;
}

void Subscriber::Subscribe() {
  const change::v1::SubscribeRequest request = DrawRequest();
  if (feed_ != nullptr && mark_ == feed_->mark) stage_->Hit(Situation::kSubscriberResumed);
  feed_ = nullptr;
  versions_.clear();
  ahead_.clear();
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

void Subscriber::OnFirstPage(uint64_t mark) {
  if (name_ != nullptr) name_->OnBegun(mark, &claim_);
  if (mark_ == 0) mark_ = mark;
  if (origin_ == 0) origin_ = name_ != nullptr ? claim_.life->origin : mark;
  feed_ = &stage_->journal.feeds.emplace_back(
      Feed{absl::StrCat("a stream from store ", node_ + 1), span_, mark_, mark_, stage_->now()});
  if (is_told_all_) feed_->origin = origin_;
  hold_.from = mark_;
  hold_.given = stage_->now();
  promises_->Add(hold_);
}

bool Subscriber::OnPage(const absl::Cord& bytes) {
  const auto page = Parse<change::v1::SubscribeResponse>(bytes);
  stage_->cluster.scheduler().Note(absl::StrCat("store ", node_ + 1, " streams ",
                                                page.changes_size(), " changes and the mark ",
                                                VersionText(page.complete_to())));
  if (feed_ == nullptr) OnFirstPage(page.complete_to());
  for (const change::v1::Change& change : page.changes()) OnChange(change);
  if (page.complete_to() < mark_) stage_->Violate("Marks", "a mark has fallen");
  feed_->mark = mark_ = page.complete_to();
  feed_->marked = stage_->now();
  position_ = page.position();
  if (position_.empty()) stage_->Violate("Marks", "a response has no position");
  for (const Change& change : ahead_) {
    if (change.version <= mark_) copy_[change.fact.key] = change.fact;
  }
  std::erase_if(ahead_, [this](const Change& change) { return change.version <= mark_; });
  if (name_ != nullptr && stage_->random.Chance(0.4)) name_->Acknowledge(claim_, mark_, position_);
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

void Subscriber::OnChange(const change::v1::Change& received) {
  ++stage_->totals["changes delivered to subscribers"];
  Change change{received.version(), FactOf(received.key(), !received.deleted(), received),
                stage_->now(), received.expired()};
  if (change.expired) stage_->Hit(Situation::kExpiryDelivered);
  if (is_told_all_) change.transaction = received.transaction();
  if (previous_) {
    change.previous = FactOf(received.key(), received.has_previous(), received.previous());
    CheckPrevious(change);
  } else if (received.has_previous()) {
    stage_->Violate("Changes", "a change has a previous value, although nobody asked for it");
  }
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
  ahead_.push_back(std::move(change));
}

void Subscriber::CheckPrevious(const Change& change) {
  const auto copied = copy_.find(change.fact.key);
  const Fact* had = copied == copy_.end() ? nullptr : &copied->second;
  for (const Change& earlier : ahead_) {
    if (earlier.fact.key == change.fact.key) had = &earlier.fact;
  }
  if (had == nullptr) return;
  if (!change.expired && HasExpired(*had, change.version))
    stage_->Hit(Situation::kExpiredValueReplaced);
  if (Holds(*change.previous, {.row = *had})) return;
  stage_->Violate(
      "Changes",
      absl::StrCat(ToString(change.fact), " at ", VersionText(change.version), " replaces ",
                   ToString(*change.previous), ", but the subscriber had ", ToString(*had)));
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
  const bool is_gone = reply.reason == v1::ERROR_REASON_HISTORY_GONE;
  if (reply.code == absl::StatusCode::kInvalidArgument) stage_->Violate("Errors", reply.message);
  if (name_ != nullptr && is_gone) name_->Replace(claim_);
  if (is_gone || (name_ != nullptr && reply.code == absl::StatusCode::kFailedPrecondition))
    Forget();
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
