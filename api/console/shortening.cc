// Implements shortening.h.

#include "api/console/shortening.h"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace rasputin::api {
namespace {

using google::protobuf::RepeatedPtrField;

template <typename Item>
bool KeepFirst(int count, RepeatedPtrField<Item>* items) {
  if (items->size() <= count) return false;
  items->DeleteSubrange(count, items->size() - count);
  return true;
}

template <typename Item>
bool KeepFirstHalf(RepeatedPtrField<Item>* items) {
  return KeepFirst(items->size() / 2, items);
}

bool KeepBusierHalf(RepeatedPtrField<admin::v1::CollectionUse>* collections) {
  const auto weight = [](const admin::v1::CollectionUse* use) {
    return std::make_pair(use->reads_per_second() + use->writes_per_second(), use->size_bytes());
  };
  std::stable_sort(collections->pointer_begin(), collections->pointer_end(),
                   [&](const auto* a, const auto* b) { return weight(a) > weight(b); });
  const bool shortened = KeepFirstHalf(collections);
  std::sort(collections->pointer_begin(), collections->pointer_end(),
            [](const auto* a, const auto* b) { return a->collection_id() < b->collection_id(); });
  return shortened;
}

}  // namespace

bool Shorten(admin::v1::ListProblemsResponse* answer) {
  return KeepFirstHalf(answer->mutable_problems());
}

bool Shorten(admin::v1::GetOverviewResponse* answer) {
  int entries = 0;
  int longest = 0;
  for (const admin::v1::StoreOverview& store : answer->stores()) {
    entries += store.clients_size() + store.waits_size();
    longest = std::max({longest, store.clients_size(), store.waits_size()});
  }
  if (answer->collections_size() > entries) return KeepBusierHalf(answer->mutable_collections());
  for (admin::v1::StoreOverview& store : *answer->mutable_stores()) {
    KeepFirst(longest / 2, store.mutable_clients());
    KeepFirst(longest / 2, store.mutable_waits());
  }
  return entries > 0 || KeepFirstHalf(answer->mutable_slow_calls()) ||
         KeepFirstHalf(answer->mutable_stores());
}

bool Shorten(admin::v1::GetHeatMapResponse* answer) {
  if (answer->columns_size() < 2) return false;
  const int dropped = (answer->columns_size() + 3) / 4;
  answer->mutable_columns()->DeleteSubrange(0, dropped);
  for (admin::v1::HeatRow& row : *answer->mutable_rows()) {
    auto* cells = row.mutable_per_second();
    cells->erase(cells->begin(), cells->begin() + std::min(dropped, cells->size()));
  }
  const uint64_t start_ms = answer->columns(0).start_ms();
  auto* events = answer->mutable_events();
  const auto kept = std::find_if(events->begin(), events->end(),
                                 [&](const auto& event) { return event.at_ms() >= start_ms; });
  answer->set_events_omitted(answer->events_omitted() + (kept - events->begin()));
  events->erase(events->begin(), kept);
  return true;
}

bool Shorten(admin::v1::ListCollectionsResponse* answer) {
  bool had_options = false;
  for (type::v1::Collection& collection : *answer->mutable_collections()) {
    had_options = had_options || collection.has_options();
    collection.clear_options();
    collection.clear_replaces();
    collection.clear_seal();
    collection.clear_fence();
    collection.clear_created_version();
  }
  if (had_options) return true;
  bool had_losses = false;
  for (type::v1::Collection& collection : *answer->mutable_collections()) {
    had_losses = had_losses || collection.has_loss();
    collection.clear_loss();
  }
  if (had_losses) return true;
  answer->set_more(true);
  return KeepFirstHalf(answer->mutable_collections());
}

bool Shorten(admin::v1::DescribeRangeResponse* answer) {
  return KeepFirst(0, answer->mutable_operations()) || KeepFirstHalf(answer->mutable_decisions());
}

bool Shorten(admin::v1::ListRangesResponse* answer) {
  const int kept = answer->routes_size() / 2;
  if (kept == 0) return false;
  answer->set_resume_key(answer->routes(kept).range().start_key());
  return KeepFirst(kept, answer->mutable_routes());
}

bool Shorten(admin::v1::ListLoadsResponse* answer) {
  return KeepFirst(0, answer->mutable_stores()) || KeepFirstHalf(answer->mutable_ranges());
}

}  // namespace rasputin::api
