// See range_walk.h.

#include "server/front/range_changes/range_walk.h"

#include <glog/logging.h>

#include <algorithm>
#include <map>
#include <utility>

#include "api/route/full_key.h"

namespace rasputin::server {
namespace {

// The clients of a collection wait during its swap, so many round trips overlap.
constexpr size_t kRangesWalkedAtOnce = 64;

}  // namespace

Task<AnswerOr<std::vector<std::string>>> RangeWalk::Send(uint64_t collection,
                                                         kv::Operation operation,
                                                         std::string body) const {
  RangeCall call;
  call.operation = operation;
  call.body = absl::Cord(std::move(body));
  call.first_key = api::KeyPrefix(collection);
  call.mutates = call.repeatable = call.wants_descriptor = call.by_id = true;
  call.deadline = deadline_;
  const std::string last = api::KeyPrefix(collection + 1);
  AnswerOr<std::vector<std::string>> answers;
  TaskGroup spans(scheduler_);
  while (call.first_key < last && answers.ok()) {
    const auto range = co_await meta_->FindRange(call.first_key, deadline_);
    if (!range.ok()) co_return range;
    const std::string end = range->end_key().empty() ? last : std::min(last, range->end_key());
    co_await spans.AwaitAtMost(kRangesWalkedAtOnce - 1);
    spans.Spawn(Cover(call, end, &answers));
    call.first_key = end;
  }
  co_await spans.Join();
  co_return answers;
}

Task<> RangeWalk::Cover(RangeCall call, std::string end,
                        AnswerOr<std::vector<std::string>>* answers) const {
  while (!call.first_key.empty() && call.first_key < end && answers->ok()) {
    RangeAnswer answer = co_await dispatcher_->Send(call);
    if (!answers->ok()) co_return;
    // The command may be repeated, so its caller need not learn that it may have been executed.
    if (answer.outcome() == range::Outcome::kOutcomeUnknown) {
      Restate(range::Outcome::kNotLeader,
              "a range of the collection has not answered: see `rasputin doctor`, and try again",
              &answer.response);
    }
    if (!answer.ok()) {
      *answers = AnswerOr<std::vector<std::string>>(std::move(answer));
      co_return;
    }
    (*answers)->emplace_back(answer.response.body);
    call.first_key = answer.descriptor.end_key();
  }
}

Task<AnswerOr<std::vector<range::RangeDescriptor>>> RangeWalk::Fence(
    uint64_t collection, storage::v1::FenceRange command) const {
  const auto answers =
      co_await Send(collection, kv::Operation::kFenceRange, command.SerializeAsString());
  if (!answers.ok()) co_return answers;
  std::map<std::string, range::RangeDescriptor> by_start;
  for (const std::string& answer : *answers) {
    range::RangeDescriptor range;
    CHECK(range.ParseFromString(answer)) << "a store has encoded it";
    router_->Learn(range);
    // Of two with one start, the longer may have the only word of keys that were split off since.
    range::RangeDescriptor& known = by_start[range.start_key()];
    if (known.range_id() == 0 || range.generation() < known.generation()) known = range;
  }
  std::vector<range::RangeDescriptor> ranges;
  ranges.reserve(by_start.size());
  for (auto& [start, range] : by_start) ranges.push_back(std::move(range));
  co_return ranges;
}

}  // namespace rasputin::server
