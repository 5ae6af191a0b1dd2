// See autopilot.h.
//
// A merge is decided from what both leaders measure. Local figures rule out most ranges: the
// decider is first asked as if the neighbour were ideal, and if it refuses even then, no message is
// needed.

#include "server/front/autopilot/autopilot.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "range/load/merge_decider.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/ports/replica_report.h"

namespace rasputin::server {

using range::Outcome;
using range::RangeDescriptor;
using range::RangeReview;
using type::v1::DECISION_KIND_MERGE;
using type::v1::DECISION_KIND_SPLIT;
using type::v1::DECISION_OUTCOME_BEGUN;
using type::v1::DECISION_OUTCOME_DONE;
using type::v1::DECISION_OUTCOME_FAILED;
using type::v1::DECISION_OUTCOME_NOT_TAKEN;

namespace {

// An attempt lasts until the next may begin (SplitRules::pause). So a growing range splits as soon
// as its obstacle has gone.
constexpr Duration kSplitDuration = std::chrono::seconds(60);
// This is longer than an election, so that a merge survives a change of leader.
constexpr Duration kMergeDuration = std::chrono::seconds(20);
constexpr Duration kQuestionDuration = std::chrono::seconds(2);
// The obstacle of a failed merge usually stays for a while. The pause doubles with each failure,
// because every attempt writes to the logs of both ranges.
constexpr Duration kPauseAfterFailure = std::chrono::minutes(1);
constexpr Duration kPauseAfterFailureMax = std::chrono::minutes(64);
// A review pauses between its batches of ranges, so that requests are served.
constexpr Duration kPauseInReview = std::chrono::milliseconds(2);
// Thousands of active ranges are reviewed less often, which keeps the cost near 1% of a core. The
// longest period is well below the time for which an oversized range refuses data.
constexpr Duration kPeriodPerBatch = std::chrono::milliseconds(40);
constexpr Duration kPeriodMax = std::chrono::seconds(5);
// This limits running merges and questions to neighbours together.
constexpr size_t kQuestionsMax = 8;

constexpr uint64_t kVeryOldSeconds = 1'000'000'000;

type::v1::RangeLoad EmptyIdleAndOld() {
  type::v1::RangeLoad load;
  load.set_observed_seconds(kVeryOldSeconds);
  load.set_age_seconds(kVeryOldSeconds);
  return load;
}

bool RulesOutMerge(const range::SplitVerdict& verdict) {
  return verdict.split || (!verdict.reason.empty() && !verdict.for_relief);
}

std::string FailureOf(const std::string& reason, const RangeAnswer& answer) {
  return absl::StrCat(
      reason, "; it failed: ",
      answer.response.message.empty() ? "no answer in time" : answer.response.message);
}

// Describes a member that the leader sees as absent or lagging, or returns "" if there is none. A
// merge with such a member would have to be abandoned at the freeze.
std::string DescribeAbsentMember(const char* which, const admin::v1::DescribeRangeResponse& range) {
  for (const admin::v1::MemberStatus& member : range.members()) {
    if (member.supported() && !member.needs_snapshot()) continue;
    return absl::StrCat("store ", member.store_id(), ", which holds a replica of the ", which,
                        " range, is away or lags behind: ranges are merged when all their replicas "
                        "take part");
  }
  return "";
}

}  // namespace

struct Autopilot::MergeCandidate {
  // Asks the store next, if it is one that is still to be asked.
  void Prefer(StoreId store) {
    const auto at = std::find(stores.begin(), stores.end(), store);
    if (at != stores.end()) std::rotate(stores.begin(), at, at + 1);
  }

  RangeReview left;
  RangeDescriptor right;
  std::vector<StoreId> stores;  // The members of the right range that were not yet asked.
};

Autopilot::Autopilot(const AutopilotOptions& options, StorePort* store, DecisionsPort* port,
                     MetaClient* meta, Dispatcher* dispatcher, RangeSplitter* splitter,
                     RangeMerger* merger, client::Router* router, DecisionLog* log,
                     HeadroomWatch* headroom)
    : options_(options),
      store_(store),
      port_(port),
      meta_(meta),
      dispatcher_(dispatcher),
      splitter_(splitter),
      merger_(merger),
      router_(router),
      log_(log),
      headroom_(headroom),
      next_review_(options.enabled ? Instant::min() : Instant::max()) {}

bool Autopilot::Run(const ClockReading& now) {
  if (now.boot < next_review_) return false;
  if (!reviewing_) BeginReview(now);
  Review(now);
  next_review_ = now.boot + kPauseInReview;
  ++review_batches_;
  if (reviewing_) return true;
  const Duration stretched = std::min(kPeriodMax, kPeriodPerBatch * review_batches_);
  next_review_ = std::max(next_review_, review_began_ + std::max(options_.period, stretched));
  return true;
}

void Autopilot::BeginReview(const ClockReading& now) {
  reviewing_ = true;
  review_began_ = now.boot;
  review_batches_ = 0;
  review_options_.strain = headroom_->Strain();
  for (auto it = failures_.begin(); it != failures_.end();) {
    const bool forgotten = now.boot >= it->second.not_before + kPauseAfterFailureMax;
    it = forgotten ? failures_.erase(it) : std::next(it);
  }
  review_options_.ranges_max = options_.ranges_max;
  review_options_.quiet_max = options_.quiet_max;
  review_options_.refuse_growth = options_.splits_max != 0;
  review_options_.thresholds.clear();
  for (const type::v1::Collection& collection : router_->Collections()) {
    if (collection.options().has_split()) {
      review_options_.thresholds[collection.id()] = collection.options().split();
    }
  }
}

void Autopilot::Review(const ClockReading& now) {
  const size_t splits_max = options_.splits_max;
  review_options_.splits_max = splits_max - std::min(splits_max, splitting_.size());
  for (const RangeReview& review : store_->ReviewRanges(now, review_options_, &reviewing_)) {
    if (!review.split.reason.empty()) ConsiderSplit(now, review);
    if (!RulesOutMerge(review.split)) ConsiderMerge(now, review);
  }
  for (const uint64_t left : colocations_.TakeDue(now.boot)) {
    const std::optional<RangeReview> review =
        store_->DescribeLoad(now, RangeId(left), /*briefly=*/false);
    if (!review.has_value() || RulesOutMerge(review->split)) {
      colocations_.Drop(left);
    } else {
      ConsiderMerge(now, *review);
    }
  }
}

void Autopilot::ConsiderSplit(const ClockReading& now, const RangeReview& review) {
  const uint64_t id = review.descriptor.range_id();
  const std::string& reason = review.split.reason;
  if (!review.split.split) {
    return Announce(now, DECISION_KIND_SPLIT, DECISION_OUTCOME_NOT_TAKEN, id, reason);
  }
  if (splitting_.count(id) != 0) return;
  if (review.descriptor.has_merge() || review.descriptor.has_frozen_by()) {
    return Announce(now, DECISION_KIND_SPLIT, DECISION_OUTCOME_NOT_TAKEN, id,
                    absl::StrCat(reason, "; it waits for the end of a merge"));
  }
  splitting_.insert(id);
  Announce(now, DECISION_KIND_SPLIT, DECISION_OUTCOME_BEGUN, id, reason);
  splitter_->Split(now, review.split.split_key, review.descriptor.collection_id(),
                   now.boot + kSplitDuration,
                   [this, id, reason, for_relief = review.split.for_relief](
                       const ClockReading& when, RangeAnswer answer, const SplitRanges& ranges) {
                     splitting_.erase(id);
                     // The split has happened even if the directory was not updated.
                     // DescriptorPublisher makes up for that.
                     const bool split = ranges.right.range_id() != 0;
                     if (answer.response.outcome != Outcome::kOk && !split) {
                       return Announce(when, DECISION_KIND_SPLIT, DECISION_OUTCOME_FAILED, id,
                                       FailureOf(reason, answer));
                     }
                     const uint64_t right = ranges.right.range_id();
                     if (for_relief) headroom_->NoteReliefSplit(right);
                     Announce(when, DECISION_KIND_SPLIT, DECISION_OUTCOME_DONE, id,
                              absl::StrCat(reason, "; the right half is range ", right));
                     // An operator who wonders about the new range looks at that range's decisions.
                     log_->AddToRangeOnly(
                         MakeDecision(when, DECISION_KIND_SPLIT, DECISION_OUTCOME_DONE, right,
                                      absl::StrCat("it was split off range ", id, ": ", reason)));
                   });
}

void Autopilot::ConsiderMerge(const ClockReading& now, const RangeReview& review) {
  const uint64_t id = review.descriptor.range_id();
  if (options_.merges_max == 0 || review.descriptor.end_key().empty()) return;
  if (merging_.count(id) != 0 || merging_.size() >= kQuestionsMax) return;
  if (splitting_.count(id) != 0) return;
  const auto failed = failures_.find(id);
  if (failed != failures_.end() && now.boot < failed->second.not_before) return;
  // The reason is not logged here. WhyNotMerged computes it on demand.
  if (!BestCaseVerdict(review).merge) {
    colocations_.Drop(id);
    return;
  }
  const std::optional<ReplicaSummary> replica = store_->FindReplica(now, RangeId(id));
  if (!replica.has_value()) return;
  if (const std::string away =
          DescribeAbsentMember("left", ReportReplica(dispatcher_->self(), *replica));
      !away.empty()) {
    return RecordRoutineRefusal(now, id, away);
  }
  auto candidate = std::make_shared<MergeCandidate>();
  candidate->left = review;
  merging_.insert(id);
  FindNeighbour(now, std::move(candidate));
}

range::MergeVerdict Autopilot::BestCaseVerdict(const RangeReview& review) const {
  RangeDescriptor best = review.descriptor;
  best.set_range_id(UINT64_MAX);
  best.set_start_key(review.descriptor.end_key());
  best.clear_end_key();
  best.clear_vacant();
  const RangeDescriptor* right = router_->Locate(review.descriptor.end_key());
  range::MergeContext context;
  context.split_for_relief = right != nullptr && headroom_->WasSplitForRelief(right->range_id());
  context.left_store = context.right_store = headroom_->PeakOf(dispatcher_->self());
  return range::DecideMerge(review, best, EmptyIdleAndOld(), review.thresholds,
                            options_.merge_rules, context);
}

std::optional<type::v1::Decision> Autopilot::WhyNotMerged(const ClockReading& now,
                                                          const RangeReview& review) const {
  const bool considered = options_.enabled && options_.merges_max != 0 &&
                          !RulesOutMerge(review.split) && !review.descriptor.end_key().empty();
  if (!considered) return std::nullopt;
  const range::MergeVerdict best_case = BestCaseVerdict(review);
  if (best_case.merge) return std::nullopt;
  return MakeDecision(now, DECISION_KIND_MERGE, DECISION_OUTCOME_NOT_TAKEN,
                      review.descriptor.range_id(), best_case.reason);
}

void Autopilot::FindNeighbour(const ClockReading& now, std::shared_ptr<MergeCandidate> candidate) {
  const uint64_t id = candidate->left.descriptor.range_id();
  meta_->FindRange(
      now, candidate->left.descriptor.end_key(), now.boot + kQuestionDuration,
      [this, id, candidate](const ClockReading& when, const RangeAnswer& answer,
                            RangeDescriptor right) {
        merging_.erase(id);
        if (answer.response.outcome != Outcome::kOk) return;  // A later review tries again.
        const std::string obstacle = range::MergeObstacle(candidate->left.descriptor, right);
        if (!obstacle.empty()) return RecordRoutineRefusal(when, id, obstacle);
        const std::string apart = range::StoresObstacle(candidate->left.descriptor, right);
        if (!apart.empty() && !colocations_.HasRoom(when.boot, id))
          return RecordRoutineRefusal(when, id, apart);
        merging_.insert(id);
        for (const auto& replica : right.replicas()) {
          candidate->stores.push_back(StoreId(replica.store_id()));
        }
        candidate->Prefer(dispatcher_->self());
        candidate->Prefer(StoreId(router_->Leader(right.range_id())));
        candidate->right = std::move(right);
        AskNeighbour(when, candidate);
      });
}

void Autopilot::AskNeighbour(const ClockReading& now, std::shared_ptr<MergeCandidate> candidate) {
  if (candidate->stores.empty()) {
    merging_.erase(candidate->left.descriptor.range_id());  // A later review tries again.
    return;
  }
  RangeCall call;
  call.kind = ForwardKind::kDescribeRange;
  call.range = RangeId(candidate->right.range_id());
  call.body = absl::Cord(kBriefly);
  call.store = candidate->stores.front();
  call.repeatable = true;
  call.deadline = now.boot + kQuestionDuration;
  candidate->stores.erase(candidate->stores.begin());
  dispatcher_->Send(
      now, std::move(call), [this, candidate](const ClockReading& when, const RangeAnswer& answer) {
        admin::v1::DescribeRangeResponse report;
        const bool answered = answer.response.outcome == Outcome::kOk &&
                              report.ParseFromString(std::string(answer.response.body));
        if (answered) router_->Learn(report.range());
        if (answered && report.serving()) {
          router_->LearnLeader(report.range().range_id(), report.store_id());
          if (const std::string away = DescribeAbsentMember("right", report); !away.empty()) {
            const uint64_t id = candidate->left.descriptor.range_id();
            merging_.erase(id);
            return RecordRoutineRefusal(when, id, away);
          }
          return Decide(when, candidate, report.range(), report.load(), StoreId(report.store_id()));
        }
        if (answered) candidate->Prefer(StoreId(report.leader_store_id()));
        AskNeighbour(when, candidate);
      });
}

void Autopilot::Decide(const ClockReading& now, std::shared_ptr<MergeCandidate> candidate,
                       const RangeDescriptor& right, const type::v1::RangeLoad& right_load,
                       StoreId right_leader) {
  const RangeDescriptor& left = candidate->left.descriptor;
  const uint64_t id = left.range_id();
  merging_.erase(id);
  // Such an obstacle is temporary, and may be the colocation itself. So the request is kept.
  if (const std::string obstacle = range::MergeObstacle(left, right); !obstacle.empty()) {
    return RecordRoutineRefusal(now, id, obstacle);
  }
  range::MergeRules rules = options_.merge_rules;
  const bool active = colocations_.IsActive(now.boot, left, right);
  if (active) rules.age_min = rules.observed_min = rules.relief_age_min = Duration::zero();
  headroom_->AskSoon(right_leader);
  const range::MergeContext context = {headroom_->WasSplitForRelief(right.range_id()),
                                       headroom_->PeakOf(dispatcher_->self()),
                                       headroom_->PeakOf(right_leader)};
  const range::MergeVerdict verdict = range::DecideMerge(
      candidate->left, right, right_load, candidate->left.thresholds, rules, context);
  const uint64_t right_age = right_load.age_seconds();
  if (verdict.align) return RequestColocation(now, left, right, right_age, verdict.reason);
  if (!verdict.merge) {
    colocations_.Drop(id);
    return RecordRoutineRefusal(now, id, verdict.reason);
  }
  // The ranges share their stores now. The request keeps placement from parting them before the
  // merge.
  if (active) colocations_.AddOrRenew(now.boot, left, right, right_age, verdict.reason);
  size_t under_way = 0;
  for (const uint64_t one : merging_) under_way += merger_->IsBusy(one);
  // If too many merges are running, a later review tries again.
  if (under_way >= options_.merges_max || merger_->IsBusy(id)) return;
  type::v1::RangeLoad both = range::LoadOfBoth(candidate->left, right, right_load);
  // The colocation may have given the right range a new leader, which reports too low an age.
  if (active) {
    both.set_age_seconds(
        std::min(candidate->left.load.age_seconds(), colocations_.RightAgeSeconds(now.boot, id)));
    both.set_observed_seconds(candidate->left.load.observed_seconds());
  }
  Merge(now, right, both, verdict.reason);
}

void Autopilot::RequestColocation(const ClockReading& now, const RangeDescriptor& left,
                                  const RangeDescriptor& right, uint64_t right_age_seconds,
                                  const std::string& reason) {
  const std::string text = absl::StrCat(reason, "; ", range::StoresObstacle(left, right));
  if (colocations_.AddOrRenew(now.boot, left, right, right_age_seconds, reason)) {
    return Announce(now, DECISION_KIND_MERGE, DECISION_OUTCOME_NOT_TAKEN, left.range_id(), text);
  }
  RecordRoutineRefusal(now, left.range_id(), text);
}

// The merge names both ranges, because the verdict applies only to them. If somebody else has
// merged them meanwhile, the next neighbour is not absorbed instead. Their load and age are carried
// over only if the merged range has exactly their bounds.
void Autopilot::Merge(const ClockReading& now, const RangeDescriptor& right,
                      const type::v1::RangeLoad& load, const std::string& reason) {
  const uint64_t id = load.range_id();
  merging_.insert(id);
  Announce(now, DECISION_KIND_MERGE, DECISION_OUTCOME_BEGUN, id, reason);
  merger_->Merge(
      now, {id, right.range_id(), /*waits=*/false}, now.boot + kMergeDuration,
      [this, id, end = right.end_key(), load, reason](
          const ClockReading& when, const RangeAnswer& answer, const RangeDescriptor& merged) {
        merging_.erase(id);
        if (answer.response.outcome == Outcome::kOk) {
          failures_.erase(id);
          colocations_.Drop(id);
          if (merged.end_key() == end) store_->CarryLoad(when, merged, load);
          return Announce(when, DECISION_KIND_MERGE, DECISION_OUTCOME_DONE, id, reason);
        }
        // A merge that waits for a hold must come back while MergeGuard keeps the window open.
        if (answer.response.outcome == Outcome::kFailedPrecondition &&
            answer.response.retry_after > Duration::zero()) {
          failures_.erase(id);
        }
        BackOff(when, &failures_[id]);
        Announce(when, DECISION_KIND_MERGE, DECISION_OUTCOME_FAILED, id, FailureOf(reason, answer));
      });
}

void Autopilot::BackOff(const ClockReading& now, Failures* failures) {
  const Duration pause = kPauseAfterFailure * (1 << std::min(failures->count, 6));
  failures->not_before = now.boot + std::min(kPauseAfterFailureMax, pause);
  ++failures->count;
}

type::v1::Decision Autopilot::MakeDecision(const ClockReading& now, type::v1::DecisionKind kind,
                                           type::v1::DecisionOutcome outcome, uint64_t range_id,
                                           const std::string& reason) const {
  type::v1::Decision decision;
  decision.set_at_ms(static_cast<uint64_t>(now.wall_us / 1000));
  decision.set_kind(kind);
  decision.set_outcome(outcome);
  decision.set_range_id(range_id);
  decision.set_reason(reason);
  decision.set_store_id(dispatcher_->self().value());
  return decision;
}

void Autopilot::Announce(const ClockReading& now, type::v1::DecisionKind kind,
                         type::v1::DecisionOutcome outcome, uint64_t range_id,
                         const std::string& reason) {
  const type::v1::Decision decision = MakeDecision(now, kind, outcome, range_id, reason);
  if (log_->Add(decision) && port_ != nullptr) port_->OnDecision(decision);
}

void Autopilot::RecordRoutineRefusal(const ClockReading& now, uint64_t range_id,
                                     const std::string& reason) {
  log_->AddRoutine(
      MakeDecision(now, DECISION_KIND_MERGE, DECISION_OUTCOME_NOT_TAKEN, range_id, reason));
}

}  // namespace rasputin::server
