// See directory_calls.h.

#include "server/front/calls/directory_calls.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "client/route/full_key.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/collection_checks.h"
#include "server/front/calls/hidden_ranges.h"

namespace rasputin::server {

using range::Outcome;
using range::RangeDescriptor;

namespace {

constexpr uint32_t kRangesListed = 100;
constexpr uint32_t kRangesListedMax = 1000;
// A page with long keys ends early, because gRPC clients accept only 4 MiB.
constexpr size_t kPageBytesMax = 2 << 20;

}  // namespace

// A list of ranges whose leaders are being asked for.
struct DirectoryCalls::Listing {
  CallId id = 0;
  admin::v1::ListRangesResponse response;
  int remaining = 0;  // Counts the ranges whose search is running.
};

DirectoryCalls::DirectoryCalls(const FrontOptions& options, CallTable* calls, MetaClient* meta,
                               LeaderFinder* leader_finder, client::Router* router,
                               uint64_t cluster_id)
    : cluster_id_(cluster_id),
      status_wait_(options.status_wait),
      calls_(calls),
      meta_(meta),
      leader_finder_(leader_finder),
      router_(router) {}

void DirectoryCalls::Lookup(const ClockReading& now, CallId id, const absl::Cord& request,
                            Instant deadline) {
  const auto wanted = DecodeRequest<admin::v1::LookupRangeRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  const absl::Status key = CheckKey(wanted->key());
  if (!key.ok()) return calls_->Finish(id, RefuseInvalid(key));
  meta_->FindCollection(
      now, wanted->collection(), deadline,
      [this, id, key = wanted->key(), deadline](const ClockReading& when, RangeAnswer answer,
                                                type::v1::Collection collection) {
        if (answer.response.outcome != Outcome::kOk) {
          return calls_->Finish(id, ToCallResult(answer, *router_));
        }
        meta_->FindRange(
            when, client::FullKey(collection.id(), OperatorsKey(collection, key)), deadline,
            [this, id, deadline](const ClockReading& later, RangeAnswer found,
                                 RangeDescriptor range) {
              if (found.response.outcome != Outcome::kOk) {
                return calls_->Finish(id, ToCallResult(found, *router_));
              }
              bool all_known = true;
              for (const auto& replica : range.replicas()) {
                all_known &= router_->FindStore(replica.store_id()) != nullptr;
              }
              if (all_known) return FinishLookup(id, range);
              meta_->ReadStores(later, deadline,
                                [this, id, range](const ClockReading&, const RangeAnswer&,
                                                  const std::vector<type::v1::StoreDescriptor>&) {
                                  FinishLookup(id, range);
                                });
            });
      });
}

void DirectoryCalls::FinishLookup(CallId id, const RangeDescriptor& range) {
  admin::v1::LookupRangeResponse response;
  response.set_cluster_id(cluster_id_);
  *response.mutable_route() = RouteOf(range, *router_);
  if (!CutRange(calls_->CallerOf(id), *router_, response.mutable_route()->mutable_range())) {
    return calls_->Finish(
        id, RefuseCall(absl::StatusCode::kUnavailable, rasputin::v1::ERROR_REASON_RANGE_MISMATCH,
                       "the collection is being created or dropped; try again"));
  }
  for (const auto& replica : range.replicas()) {
    const auto* store = router_->FindStore(replica.store_id());
    if (store != nullptr) *response.add_stores() = *store;
  }
  calls_->Finish(id, OkResult(response));
}

void DirectoryCalls::List(const ClockReading& now, CallId id, const absl::Cord& request,
                          Instant deadline) {
  const auto wanted = DecodeRequest<admin::v1::ListRangesRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  const uint32_t limit =
      wanted->limit() == 0 ? kRangesListed : std::min(wanted->limit(), kRangesListedMax);
  if (wanted->collection().empty()) {
    return ListFrom(now, id, wanted->from_key(), limit, 0, deadline);
  }
  meta_->FindCollection(
      now, wanted->collection(), deadline,
      [this, id, from = wanted->from_key(), limit, deadline](
          const ClockReading& when, RangeAnswer answer, type::v1::Collection collection) {
        if (answer.response.outcome != Outcome::kOk) {
          return calls_->Finish(id, ToCallResult(answer, *router_));
        }
        const std::string start = std::max(from, client::KeyPrefix(collection.id()));
        ListFrom(when, id, start, limit, collection.id(), deadline);
      });
}

void DirectoryCalls::ListFrom(const ClockReading& now, CallId id, const std::string& from,
                              uint32_t limit, uint64_t collection, Instant deadline) {
  storage::v1::MetaQuery query;
  query.set_ranges_from(from);
  query.set_limit(limit);
  meta_->Query(now, query, deadline,
               [this, id, collection, deadline](const ClockReading& when, RangeAnswer answer,
                                                storage::v1::MetaQueryResult result) {
                 if (answer.response.outcome != Outcome::kOk) {
                   return calls_->Finish(id, ToCallResult(answer, *router_));
                 }
                 auto listing = std::make_shared<Listing>();
                 listing->id = id;
                 admin::v1::ListRangesResponse& response = listing->response;
                 bool more = result.more();
                 const RangeDescriptor* last = nullptr;
                 size_t bytes = 0;
                 for (const auto& range : result.ranges()) {
                   if (bytes >= kPageBytesMax) {
                     more = true;
                     break;
                   }
                   last = &range;
                   if (collection != 0 && range.collection_id() > collection) more = false;
                   if (collection != 0 && range.collection_id() != collection) continue;
                   *response.add_routes()->mutable_range() = range;
                   bytes += range.ByteSizeLong();
                 }
                 if (more && last != nullptr) response.set_resume_key(last->end_key());
                 FindLeaders(when, std::move(listing), deadline);
               });
}

// The route cache is not enough here. It knows no leader for an unused range, and a wrong one if
// the leader has died.
void DirectoryCalls::FindLeaders(const ClockReading& now, std::shared_ptr<Listing> listing,
                                 Instant deadline) {
  listing->remaining = listing->response.routes_size();
  if (listing->remaining == 0) return calls_->Finish(listing->id, OkResult(listing->response));
  const Instant ends = std::min(deadline, now.boot + status_wait_);
  for (int i = 0, routes = listing->remaining; i < routes; ++i) {
    leader_finder_->Find(
        now, listing->response.routes(i).range(), ends, /*briefly=*/true,
        [this, listing, i](const ClockReading&, RangeAnswer,
                           admin::v1::DescribeRangeResponse report) {
          if (report.serving()) {
            listing->response.mutable_routes(i)->set_leader_store_id(report.store_id());
          }
          if (--listing->remaining > 0) return;
          calls_->Finish(listing->id, OkResult(listing->response));
        });
  }
}

}  // namespace rasputin::server
