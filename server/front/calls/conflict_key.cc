// See conflict_key.h.

#include "server/front/calls/conflict_key.h"

#include <glog/logging.h>

#include <cstddef>

#include "api/route/full_key.h"
#include "google/rpc/status.pb.h"

namespace rasputin::server {
namespace {

// error.proto states this limit to users.
constexpr size_t kConflictKeyBytesMax = 1 << 10;

}  // namespace

rasputin::v1::ConflictKey ConflictIn(absl::string_view collection, absl::string_view start,
                                     absl::string_view end) {
  rasputin::v1::ConflictKey conflict;
  conflict.set_collection(collection.empty() ? "default" : std::string(collection));
  conflict.set_key(std::string(start.substr(0, kConflictKeyBytesMax)));
  conflict.set_is_interval(true);
  conflict.set_end(std::string(end.substr(0, kConflictKeyBytesMax)));
  return conflict;
}

rasputin::v1::ConflictKey ConflictAt(absl::string_view collection,
                                     const storage::v1::TxnComparison& place) {
  const absl::string_view end =
      place.has_interval() ? api::UserKeyOf(place.interval().end()) : absl::string_view();
  rasputin::v1::ConflictKey conflict = ConflictIn(collection, api::UserKeyOf(place.key()), end);
  conflict.set_is_interval(place.has_interval());
  return conflict;
}

std::optional<rasputin::v1::ConflictKey> BlockedKeyOf(const RangeAnswer& answer,
                                                      const api::Router& router) {
  if (answer.outcome() != range::Outcome::kLocked) return std::nullopt;
  storage::v1::TxnComparison place;
  if (!place.ParseFromString(std::string(answer.response.body)) ||
      place.key().size() <= api::kKeyPrefixBytes || place.has_interval()) {
    return std::nullopt;
  }
  const std::string* const collection = router.CollectionName(api::CollectionOf(place.key()));
  if (collection == nullptr) return std::nullopt;
  return ConflictAt(*collection, place);
}

void ForgetConflictKey(std::string* status) {
  google::rpc::Status parsed;
  if (!parsed.ParseFromString(*status)) return status->clear();
  for (auto& packed : *parsed.mutable_details()) {
    rasputin::v1::ErrorDetail detail;
    if (!packed.UnpackTo(&detail)) continue;
    detail.clear_conflict();
    CHECK(packed.PackFrom(detail));
  }
  CHECK(parsed.SerializeToString(status));
}

}  // namespace rasputin::server
