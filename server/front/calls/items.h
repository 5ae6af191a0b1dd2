// What the calls of logs, objects and time series share: their collection and the way to its
// ranges.
//
// Keys are user keys (kv/format/item_key.h). The options of such a collection name their defaults.
// The class knows no type's messages, and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_ITEMS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_ITEMS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "rasputin/type/v1/collection.pb.h"
#include "rasputin/type/v1/request.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

// Says whether the quota applies to a call.
enum class AddsData : uint8_t { kNo = 0, kYes = 1 };

// Returns INVALID_ARGUMENT if the name is empty or too long. `kind` is a word such as "stream".
absl::Status CheckItemName(absl::string_view kind, absl::string_view name);

// These return a call to the range that holds `key`. A read asks for RangeAnswer::descriptor. A
// write is repeatable if it has an id; the caller says so if it is idempotent.
RangeCall ItemRead(kv::Operation operation, uint64_t collection, absl::string_view key,
                   absl::Cord body, Instant deadline);
RangeCall ItemWrite(kv::Operation operation, uint64_t collection, absl::string_view key,
                    absl::Cord body, const std::optional<kv::RequestId>& id, Instant deadline);

// Returns the key at which an interval goes on behind `range`, or nullopt if it ends in that range.
// An empty `end` is the end of the collection.
std::optional<std::string> KeyAfterRange(const range::RangeDescriptor& range,
                                         absl::string_view end);

// Returns where a walk over the ranges of an interval goes on after `answer`, which must have its
// descriptor: at `resume_key` if that is not empty, and else as KeyAfterRange says.
std::optional<std::string> NextItemKey(const RangeAnswer& answer, const std::string& resume_key,
                                       absl::string_view end);

class Items : public FrontPart {
 public:
  using Collection = type::v1::Collection;
  Items(PartList* parts, const FrontOptions* options, api::Router* router, Dispatcher* dispatcher,
        MetaClient* meta, CallTable* calls)
      : FrontPart(parts),
        options_(options),
        router_(router),
        dispatcher_(dispatcher),
        meta_(meta),
        calls_(calls) {}

  // Finds a collection, without waiting if it is cached. It is refused if it is missing, has
  // another type or exceeds its quota. The call's later requests fail once the name has passed to
  // another collection, or is closed after a loss.
  Task<RefusalOr<Collection>> Resolve(std::string name, type::v1::CollectionType type,
                                      AddsData adds, Instant deadline);
  // Returns an anonymous caller if the call has none.
  Caller CallerOf(CallId id) const;
  // Returns the collection if Resolve would succeed at once, or else null. Do not keep the pointer.
  const Collection* Cached(absl::string_view name, type::v1::CollectionType type,
                           AddsData adds) const;
  // Returns the refusal if the collection exceeds its quota. A long upload asks for each piece.
  std::optional<CallResult> CheckQuota(uint64_t collection) const;

  // Checks the id that a request has, and makes it the caller's own (CallTable::MaskClientId).
  absl::StatusOr<kv::RequestId> TakeRequestId(CallId id, const type::v1::RequestId& given) const;

  // Waits at the leader until the row `key` may have changed above the version `after`, such as the
  // `scope.floor` of a read that found nothing new. The row must be written by RowWriter or
  // reported to `scope.changes`. The outcome is kOk then, and also without a change near `until`.
  // Nothing is read or logged meanwhile. The id of the call spreads the waits of many callers.
  Task<RangeAnswer> AwaitChange(CallId id, uint64_t collection, std::string key, uint64_t after,
                                Instant until);

 private:
  const FrontOptions* const options_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  CallTable* const calls_;
  uint64_t awaiting_ = 0;  // This many calls of AwaitChange are under way.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_ITEMS_H_
