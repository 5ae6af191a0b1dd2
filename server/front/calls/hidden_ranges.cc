// See hidden_ranges.h.

#include "server/front/calls/hidden_ranges.h"

#include <glog/logging.h>

#include "google/rpc/status.pb.h"
#include "rasputin/v1/error.pb.h"
#include "server/front/calls/call_status.h"

namespace rasputin::server {

bool CutRange(const Caller* caller, const api::Router& router, range::RangeDescriptor* range) {
  if (SeesAllRanges(caller)) return true;
  const std::string* collection = router.CollectionName(range->collection_id());
  return collection != nullptr && caller->sight->Cut(*collection, range);
}

void HideInDetail(const Caller* caller, const api::Router& router, std::string* detail) {
  if (SeesAllRanges(caller)) return;
  rasputin::v1::ErrorDetail parsed;
  if (!parsed.ParseFromString(*detail)) return detail->clear();
  if (!parsed.has_range()) return;
  // The bounds of a grant may be longer than those of the range.
  range::RangeDescriptor* range = parsed.mutable_range();
  if (!CutRange(caller, router, range) || !FitsDetail(*range, parsed)) parsed.clear_range();
  CHECK(parsed.SerializeToString(detail));
}

void HideInStatus(const Caller* caller, const api::Router& router, std::string* status) {
  if (SeesAllRanges(caller)) return;
  google::rpc::Status parsed;
  if (!parsed.ParseFromString(*status)) return status->clear();
  for (auto& detail : *parsed.mutable_details())
    HideInDetail(caller, router, detail.mutable_value());
  CHECK(parsed.SerializeToString(status));
}

}  // namespace rasputin::server
