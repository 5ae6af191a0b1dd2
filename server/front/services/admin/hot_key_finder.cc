// See hot_key_finder.h.

#include "server/front/services/admin/hot_key_finder.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "api/route/full_key.h"
#include "api/route/prefix.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::server {

Task<std::vector<type::v1::HotKey>> HotKeyFinder::Find(CallId call, RangeId range, StoreId leader,
                                                       Instant deadline) {
  deadline = std::min(deadline, now().boot + options_->status_wait);
  RangeCall question;
  question.kind = ForwardKind::kDescribeRange;
  question.range = range;
  question.body = absl::Cord(kWithHotKeys);
  question.store = leader;
  question.repeatable = true;
  question.deadline = deadline;
  const auto report =
      co_await dispatcher_->Ask<admin::v1::DescribeRangeResponse>(std::move(question));
  std::vector<type::v1::HotKey> keys;
  if (!report.ok() || report->hot_keys().empty()) co_return keys;
  keys.assign(report->hot_keys().begin(), report->hot_keys().end());
  if (router_->CollectionName(report->range().collection_id()) == nullptr) {
    // The router learns from the answer. Without one, the keys are withheld.
    storage::v1::MetaQuery query;
    query.set_collections(true);
    query.set_from_id(report->range().collection_id());
    query.set_limit(1);
    co_await meta_->Query(std::move(query), deadline);
  }
  for (type::v1::HotKey& hot : keys) Disclose(call, &hot);
  co_return keys;
}

void HotKeyFinder::Disclose(CallId call, type::v1::HotKey* hot) const {
  const std::string full_key = std::exchange(*hot->mutable_key(), {});
  const bool is_cut = hot->is_cut();
  hot->clear_is_cut();
  hot->set_withheld(true);
  const std::string* const name = router_->CollectionName(api::CollectionOf(full_key));
  const type::v1::Collection* const collection =
      name == nullptr ? nullptr : router_->FindCollection(*name);
  // A call that has gone has no caller either, and must not pass for an anonymous one.
  if (collection == nullptr || !calls_->Contains(call)) return;
  const std::string key(api::UserKeyOf(full_key));
  const Caller* const caller = calls_->CallerOf(call);
  if (caller != nullptr && caller->sight != nullptr) {
    // The rows of client leases hold the keys of all collections.
    if (collection->type() == type::v1::COLLECTION_TYPE_CLIENT_LEASES) return;
    const std::string end = is_cut ? api::EndOfPrefix(key) : key + '\0';
    if (!caller->sight->MayRead(*name, key, end)) return;
  }
  hot->set_collection(*name);
  hot->set_key(key);
  hot->set_is_cut(is_cut);
  hot->set_withheld(false);
}

}  // namespace rasputin::server
