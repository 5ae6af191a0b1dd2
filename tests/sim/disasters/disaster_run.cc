// See disaster_run.h.

#include "tests/sim/disasters/disaster_run.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "glog/logging.h"
#include "kv/format/key.h"
#include "kv/range_state/range_rows.h"
#include "range/offline/plan_execution.h"
#include "range/testing/merge_steps.h"
#include "range/types/merge.h"
#include "tests/sim/disasters/range_churn.h"

namespace rasputin::sim {
namespace {

class DisasterRun {
 public:
  DisasterRun(uint64_t seed, std::map<std::string, uint64_t>* totals)
      : churn_(seed), totals_(*totals) {}

  std::string Run() {
    for (uint64_t steps = 10 + churn_.Below(300); steps > 0; --steps) churn_.Step();
    LoseStores();
    for (const int store : survivors_) Inspect(store);
    plan_ = range::PlanRecovery(reports_, lost_).value();
    CountSituations();
    if (!plan_.obstacle.empty()) return "";
    // The second round repeats the commands on a cluster that has served.
    for (uint64_t rounds = 1 + churn_.Below(5) / 4; rounds > 0; --rounds) {
      for (const int store : survivors_) churn_.Stop(store);
      for (const int store : survivors_) {
        if (churn_.Below(4) == 0) Recover(store, churn_.Below(3)).IgnoreError();
        const absl::Status status = Recover(store, UINT64_MAX);
        if (!status.ok()) return Explain(status.ToString());
      }
      for (const int store : survivors_) churn_.Start(store);
      for (int looks = 0, good = 0; good < 15; ++looks) {
        churn_.Settle();
        good = ServesEachKeyOnce() ? good + 1 : 0;
        if (looks == 500) return Explain("the serving ranges have a gap or an overlap");
      }
      if (std::string wrong = CheckValues(); !wrong.empty()) return Explain(wrong);
      if (rounds > 1) MoveLoneReplicas();
    }
    return "";
  }

 private:
  // One of the first three stores survives, and with it the meta range.
  void LoseStores() {
    const int spared = 1 + static_cast<int>(churn_.Below(3));
    for (int store = 1; store <= RangeChurn::kStores; ++store) {
      churn_.Stop(store);
      if (store != spared && churn_.Below(5) < 3) {
        lost_.emplace_back(store);
      } else {
        survivors_.push_back(store);
      }
    }
    cluster_.RunFor(1000);
  }

  void MoveLoneReplicas() {
    for (int step = 0; step < 6; ++step) {
      for (const auto& [start, led] : churn_.ListServing()) {
        if (range::CountFutureVoters(led.second) == 1 && led.first != survivors_.back())
          churn_.Move(led.first, led.second, survivors_.back());
      }
      cluster_.RunFor(100);
    }
  }

  std::unique_ptr<range::OfflineStore> Open(int store) {
    range::StoreOptions options;
    options.lease_duration = std::chrono::milliseconds(1);
    options.log_segment_bytes = options.log_reserve_bytes = 1 << 20;
    return range::OfflineStore::Open(options, &cluster_.directory(store), &cluster_.engine(store),
                                     cluster_.Now())
        .value();
  }

  void Inspect(int store) {
    reports_.push_back(Open(store)->Survey(/*with_leased_keys=*/true).value());
    reports_.back().set_taken_at_ms(cluster_.Now().wall_us / 1000);
    for (char key = RangeChurn::kFirstKey; key <= RangeChurn::kLastKey; ++key) {
      const auto row =
          cluster_.engine(store).Get(kv::DataKeyOfFull(range::DefaultKey({key}))).value();
      kv::RowView view;
      if (!row.has_value() || !kv::DecodeRow(*row, &view).ok()) continue;
      survived_[key] = std::max<uint64_t>(survived_[key], std::stoull(std::string(view.payload)));
    }
    cluster_.Crash(store);
  }

  // The power fails after this many steps, and also at the end.
  absl::Status Recover(int store, uint64_t steps) {
    CHECK(range::Store::ForgetStores(&cluster_.directory(store), lost_).ok());
    absl::Status status = range::ExecutePlan(plan_, Open(store).get(), [&steps](const auto&) {
      return steps-- > 0 ? absl::OkStatus() : absl::CancelledError();
    });
    cluster_.Crash(store);
    return status;
  }

  bool ServesEachKeyOnce() {
    std::string covered = range::CollectionPrefix(range::kMetaCollectionId);
    for (const auto& [start, led] : churn_.ListServing()) {
      if (range::IsFrozen(led.second)) continue;
      if (std::exchange(covered, led.second.end_key()) != start) return false;
    }
    return covered.empty();
  }

  uint64_t LeastValueOf(char key) {
    const auto lives = [this](uint64_t store) {
      return std::count(survivors_.begin(), survivors_.end(), static_cast<int>(store)) > 0;
    };
    if (range::HasQuorumOn(churn_.NewestRange(key), lives)) return churn_.AcknowledgedValue(key);
    const auto names_it = [key](const range::NewRange& made) {
      return range::Contains(made.lost.range(), range::DefaultKey({key}));
    };
    return std::any_of(plan_.new_ranges.begin(), plan_.new_ranges.end(), names_it) ? 0
                                                                                   : survived_[key];
  }

  std::string CheckValues() {
    range::MergeSteps client(&cluster_);
    for (const auto& [start, led] : churn_.ListServing()) {
      for (char key = RangeChurn::kFirstKey; key <= RangeChurn::kLastKey; ++key) {
        if (range::IsFrozen(led.second) || !range::Contains(led.second, range::DefaultKey({key})))
          continue;
        const std::string value = client.Value(led.second.range_id(), {key});
        const uint64_t least = rewritten_.contains(key) ? UINT64_MAX : LeastValueOf(key);
        uint64_t number = 0;
        if ((value != "(none)" && !absl::SimpleAtoi(value, &number)) || number < least) {
          return absl::StrCat("key ", std::string{key}, " is ", value, " instead of ", least);
        }
        const range::Response set =
            client.Set(led.second.range_id(), {key}, absl::StrCat(UINT64_MAX));
        if (set.outcome != range::Outcome::kOk) return "a write fails: " + set.message;
        rewritten_.insert(key);
      }
    }
    return "";
  }

  void CountSituations() {
    using Fate = range::RangeVerdict::Fate;
    totals_["refused"] += !plan_.obstacle.empty();
    totals_["made anew"] += plan_.new_ranges.size();
    for (const auto& [id, verdict] : plan_.verdicts) {
      totals_["superseded"] += verdict.fate == Fate::kSuperseded;
      totals_["spared"] += verdict.spared.size();
      if (verdict.fate != Fate::kRevived) continue;
      ++totals_["revived"];
      totals_["cut"] += verdict.is_cut();
      totals_["thawed"] += range::IsFrozen(verdict.outcome.range());
      totals_["logged splits"] += verdict.outcome.children_size();
      totals_["logged merges"] += verdict.outcome.merges_size();
    }
  }

  static std::string Describe(const range::RangeDescriptor& range) {
    const auto member = [](std::string* out, const auto& one) {
      absl::StrAppend(out, one.store_id(),
                      range::IsPlainVoter(one) ? ""
                      : range::IsVoter(one)    ? "j"
                                               : "l");
    };
    return absl::StrCat(range.range_id(), " [", range::UserKey(range.start_key()), ",",
                        absl::ClippedSubstr(range.end_key(), 8), ") @", range.generation(), " on ",
                        absl::StrJoin(range.replicas(), ",", member),
                        range::IsFrozen(range) ? " frozen" : "",
                        range.has_merge() ? " merging" : "");
  }

  std::string Explain(std::string text) {
    absl::StrAppend(&text, "; the stores ", absl::StrJoin(survivors_, ","), " survive");
    for (const auto& report : reports_) {
      for (const auto& one : report.replicas()) {
        absl::StrAppend(&text, "\n  store ", report.store_id(), " had ", Describe(one.range()),
                        ", at ", one.last_term(), "/", one.last_index(), " ",
                        Describe(one.outcome().range()), ", fate ",
                        static_cast<int>(plan_.verdicts.at(one.range().range_id()).fate));
      }
    }
    for (const auto& [start, led] : churn_.ListServing()) {
      absl::StrAppend(&text, "\n  store ", led.first, " serves ", Describe(led.second));
    }
    return text;
  }

  RangeChurn churn_;
  range::TestCluster& cluster_ = churn_.cluster();
  std::map<std::string, uint64_t>& totals_;
  std::vector<consensus::StoreId> lost_;
  std::vector<int> survivors_;
  std::vector<storage::v1::SurvivorReport> reports_;
  range::RecoveryPlan plan_;
  std::map<char, uint64_t> survived_;
  std::set<char> rewritten_;
};

}  // namespace

std::string RunDisaster(uint64_t seed, std::map<std::string, uint64_t>* totals) {
  return DisasterRun(seed, totals).Run();
}

}  // namespace rasputin::sim
