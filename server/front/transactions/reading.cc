// See reading.h.

#include "server/front/transactions/reading.h"

#include <glog/logging.h>

#include <algorithm>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "server/front/transactions/parallel_calls.h"

namespace rasputin::server {
namespace {

using PartResults = std::vector<AttemptResult>;  // It has a place for each part.

// Of a read that is repeated, only the versions matter.
enum class Values : uint8_t { kKept = 1, kDropped = 2 };

class PartReader {
 public:
  PartReader(Scheduler* scheduler, Dispatcher* dispatcher, const Plan* plan,
             const AnswerWatch* watch, Instant deadline)
      : scheduler_(scheduler),
        dispatcher_(dispatcher),
        plan_(plan),
        watch_(watch),
        deadline_(deadline) {}

  // Reads the chosen parts at once. Returns true if all of them are kDone.
  Task<bool> Read(std::vector<size_t> chosen, Values values, PartResults* seen) const;

 private:
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  const Plan* const plan_;
  const AnswerWatch* const watch_;
  const Instant deadline_;
};

Task<bool> PartReader::Read(std::vector<size_t> chosen, Values values, PartResults* seen) const {
  if (chosen.empty()) co_return true;
  const Instant began = scheduler_->now().boot;
  ParallelCalls<size_t> reads(scheduler_, dispatcher_);
  for (const size_t i : chosen)
    reads.Send(CallFor(plan_->parts[i], kv::Operation::kTxnRead, began, deadline_), i);
  bool all_done = true;
  while (reads.under_way() > 0) {
    auto read = co_await reads.Next();
    AttemptResult& result = (*seen)[read.subject];
    const Plan::Part& part = plan_->parts[read.subject];
    const uint64_t bytes = read.answer.response.body.size();
    watch_->on_answer(part, read.answer, scheduler_->now().boot - began);
    result = InterpretAnswer(part, std::move(read.answer));
    const bool is_done = result.kind == AttemptResult::Kind::kDone;
    if (is_done && values == Values::kKept && !watch_->may_keep(bytes))
      result.kind = AttemptResult::Kind::kNoMemory;
    if (values == Values::kDropped || result.kind == AttemptResult::Kind::kNoMemory) {
      for (auto& row : *result.votes.mutable_rows()) std::string().swap(*row.mutable_value());
    }
    all_done &= result.kind == AttemptResult::Kind::kDone;
  }
  co_return all_done;
}

AttemptResult CombineAll(PartResults parts) {
  AttemptResult all;
  for (AttemptResult& one : parts) CombineResults(std::move(one), &all);
  return all;
}

// An absent key has no version that would show a change, and neither has a gap in an interval.
bool ShowsAbsence(const Plan& plan, const storage::v1::TxnRow& row) {
  return row.version() == 0 || !plan.outline.ends(static_cast<int>(row.participant())).empty();
}

uint64_t HighestVersionSeen(const Plan& plan, const storage::v1::TxnVotes& part) {
  uint64_t version = 0;
  for (const storage::v1::TxnRow& row : part.rows())
    version = std::max(version, ShowsAbsence(plan, row) ? part.version() : row.version());
  return version;
}

// Turns the second read of a part into a conflict unless the part was the same all along.
void RequireUnchanged(const Plan& plan, const storage::v1::TxnVotes& first, AttemptResult* again) {
  const storage::v1::TxnVotes& second = again->votes;
  const auto is_same = [&](const storage::v1::TxnRow& before, const storage::v1::TxnRow& after) {
    return before.version() == after.version() && before.expires() == after.expires() &&
           (!ShowsAbsence(plan, before) || second.removed_at() <= first.version());
  };
  if (again->kind == AttemptResult::Kind::kDone &&
      !absl::c_equal(first.rows(), second.rows(), is_same)) {
    again->kind = AttemptResult::Kind::kConflict;
  }
}

template <typename Test>
bool HasComparison(const Plan::Part& part, Test test) {
  return absl::c_any_of(part.body.participants(), [&](const auto& participant) {
    return absl::c_any_of(participant.comparisons(), test);
  });
}

// A version or a floor never comes back. So if a part that compares nothing else holds now, it has
// held since the client saw it.
bool NeedsFirstRead(const Plan::Part& part) {
  return part.has_gets || HasComparison(part, [](const storage::v1::TxnComparison& one) {
           return !one.has_version() && !one.has_unchanged();
         });
}

// Returns the version at which the state is the one that was read, or 0.
uint64_t Summarize(const Plan& plan, const PartResults& first, const PartResults& last,
                   InteractiveReads* interactive) {
  uint64_t valid_from = 0;
  interactive->read_version = UINT64_MAX;
  interactive->summary.clear();
  for (size_t i = 0; i < last.size(); ++i) {
    const storage::v1::TxnVotes& votes = last[i].votes;
    const bool is_summed = HasComparison(
        plan.parts[i], [](const storage::v1::TxnComparison& one) { return one.has_unchanged(); });
    const storage::v1::TxnVotes& earliest = first[i].votes.rows().empty() ? votes : first[i].votes;
    valid_from =
        std::max(valid_from, is_summed ? votes.version() : HighestVersionSeen(plan, earliest));
    interactive->read_version = std::min(interactive->read_version, votes.version());
    interactive->highest_floor = std::max(interactive->highest_floor, votes.version());
    if (!interactive->wants_summary) continue;
    storage::v1::TxnComparison& summed = interactive->summary.emplace_back();
    summed.set_key(plan.parts[i].extent.first_key);
    summed.mutable_unchanged()->set_range_id(last[i].range.value());
    summed.mutable_unchanged()->set_floor(votes.version());
    summed.mutable_unchanged()->set_expires(votes.expires());
    summed.mutable_unchanged()->set_read_set(votes.read_set());
  }
  return valid_from <= interactive->read_version ? interactive->read_version : 0;
}

}  // namespace

Task<AttemptResult> ReadWithoutLocks(Scheduler* scheduler, Dispatcher* dispatcher, Plan* plan,
                                     const AnswerWatch* watch, bool once, Instant deadline) {
  CHECK(!plan->writes && !plan->parts.empty()) << "[T-16]";
  const PartReader reader(scheduler, dispatcher, plan, watch, deadline);
  const Values at_first = once || plan->parts.size() == 1 ? Values::kKept : Values::kDropped;
  std::vector<size_t> all(plan->parts.size());
  std::iota(all.begin(), all.end(), 0);
  PartResults first(all.size());
  const bool holds = co_await reader.Read(all, at_first, &first);
  if (once || first.size() == 1 || !holds) co_return CombineAll(std::move(first));
  uint64_t version = 0;
  for (const AttemptResult& part : first)
    version = std::max(version, HighestVersionSeen(*plan, part.votes));
  for (Plan::Part& part : plan->parts) part.body.set_closed_at(version);
  PartResults second(all.size());
  co_await reader.Read(all, Values::kKept, &second);
  for (const size_t i : all) RequireUnchanged(*plan, first[i].votes, &second[i]);
  AttemptResult result = CombineAll(std::move(second));
  if (result.kind == AttemptResult::Kind::kDone) result.votes.set_version(version);
  co_return result;
}

Task<AttemptResult> ReadInteractively(Scheduler* scheduler, Dispatcher* dispatcher, Plan* plan,
                                      const AnswerWatch* watch, InteractiveReads* interactive,
                                      Instant deadline) {
  const std::vector<Plan::Part>& parts = plan->parts;
  CHECK(!plan->writes && !parts.empty()) << "[T-96]";
  for (Plan::Part& part : plan->parts) part.body.set_wants_read_set(interactive->wants_summary);
  const PartReader reader(scheduler, dispatcher, plan, watch, deadline);
  auto pivot = absl::c_find_if(parts, [](const Plan::Part& part) { return part.has_gets; });
  if (pivot == parts.end()) pivot = absl::c_find_if(parts, NeedsFirstRead);
  std::vector<size_t> before;
  std::vector<size_t> middle;
  std::vector<size_t> after;
  for (size_t i = 0; i < parts.size(); ++i) {
    const bool is_pivot = pivot != parts.end() && &parts[i] == &*pivot;
    (is_pivot ? middle : after).push_back(i);
    if (!is_pivot && NeedsFirstRead(parts[i])) before.push_back(i);
  }
  PartResults first(parts.size());
  PartResults last(parts.size());
  bool holds = co_await reader.Read(before, Values::kDropped, &first);
  if (!holds) co_return CombineAll(std::move(first));
  holds = co_await reader.Read(std::move(middle), Values::kKept, &last);
  if (holds) co_await reader.Read(std::move(after), Values::kKept, &last);
  if (!holds) co_return CombineAll(std::move(last));
  for (const size_t i : before) RequireUnchanged(*plan, first[i].votes, &last[i]);
  const uint64_t version = Summarize(*plan, first, last, interactive);
  AttemptResult result = CombineAll(std::move(last));
  if (result.kind == AttemptResult::Kind::kDone) {
    result.votes.set_version(version);
  } else {
    interactive->summary.clear();
    interactive->read_version = 0;
  }
  co_return result;
}

}  // namespace rasputin::server
