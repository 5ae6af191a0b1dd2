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

void CallTable::Finish(CallId call, CallResult result) {
  if (!Contains(call)) return;
  if (!result.details.empty()) HideInStatus(CallerOf(call), *router_, &result.details);
  finished_.push_back({call, std::move(result)});
}

void CallTable::Cancel(CallId call) {
  calls_.erase(call);
  callers_.erase(call);
}

size_t CallTable::Deliver() {
  size_t delivered = 0;
  auto finished = std::exchange(finished_, std::move(spare_));
  for (Finished& one : finished) {
    const auto it = calls_.find(one.call);
    if (it == calls_.end()) continue;
    CallCompletion* completion = it->second;
    calls_.erase(it);
    if (!callers_.empty()) callers_.erase(one.call);
    completion->Done(std::move(one.result));
    ++delivered;
  }
  finished.clear();
  spare_ = std::move(finished);
  return delivered;
}

}  // namespace rasputin::server
