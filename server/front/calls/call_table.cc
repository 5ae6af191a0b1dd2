// See call_table.h.
//
// A call stays in the table until its completion is called, so that Cancel works until then.

#include "server/front/calls/call_table.h"

#include <glog/logging.h>

#include "server/front/calls/hidden_ranges.h"

namespace rasputin::server {

CallId CallTable::Add(CallCompletion* completion, const Caller* caller) {
  CHECK(completion != nullptr);
  const CallId call = next_call_++;
  calls_.emplace(call, completion);
  if (caller != nullptr) callers_.emplace(call, caller);
  return call;
}

const Caller* CallTable::CallerOf(CallId call) const {
  if (callers_.empty()) return nullptr;
  const auto it = callers_.find(call);
  return it == callers_.end() ? nullptr : it->second;
}

void CallTable::AddReview(CallId call, std::unique_ptr<CallReview> review) {
  CHECK(reviews_.emplace(call, std::move(review)).second);
}

CallReview* CallTable::ReviewOf(CallId call) const {
  if (reviews_.empty()) return nullptr;
  const auto it = reviews_.find(call);
  return it == reviews_.end() ? nullptr : it->second.get();
}

void CallTable::MaskClientId(CallId call, kv::RequestId* id) const {
  const Caller* caller = CallerOf(call);
  // The id that equals the mask stays as it is. Only the invalid id 0 would give the same number.
  if (caller != nullptr && id->client_id != caller->client_id_mask) {
    id->client_id ^= caller->client_id_mask;
  }
}

bool CallTable::Page(CallId call, absl::Cord response) {
  const auto it = calls_.find(call);
  return it != calls_.end() && it->second->Page(std::move(response));
}

void CallTable::AnnounceResponse(CallId call, uint64_t bytes) {
  if (const auto it = calls_.find(call); it != calls_.end()) it->second->AnnounceResponse(bytes);
}

void CallTable::ReportStep(CallId call, const CallStep& step) const {
  if (const auto it = calls_.find(call); it != calls_.end()) it->second->OnStep(step);
}

Task<> CallTable::Write(CallId call, absl::Cord response) {
  if (!Page(call, std::move(response))) co_await AwaitResume(call);
}

Task<bool> CallTable::AwaitResume(CallId call, Instant deadline) {
  const auto it = work_.find(call);
  CHECK(it != work_.end()) << "only a task of the call waits for its client";
  return it->second.resumed.Wait(deadline);
}

void CallTable::Resume(CallId call) {
  if (const auto it = work_.find(call); it != work_.end()) it->second.resumed.Raise();
}

void CallTable::Serve(CallId call, Task<CallResult> task) {
  Spawn(call, FinishAfter(call, std::move(task)));
}

void CallTable::Spawn(CallId call, Task<> task) {
  if (!Contains(call)) return;
  work_.try_emplace(work_.end(), call, scheduler_, call)->second.tasks.Spawn(std::move(task));
}

Task<> CallTable::FinishAfter(CallId call, Task<CallResult> task) { Finish(call, co_await task); }

void CallTable::Finish(CallId call, CallResult result) {
  if (!Contains(call)) return;
  if (!result.details.empty()) HideInStatus(CallerOf(call), *router_, &result.details);
  finished_.push_back({call, std::move(result)});
}

void CallTable::HoldResultBack(CallId call, Instant until) {
  if (Contains(call)) held_back_[call] = until;
}

bool CallTable::Postpone(Finished* finished, CallCompletion* completion) {
  const CallId call = finished->call;
  const auto held = held_back_.find(call);
  if (held == held_back_.end() || held->second == Instant::min()) return false;
  const Instant until = std::exchange(held->second, Instant::min());
  work_.extract(call);
  completion->OnRequestFreed();
  Spawn(call, FinishAt(until, std::move(*finished)));
  return true;
}

Task<> CallTable::FinishAt(Instant at, Finished finished) {
  co_await scheduler_->SleepUntil(at);
  finished_.push_back(std::move(finished));
}

void CallTable::Cancel(CallId call) {
  calls_.erase(call);
  if (!held_back_.empty()) held_back_.erase(call);
  if (!callers_.empty()) callers_.erase(call);
  // The destructors within the tasks may use this table, so the entry leaves it first.
  if (!work_.empty()) work_.extract(call);
  if (!reviews_.empty()) reviews_.erase(call);
}

void CallTable::CancelAll() {
  while (!work_.empty()) Cancel(work_.rbegin()->first);
}

size_t CallTable::Deliver() {
  size_t delivered = 0;
  auto finished = std::exchange(finished_, std::move(spare_));
  for (Finished& one : finished) {
    const auto it = calls_.find(one.call);
    if (it == calls_.end()) continue;
    CallCompletion* completion = it->second;
    if (!held_back_.empty() && Postpone(&one, completion)) continue;
    if (CallReview* review = ReviewOf(one.call); review && !review->Accepts(&one.result)) {
      work_.extract(one.call);
      review->Repeat();
      continue;
    }
    Cancel(one.call);
    completion->Done(std::move(one.result));
    ++delivered;
  }
  finished.clear();
  spare_ = std::move(finished);
  return delivered;
}

}  // namespace rasputin::server
