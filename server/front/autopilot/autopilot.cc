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

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "range/load/merge_decider.h"
#include "range/types/descriptor.h"
#include "range/types/formats.h"
#include "server/front/autopilot/collection_spreads.h"
#include "server/front/directory/meta_client.h"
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
// A merge brings the next review forward, so that a thousand ranges merge within minutes.
constexpr Duration kPeriodAfterMerge = std::chrono::milliseconds(100);
// Ranges that are too large rest for so long. Otherwise they would take all questions for ever.
constexpr Duration kPauseIfTooLarge = std::chrono::minutes(1);
// This limits running merges and questions to neighbours together.
constexpr size_t kQuestionsMax = 8;

// A split for relief waits this long after a move, but not for all the moves of a long repair.
constexpr Duration kMovesFeltFor = std::chrono::seconds(8);
constexpr Duration kMovesAwaitedMax = std::chrono::minutes(2);
// A copy that takes longer is of a large range, and brings no relief soon.
constexpr Duration kCopyAwaitedMax = std::chrono::seconds(15);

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

Autopilot::Autopilot(PartList* parts, const FrontOptions* options, StoreId self, StorePort* store,
                     api::Router* router, Dispatcher* dispatcher, MetaClient* meta,
                     DecisionsPort* port, DecisionLog* log, RangeSplitter* splitter,
                     RangeMerger* merger, HeadroomWatch* headroom, ClusterVersion* version,
                     DirectoryFollower* directory)
    : FrontPart(parts),
      options_(options),
      self_(self),
      store_(store),
      router_(router),
      dispatcher_(dispatcher),
      meta_(meta),
      port_(port),
      log_(log),
      splitter_(splitter),
      merger_(merger),
      headroom_(headroom),
      version_(version),
      directory_(directory) {
  if (options_->autopilot.enabled || !options_->settings.flags.empty())
    tasks_.Spawn(ReviewPeriodically());
}

// A node that has just started would otherwise cut large ranges to the least threshold.
Task<> Autopilot::AwaitDirectory() {
  if (options_->directory_period == Duration::zero()) co_return;  // No threshold grows then.
  while (!directory_->has_tried() || !directory_->copy()->loaded() || version_->AwaitsRaise()) {
    co_await Sleep(options_->autopilot.period);
  }
  while (version_->in_force() < range::kGrowingRangesVersion) {
    const auto read = co_await version_->Read(now().boot + kQuestionDuration);
    if (read.ok()) co_return;
    co_await Sleep(options_->autopilot.period);
  }
}

Task<> Autopilot::ReviewPeriodically() {
  co_await AwaitDirectory();
  while (true) {
    while (!options_->autopilot.enabled) co_await Sleep(options_->autopilot.period);
    const Instant began = now().boot;
    std::erase_if(failures_, [began](const auto& failed) {
      return began >= failed.second.not_before + kPauseAfterFailureMax;
    });
    range::ReviewOptions options = OptionsOfReview();
    int64_t batches = 1;
    for (; ReviewBatch(&options); ++batches) co_await Sleep(kPauseInReview);
    const Duration stretched = std::min(kPeriodMax, kPeriodPerBatch * batches);
    const Instant next = began + std::max(options_->autopilot.period, stretched);
    const bool merged = co_await merged_.Wait(std::max(next, now().boot + kPauseInReview));
    const Instant earliest = began + std::max(kPeriodAfterMerge, stretched);
    if (merged) co_await SleepUntil(std::max(earliest, now().boot + kPauseInReview));
  }
}

// A copy adds to the load of all members, and its effect shows in the means only after a while.
bool Autopilot::AwaitsMoves() {
  bool moves = false;
  const std::map<uint64_t, Instant> before = std::exchange(copies_began_, {});
  router_->VisitRanges([&](const RangeDescriptor& range) {
    if (range::FindStore(range, self_) == nullptr ||
        std::none_of(range.replicas().begin(), range.replicas().end(), range::IsLearner)) {
      return;
    }
    const auto known = before.find(range.range_id());
    const Instant began = known == before.end() ? now().boot : known->second;
    copies_began_[range.range_id()] = began;
    moves |= now().boot < began + kCopyAwaitedMax;
  });
  if (moves && now().boot >= moves_felt_until_) moves_began_ = now().boot;
  if (moves) moves_felt_until_ = now().boot + kMovesFeltFor;
  return now().boot < moves_felt_until_ && now().boot < moves_began_ + kMovesAwaitedMax;
}

range::ReviewOptions Autopilot::OptionsOfReview() {
  range::ReviewOptions options;
  options.strain = headroom_->Strain();
  if (options.strain.near_limit && AwaitsMoves() && options.strain.relievable) {
    options.strain.relievable = false;
    options.strain.text = "replicas of its store are being moved, which may be enough";
  }
  options.ranges_max = options_->autopilot.ranges_max;
  options.quiet_max = options_->autopilot.quiet_max;
  options.refuse_growth = options_->autopilot.splits_max != 0;
  router_->VisitCollections([&options](const type::v1::Collection& collection) {
    if (collection.options().has_split()) {
      options.thresholds[collection.id()] = collection.options().split();
    }
  });
  if (version_->in_force() >= range::kGrowingRangesVersion) {
    options.spreads = FindSpreads(directory_->copy()->range_counts(), *router_,
                                  options_->placement_rules.replication_factor);
  }
  return options;
}

bool Autopilot::ReviewBatch(range::ReviewOptions* options) {
  const size_t splits_max = options_->autopilot.splits_max;
  options->splits_max = splits_max - std::min(splits_max, splitting_.size());
  bool more = true;
  for (const RangeReview& review : store_->ReviewRanges(now(), *options, &more)) {
    if (!review.split.reason.empty()) ConsiderSplit(review);
    if (!RulesOutMerge(review.split)) ConsiderMerge(review);
  }
  for (const uint64_t left : colocations_.TakeDue(now().boot)) {
    const std::optional<RangeReview> review =
        store_->DescribeLoad(now(), RangeId(left), /*briefly=*/false);
    if (!review.has_value() || RulesOutMerge(review->split)) {
      colocations_.Drop(left);
    } else {
      ConsiderMerge(*review);
    }
  }
  return more;
}

void Autopilot::ConsiderSplit(const RangeReview& review) {
  const uint64_t id = review.descriptor.range_id();
  const std::string& reason = review.split.reason;
  if (!review.split.split) {
    return Announce(DECISION_KIND_SPLIT, DECISION_OUTCOME_NOT_TAKEN, id, reason);
  }
  if (splitting_.count(id) != 0) return;
  if (review.descriptor.has_merge() || review.descriptor.has_frozen_by()) {
    return Announce(DECISION_KIND_SPLIT, DECISION_OUTCOME_NOT_TAKEN, id,
                    absl::StrCat(reason, "; it waits for the end of a merge"));
  }
  splitting_.insert(id);
  Announce(DECISION_KIND_SPLIT, DECISION_OUTCOME_BEGUN, id, reason);
  tasks_.Spawn(Split(review));
}

Task<> Autopilot::Split(RangeReview review) {
  const uint64_t id = review.descriptor.range_id();
  const absl::Cleanup leave = [this, id] { splitting_.erase(id); };
  const std::string& reason = review.split.reason;
  std::vector<std::string> keys = std::move(review.split.further_keys);
  keys.insert(keys.begin(), review.split.split_key);
  const Instant deadline = now().boot + kSplitDuration;
  // From the right, each cut is made in this range, which has a leader already.
  for (; !keys.empty(); keys.pop_back()) {
    const auto halves =
        co_await splitter_->Split(keys.back(), review.descriptor.collection_id(), deadline);
    // The split has happened even if the directory was not updated. DescriptorPublisher makes up
    // for that.
    const uint64_t right = halves->right.range_id();
    if (!halves.ok() && right == 0) {
      Announce(DECISION_KIND_SPLIT, DECISION_OUTCOME_FAILED, id, FailureOf(reason, halves));
      co_return;
    }
    directory_->ReadSoon();
    if (review.split.for_relief) headroom_->NoteReliefSplit(right);
    Announce(DECISION_KIND_SPLIT, DECISION_OUTCOME_DONE, id,
             absl::StrCat(reason, "; the right half is range ", right));
    // An operator who wonders about the new range looks at that range's decisions.
    log_->AddToRangeOnly(MakeDecision(now(), DECISION_KIND_SPLIT, DECISION_OUTCOME_DONE, right,
                                      absl::StrCat("it was split off range ", id, ": ", reason)));
  }
}

void Autopilot::ConsiderMerge(const RangeReview& review) {
  const uint64_t id = review.descriptor.range_id();
  if (options_->autopilot.merges_max == 0 || review.descriptor.end_key().empty()) return;
  if (merging_.count(id) != 0 || merging_.size() >= kQuestionsMax) return;
  if (splitting_.count(id) != 0) return;
  const auto failed = failures_.find(id);
  if (failed != failures_.end() && now().boot < failed->second.not_before) return;
  // The reason is not logged here. WhyNotMerged computes it on demand.
  if (!BestCaseVerdict(review).merge) {
    colocations_.Drop(id);
    return;
  }
  const std::optional<ReplicaSummary> replica = store_->FindReplica(now(), RangeId(id));
  if (!replica.has_value()) return;
  if (NoteObstacle(id, DescribeAbsentMember("left", ReportReplica(self_, *replica)))) return;
  merging_.insert(id);
  tasks_.Spawn(TryMerge(review));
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
  context.left_store = context.right_store = headroom_->PeakOf(self_);
  return range::DecideMerge(review, best, EmptyIdleAndOld(), review.thresholds,
                            options_->autopilot.merge_rules, context);
}

std::optional<type::v1::Decision> Autopilot::WhyNotMerged(const ClockReading& now,
                                                          const RangeReview& review) const {
  const bool considered = options_->autopilot.enabled && options_->autopilot.merges_max != 0 &&
                          !RulesOutMerge(review.split) && !review.descriptor.end_key().empty();
  if (!considered) return std::nullopt;
  const range::MergeVerdict best_case = BestCaseVerdict(review);
  if (best_case.merge) return std::nullopt;
  return MakeDecision(now, DECISION_KIND_MERGE, DECISION_OUTCOME_NOT_TAKEN,
                      review.descriptor.range_id(), best_case.reason);
}

Task<> Autopilot::TryMerge(RangeReview left) {
  const uint64_t id = left.descriptor.range_id();
  const absl::Cleanup leave = [this, id] { merging_.erase(id); };
  const auto cached =
      co_await meta_->FindRange(left.descriptor.end_key(), now().boot + kQuestionDuration);
  if (!cached.ok() || NoteObstacle(id, range::MergeObstacle(left.descriptor, *cached))) co_return;
  colocations_.FollowCopy(now().boot, left.descriptor, *cached);
  const std::string apart = range::StoresObstacle(left.descriptor, *cached);
  if (!colocations_.HasRoom(now().boot, id) && NoteObstacle(id, apart)) co_return;

  const std::optional<Report> right = co_await AskNeighbour(*cached);
  if (!right.has_value() || NoteObstacle(id, DescribeAbsentMember("right", *right))) co_return;
  // Such an obstacle is temporary, and may be the colocation itself. So the request is kept.
  if (NoteObstacle(id, range::MergeObstacle(left.descriptor, right->range()))) co_return;
  const std::optional<std::string> reason = Decide(left, *right);
  if (!reason.has_value()) co_return;

  size_t under_way = 0;
  for (const uint64_t one : merging_) under_way += merger_->IsBusy(one);
  if (under_way >= options_->autopilot.merges_max || merger_->IsBusy(id)) co_return;
  co_await Merge(std::move(left), *right, *reason);
}

Task<std::optional<Autopilot::Report>> Autopilot::AskNeighbour(RangeDescriptor right) {
  std::vector<StoreId> remaining;
  for (const auto& replica : right.replicas()) remaining.emplace_back(replica.store_id());
  const auto ask_next = [&remaining](StoreId store) {
    const auto at = std::find(remaining.begin(), remaining.end(), store);
    if (at != remaining.end()) std::rotate(remaining.begin(), at, at + 1);
  };
  ask_next(self_);
  ask_next(StoreId(router_->Leader(right.range_id())));
  while (!remaining.empty()) {
    RangeCall call;
    call.kind = ForwardKind::kDescribeRange;
    call.range = RangeId(right.range_id());
    call.body = absl::Cord(kBriefly);
    call.store = remaining.front();
    call.repeatable = true;
    call.deadline = now().boot + kQuestionDuration;
    remaining.erase(remaining.begin());
    const auto report = co_await dispatcher_->Ask<Report>(std::move(call));
    if (!report.ok()) continue;
    router_->Learn(report->range());
    if (report->serving()) {
      router_->LearnLeader(report->range().range_id(), report->store_id());
      co_return *report;
    }
    ask_next(StoreId(report->leader_store_id()));
  }
  co_return std::nullopt;
}

std::optional<std::string> Autopilot::Decide(const RangeReview& left, const Report& right) {
  const uint64_t id = left.descriptor.range_id();
  range::MergeRules rules = options_->autopilot.merge_rules;
  const bool active = colocations_.IsActive(now().boot, left.descriptor, right.range());
  if (active) rules.age_min = rules.observed_min = rules.relief_age_min = Duration::zero();
  const StoreId right_leader(right.store_id());
  headroom_->AskSoon(right_leader);
  const range::MergeContext context = {headroom_->WasSplitForRelief(right.range().range_id()),
                                       headroom_->PeakOf(self_), headroom_->PeakOf(right_leader),
                                       active};
  range::MergeVerdict verdict =
      range::DecideMerge(left, right.range(), right.load(), left.thresholds, rules, context);
  if (verdict.copies_much && !active && IsCopyingMuch()) {
    verdict = {.reason = absl::StrCat("different stores hold the ranges, and the large neighbour "
                                      "of range ",
                                      copying_for_, " is moved first"),
               .lasts = true};
  }
  if (verdict.copies_much && !active) copying_for_ = id;
  if (verdict.lasts) {
    failures_[id].not_before =
        now().boot + std::min(kPauseIfTooLarge, options_->autopilot.merge_rules.age_min);
  }
  if (!verdict.merge && !verdict.align) {
    colocations_.Drop(id);
    NoteObstacle(id, verdict.reason);
    return std::nullopt;
  }
  // Once the ranges share their stores, the request keeps placement from parting them before the
  // merge.
  const bool is_new = (verdict.align || active) &&
                      colocations_.AddOrRenew(now().boot, left.descriptor, right.range(),
                                              right.load().age_seconds(), verdict.reason);
  if (!verdict.align) return verdict.reason;
  const std::string text =
      absl::StrCat(verdict.reason, "; ", range::StoresObstacle(left.descriptor, right.range()));
  if (is_new) {
    Announce(DECISION_KIND_MERGE, DECISION_OUTCOME_NOT_TAKEN, id, text);
  } else {
    NoteObstacle(id, text);
  }
  return std::nullopt;
}

bool Autopilot::IsCopyingMuch() const {
  const std::vector<type::v1::MergeWish> wishes = colocations_.List(now().boot);
  return std::any_of(wishes.begin(), wishes.end(),
                     [this](const auto& wish) { return wish.left_range_id() == copying_for_; });
}

// The merge names both ranges, because the verdict applies only to them. If somebody else has
// merged them meanwhile, the next neighbour is not absorbed instead. Their load and age are carried
// over only if the merged range has exactly their bounds.
Task<> Autopilot::Merge(RangeReview left, Report right, std::string reason) {
  const uint64_t id = left.descriptor.range_id();
  type::v1::RangeLoad both = range::LoadOfBoth(left, right.range(), right.load());
  // The colocation may have given the right range a new leader, which reports too low an age.
  if (colocations_.IsActive(now().boot, left.descriptor, right.range())) {
    both.set_age_seconds(
        std::min(left.load.age_seconds(), colocations_.RightAgeSeconds(now().boot, id)));
    both.set_observed_seconds(left.load.observed_seconds());
  }

  Announce(DECISION_KIND_MERGE, DECISION_OUTCOME_BEGUN, id, reason);
  const RangeMerger::Request request = {id, right.range().range_id(), /*waits=*/false};
  const auto merged = co_await merger_->Merge(request, now().boot + kMergeDuration);
  if (merged.ok()) {
    failures_.erase(id);
    colocations_.Drop(id);
    directory_->ReadSoon();
    merged_.Raise();
    if (merged->end_key() == right.range().end_key()) store_->CarryLoad(now(), *merged, both);
    Announce(DECISION_KIND_MERGE, DECISION_OUTCOME_DONE, id, reason);
    co_return;
  }

  // A merge that waits for a hold must come back while MergeGuard keeps the window open.
  if (merged.outcome() == Outcome::kFailedPrecondition &&
      merged.response.retry_after > Duration::zero()) {
    failures_.erase(id);
  }
  Failures& failures = failures_[id];
  const Duration pause = kPauseAfterFailure * (1 << std::min(failures.count++, 6));
  failures.not_before = now().boot + std::min(kPauseAfterFailureMax, pause);
  Announce(DECISION_KIND_MERGE, DECISION_OUTCOME_FAILED, id, FailureOf(reason, merged));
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
  decision.set_store_id(self_.value());
  return decision;
}

void Autopilot::Announce(type::v1::DecisionKind kind, type::v1::DecisionOutcome outcome,
                         uint64_t range_id, const std::string& reason) {
  const type::v1::Decision decision = MakeDecision(now(), kind, outcome, range_id, reason);
  if (log_->Add(decision) && port_ != nullptr) port_->OnDecision(decision);
}

bool Autopilot::NoteObstacle(uint64_t range_id, const std::string& obstacle) {
  if (obstacle.empty()) return false;
  log_->AddRoutine(
      MakeDecision(now(), DECISION_KIND_MERGE, DECISION_OUTCOME_NOT_TAKEN, range_id, obstacle));
  return true;
}

}  // namespace rasputin::server
