// See items.h.

#include "server/front/calls/items.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "kv/format/item_key.h"
#include "kv/pairs/request_parser.h"
#include "rasputin/storage/v1/changes.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/collection_checks.h"
#include "server/front/changes/change_context.h"

namespace rasputin::server {
namespace {

// This is no coroutine, so that a waiting caller does not keep the request.
Promise<RangeAnswer> PostRowWatch(Dispatcher* dispatcher, const FrontOptions& options,
                                  uint64_t collection, const std::string& key, uint64_t after,
                                  Instant began, Instant until, Duration extra_wait) {
  const Duration wait = std::clamp(until, began, began + range::kWaitMax + extra_wait) - began;
  storage::v1::WatchRead watch;
  watch.set_start(key);
  watch.set_end(key + '\0');
  watch.set_after(after);
  watch.set_wait_us(std::chrono::ceil<std::chrono::microseconds>(wait).count());
  RangeCall call =
      ItemRead(kv::Operation::kWatch, collection, key, absl::Cord(watch.SerializeAsString()),
               began + wait + 2 * options.attempt_wait);
  call.wants_descriptor = false;
  call.extra_wait = extra_wait;
  return dispatcher->Post(std::move(call));
}

}  // namespace

absl::Status CheckItemName(absl::string_view kind, absl::string_view name) {
  if (name.empty())
    return absl::InvalidArgumentError(absl::StrCat("the name of the ", kind, " is empty"));
  if (name.size() <= kv::kItemNameBytesMax) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("the name of the ", kind, " has ", name.size(),
                                                 " bytes; the limit is ", kv::kItemNameBytesMax));
}

RangeCall ItemRead(kv::Operation operation, uint64_t collection, absl::string_view key,
                   absl::Cord body, Instant deadline) {
  RangeCall call;
  call.operation = operation;
  call.body = std::move(body);
  call.first_key = api::FullKey(collection, key);
  call.repeatable = true;
  call.wants_descriptor = true;
  call.deadline = deadline;
  return call;
}

RangeCall ItemWrite(kv::Operation operation, uint64_t collection, absl::string_view key,
                    absl::Cord body, const std::optional<kv::RequestId>& id, Instant deadline) {
  RangeCall call = ItemRead(operation, collection, key, std::move(body), deadline);
  call.id = id;
  call.mutates = true;
  call.repeatable = id.has_value();
  call.wants_descriptor = false;
  return call;
}

std::optional<std::string> KeyAfterRange(const range::RangeDescriptor& range,
                                         absl::string_view end) {
  if (api::CollectionOf(range.end_key()) != range.collection_id()) return std::nullopt;
  const absl::string_view next = api::UserKeyOf(range.end_key());
  if (!end.empty() && next >= end) return std::nullopt;
  return std::string(next);
}

std::optional<std::string> NextItemKey(const RangeAnswer& answer, const std::string& resume_key,
                                       absl::string_view end) {
  if (!resume_key.empty()) return resume_key;
  return KeyAfterRange(answer.descriptor, end);
}

const Items::Collection* Items::Cached(absl::string_view name, type::v1::CollectionType type,
                                       AddsData adds) const {
  const Collection* known = router_->FindCollection(name);
  if (known == nullptr || known->type() != type) return nullptr;
  return adds == AddsData::kYes && known->over_quota() ? nullptr : known;
}

Caller Items::CallerOf(CallId id) const {
  const Caller* const caller = calls_->CallerOf(id);
  return caller == nullptr ? Caller() : *caller;
}

Task<RefusalOr<Items::Collection>> Items::Resolve(std::string name, type::v1::CollectionType type,
                                                  AddsData adds, Instant deadline) {
  scheduler_->SetStamp(router_->renames());
  if (const Collection* known = Cached(name, type, adds)) co_return *known;
  deadline = std::min(meta_->LookupDeadline(deadline), now().boot + options_->call_duration_max);
  // The name may just have passed to a collection of another type.
  const Collection* cached = router_->FindCollection(name);
  const bool is_stale = cached != nullptr && cached->type() != type;
  const auto search =
      is_stale ? meta_->ReadCollection(name, deadline) : meta_->FindCollection(name, deadline);
  AnswerOr<Collection> found = co_await search;
  scheduler_->SetStamp(router_->renames());
  if (!found.ok()) co_return ToCallResult(found, *router_);
  if (found->type() != type) co_return RefuseOtherType(*found, type);
  if (adds == AddsData::kYes && found->over_quota()) co_return RefuseOverQuota(*found);
  co_return std::move(*found);
}

std::optional<CallResult> Items::CheckQuota(uint64_t collection) const {
  const std::string* name = router_->CollectionName(collection);
  const Collection* known = name == nullptr ? nullptr : router_->FindCollection(*name);
  if (known == nullptr || !known->over_quota()) return std::nullopt;
  return RefuseOverQuota(*known);
}

absl::StatusOr<kv::RequestId> Items::TakeRequestId(CallId id,
                                                   const type::v1::RequestId& given) const {
  kv::RequestId taken{given.client_id(), given.sequence(), given.acked_below(),
                      given.issued_at_ms()};
  if (absl::Status status = kv::CheckRequestId(taken); !status.ok()) return status;
  calls_->MaskClientId(id, &taken);
  return taken;
}

Task<RangeAnswer> Items::AwaitChange(CallId id, uint64_t collection, std::string key,
                                     uint64_t after, Instant until) {
  ++awaiting_;
  const absl::Cleanup leave = [this] { --awaiting_; };
  while (true) {
    const Duration extra = ExtraWait(awaiting_, id);
    const Promise<RangeAnswer> promise =
        PostRowWatch(dispatcher_, *options_, collection, key, after, now().boot, until, extra);
    RangeAnswer* const answer = co_await promise.Peek(Instant::max());
    storage::v1::WatchResult result;
    ParseAnswer(/*mutates=*/false, answer, &result);
    if (IsNotExecuted(answer->outcome())) {
      // The caller's next read finds out whether the trouble lasts.
      co_await Sleep(RetryPause(extra));
      co_return RangeAnswer();
    }
    if (!answer->ok() || result.changed() || now().boot >= until) co_return std::move(*answer);
  }
}

}  // namespace rasputin::server
