// See collection_calls.h.
//
// Each step reads what it needs from the meta range, so any node can finish what another has begun.

#include "server/front/calls/collection_calls.h"

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/route/full_key.h"
#include "kv/client_leases/lease_keys.h"
#include "kv/types/options.h"
#include "kv/types/table.h"
#include "range/types/formats.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/collection_checks.h"

namespace rasputin::server {

using range::Outcome;

namespace {

constexpr size_t kNameBytesMax = 128;
constexpr uint32_t kCollectionsListed = 1000;
// A creation continues this long after its call has ended. A split that was already sent may still
// happen, and its range must be emptied if the collection was dropped meanwhile.
constexpr Duration kAfterDeadline = std::chrono::seconds(20);

uint32_t ClusterVersionFor(type::v1::CollectionType type,
                           const type::v1::CollectionOptions& options) {
  if (!options.resource_attributes().empty()) return range::kSeriesClusterVersion;
  if (type == type::v1::COLLECTION_TYPE_ETCD) return range::kKeyspacesClusterVersion;
  if (kv::HasItems(type) || options.quota_bytes() != 0 ||
      options.durability() != type::v1::DURABILITY_UNSPECIFIED) {
    return range::kCollectionsClusterVersion;
  }
  const bool uses_history = options.history_retention_ms() != 0 || options.real_time_order();
  return uses_history ? range::kTransactionsClusterVersion : range::kFirstClusterVersion;
}

std::set<std::string> ResourceAttributesOf(const type::v1::CollectionOptions& options) {
  if (options.resource_attributes().empty()) return {"default"};
  return {options.resource_attributes().begin(), options.resource_attributes().end()};
}

absl::Status CheckName(const std::string& name) {
  constexpr char kAllowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
  if (name.empty()) return absl::InvalidArgumentError("the name of the collection is empty");
  if (name == kv::kClientLeaseCollection) {
    return absl::InvalidArgumentError(
        "this collection belongs to the cluster, and cannot be created or dropped");
  }
  if (name.size() > kNameBytesMax) {
    return absl::InvalidArgumentError("the name of the collection has " +
                                      std::to_string(name.size()) +
                                      " bytes; at most 128 are allowed");
  }
  if (name.find_first_not_of(kAllowed) != std::string::npos) {
    return absl::InvalidArgumentError(
        "the name of a collection consists of a-z, A-Z, 0-9, '-', '_' and '.'");
  }
  return absl::OkStatus();
}

}  // namespace

CollectionCalls::CollectionCalls(CallTable* calls, MetaClient* meta, Dispatcher* dispatcher,
                                 CollectionFounder* founder, CollectionDropper* dropper,
                                 client::Router* router, ClusterVersion* cluster_version,
                                 RetentionKeeper* retention, RealTimeOrder* order)
    : calls_(calls),
      meta_(meta),
      dispatcher_(dispatcher),
      founder_(founder),
      dropper_(dropper),
      router_(router),
      cluster_version_(cluster_version),
      retention_(retention),
      order_(order) {}

void CollectionCalls::RequireVersion(const ClockReading& now, CallId id,
                                     type::v1::CollectionType type,
                                     const type::v1::CollectionOptions& options, Instant deadline,
                                     Dispatcher::Timer then) {
  cluster_version_->Require(
      now, ClusterVersionFor(type, options), deadline,
      [this, id, then = std::move(then)](const ClockReading& when, const RangeAnswer& answer) {
        if (answer.response.outcome == Outcome::kOk) return then(when);
        calls_->Finish(id, ToCallResult(answer, *router_));
      });
}

void CollectionCalls::Create(const ClockReading& now, CallId id, const absl::Cord& request,
                             Instant deadline) {
  const auto wanted = DecodeRequest<admin::v1::CreateCollectionRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  const absl::Status name = CheckName(wanted->name());
  if (!name.ok()) return calls_->Finish(id, RefuseInvalid(name));
  if (!IsOfUsers(wanted->type())) {
    return calls_->Finish(id, RefuseInvalid(absl::InvalidArgumentError(
                                  "the type of the collection is missing or "
                                  "unknown; choose kv, log, object, timeseries or etcd")));
  }
  Collection collection;
  collection.set_name(wanted->name());
  collection.set_type(wanted->type());
  *collection.mutable_options() = wanted->options();
  const absl::Status valid =
      kv::SettleOptions(collection.type(), nullptr, collection.mutable_options());
  if (!valid.ok()) return calls_->Finish(id, RefuseInvalid(valid));
  RequireVersion(now, id, collection.type(), collection.options(), deadline,
                 [this, id, collection, deadline](const ClockReading& when) {
                   Register(when, id, collection, deadline);
                 });
}

void CollectionCalls::Register(const ClockReading& now, CallId id, const Collection& collection,
                               Instant deadline) {
  storage::v1::MetaCommand command;
  *command.mutable_create_collection()->mutable_collection() = collection;
  meta_->Command(
      now, command, /*repeatable=*/true, deadline,
      [this, id, collection, deadline](const ClockReading& when, RangeAnswer answer,
                                       storage::v1::MetaResult result) {
        if (answer.response.outcome == Outcome::kOk) {
          return OnRegistered(when, id, collection, result.collection(), deadline);
        }
        if (answer.response.outcome != Outcome::kAlreadyExists) {
          return calls_->Finish(id, ToCallResult(answer, *router_));
        }
        storage::v1::MetaQuery query;
        query.set_collection_name(collection.name());
        meta_->Query(when, query, deadline,
                     [this, id, collection, deadline](const ClockReading& later, RangeAnswer found,
                                                      storage::v1::MetaQueryResult rows) {
                       if (found.response.outcome != Outcome::kOk) {
                         return calls_->Finish(id, ToCallResult(found, *router_));
                       }
                       Collection there;
                       if (rows.collections_size() > 0) there = rows.collections(0);
                       OnRegistered(later, id, collection, there, deadline);
                     });
      });
}

void CollectionCalls::OnRegistered(const ClockReading& now, CallId id, const Collection& wanted,
                                   const Collection& registered, Instant deadline) {
  if (registered.type() != wanted.type() || registered.id() == 0) {
    return calls_->Finish(
        id, RefuseCall(absl::StatusCode::kAlreadyExists, rasputin::v1::ERROR_REASON_ALREADY_EXISTS,
                       "a collection of this name and another type exists"));
  }
  if (registered.dropping()) {
    return calls_->Finish(
        id, RefuseCall(absl::StatusCode::kAlreadyExists, rasputin::v1::ERROR_REASON_ALREADY_EXISTS,
                       "a collection of this name is being dropped: drop it again to finish that, "
                       "then create it"));
  }
  if (registered.ready()) return FinishCreate(id, registered);
  dispatcher_->After(now, deadline - now.boot, [this, id](const ClockReading&) {
    calls_->Finish(id, RefuseCall(absl::StatusCode::kDeadlineExceeded,
                                  rasputin::v1::ERROR_REASON_DEADLINE_EXCEEDED,
                                  "the collection is not ready yet: create it again to see it so"));
  });
  CreateRange(now, id, registered, deadline + kAfterDeadline);
}

void CollectionCalls::CreateRange(const ClockReading& now, CallId id, const Collection& collection,
                                  Instant deadline) {
  founder_->Found(now, collection, deadline,
                  [this, id, collection, deadline](const ClockReading& when, RangeAnswer answer) {
                    if (answer.response.outcome != Outcome::kOk) {
                      return calls_->Finish(id, ToCallResult(answer, *router_));
                    }
                    if (collection.options().history_retention_ms() == 0) {
                      return MarkReady(when, id, collection, deadline);
                    }
                    retention_->Apply(
                        when, collection, deadline,
                        [this, id, collection, deadline](const ClockReading& later,
                                                         const RangeAnswer& applied) {
                          // MarkReady also cleans up after a drop.
                          const Outcome outcome = applied.response.outcome;
                          if (outcome != Outcome::kOk && outcome != Outcome::kNotFound) {
                            return calls_->Finish(id, ToCallResult(applied, *router_));
                          }
                          MarkReady(later, id, collection, deadline);
                        });
                  });
}

void CollectionCalls::MarkReady(const ClockReading& now, CallId id, const Collection& collection,
                                Instant deadline) {
  storage::v1::MetaCommand command;
  command.mutable_collection_ready()->set_collection_id(collection.id());
  meta_->Command(now, command, /*repeatable=*/true, deadline,
                 [this, id, collection, deadline](const ClockReading& when, RangeAnswer answer,
                                                  const storage::v1::MetaResult& result) {
                   if (answer.response.outcome == Outcome::kNotFound) {
                     return DropRange(when, id, collection, deadline, std::move(answer));
                   }
                   if (answer.response.outcome != Outcome::kOk) {
                     return calls_->Finish(id, ToCallResult(answer, *router_));
                   }
                   FinishCreate(id, result.collection());
                 });
}

void CollectionCalls::DropRange(const ClockReading& now, CallId id, const Collection& collection,
                                Instant deadline, RangeAnswer refused) {
  RangeCall call = EmptyRangeCall(collection.id(), client::KeyPrefix(collection.id()), deadline);
  dispatcher_->Send(now, std::move(call),
                    [this, id, refused = std::move(refused)](const ClockReading&, RangeAnswer) {
                      calls_->Finish(id, ToCallResult(refused, *router_));
                    });
}

void CollectionCalls::FinishCreate(CallId id, const Collection& collection) {
  router_->LearnCollection(collection);
  admin::v1::CreateCollectionResponse response;
  *response.mutable_collection() = collection;
  calls_->Finish(id, OkResult(response));
}

void CollectionCalls::Get(const ClockReading& now, CallId id, const absl::Cord& request,
                          Instant deadline) {
  const auto wanted = DecodeRequest<admin::v1::GetCollectionRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  meta_->ReadCollection(now, wanted->name(), deadline,
                        [this, id](const ClockReading&, RangeAnswer answer, Collection collection) {
                          // A collection that is being created or dropped is shown too.
                          if (answer.response.outcome != Outcome::kOk && collection.id() == 0) {
                            return calls_->Finish(id, ToCallResult(answer, *router_));
                          }
                          admin::v1::GetCollectionResponse response;
                          *response.mutable_collection() = std::move(collection);
                          calls_->Finish(id, OkResult(response));
                        });
}

void CollectionCalls::List(const ClockReading& now, CallId id, const absl::Cord& request,
                           Instant deadline) {
  const auto wanted = DecodeRequest<admin::v1::ListCollectionsRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  const Caller* caller = calls_->CallerOf(id);
  if (caller != nullptr && caller->sight != nullptr) return ListVisible(now, id, deadline);
  storage::v1::MetaQuery query;
  query.set_collections(true);
  query.set_limit(kCollectionsListed);
  meta_->Query(
      now, query, deadline,
      [this, id](const ClockReading&, RangeAnswer answer, storage::v1::MetaQueryResult result) {
        if (answer.response.outcome != Outcome::kOk) {
          return calls_->Finish(id, ToCallResult(answer, *router_));
        }
        admin::v1::ListCollectionsResponse response;
        *response.mutable_collections() = std::move(*result.mutable_collections());
        response.set_more(result.more());
        calls_->Finish(id, OkResult(response));
      });
}

void CollectionCalls::ListVisible(const ClockReading& now, CallId id, Instant deadline) {
  meta_->ReadCollections(
      now, deadline,
      [this, id](const ClockReading&, const RangeAnswer& answer,
                 const std::vector<Collection>& all) {
        if (!calls_->Contains(id)) return;
        if (answer.response.outcome != Outcome::kOk) {
          return calls_->Finish(id, ToCallResult(answer, *router_));
        }
        const Sight& sight = *calls_->CallerOf(id)->sight;
        admin::v1::ListCollectionsResponse response;
        for (const Collection& collection : all) {
          if (!sight.ShowsCollection(collection.name())) continue;
          response.set_more(response.collections_size() == int{kCollectionsListed});
          if (response.more()) break;
          *response.add_collections() = collection;
        }
        calls_->Finish(id, OkResult(response));
      });
}

void CollectionCalls::Update(const ClockReading& now, CallId id, const absl::Cord& request,
                             Instant deadline) {
  const auto wanted = DecodeRequest<admin::v1::UpdateCollectionRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  meta_->ReadCollection(
      now, wanted->name(), deadline,
      [this, id, options = wanted->options(), deadline](
          const ClockReading& when, RangeAnswer answer, Collection found) mutable {
        // A collection may be updated while it is being created.
        const bool there = found.id() != 0 && !found.dropping();
        if (answer.response.outcome != Outcome::kOk && !there) {
          return calls_->Finish(id, ToCallResult(answer, *router_));
        }
        const absl::Status valid = kv::SettleOptions(found.type(), &found.options(), &options);
        if (!valid.ok()) return calls_->Finish(id, RefuseInvalid(valid));
        if (ResourceAttributesOf(options) != ResourceAttributesOf(found.options()))
          options.set_resource_attributes_changed_ms(when.wall_us / 1000);
        RequireVersion(when, id, found.type(), options, deadline,
                       [this, id, found, options, deadline](const ClockReading& later) {
                         StoreOptions(later, id, found, options, deadline);
                       });
      });
}

void CollectionCalls::StoreOptions(const ClockReading& now, CallId id, const Collection& before,
                                   const type::v1::CollectionOptions& options, Instant deadline) {
  storage::v1::MetaCommand command;
  command.mutable_update_collection()->set_collection_id(before.id());
  *command.mutable_update_collection()->mutable_options() = options;
  meta_->Command(now, command, /*repeatable=*/true, deadline,
                 [this, id, before, deadline](const ClockReading& when, const RangeAnswer& answer,
                                              const storage::v1::MetaResult& result) {
                   if (answer.response.outcome != Outcome::kOk) {
                     return calls_->Finish(id, ToCallResult(answer, *router_));
                   }
                   if (!result.collection().ready()) return FinishUpdate(id, result.collection());
                   router_->LearnCollection(result.collection());
                   ApplyRetention(when, id, before, result.collection(), deadline);
                 });
}

// An unchanged retention is applied too, because this call may repeat one that was interrupted.
void CollectionCalls::ApplyRetention(const ClockReading& now, CallId id, const Collection& before,
                                     const Collection& after, Instant deadline) {
  if (before.options().history_retention_ms() == 0 && after.options().history_retention_ms() == 0) {
    return AnnounceOrder(now, id, before, after, deadline);
  }
  retention_->Apply(
      now, after, deadline,
      [this, id, before, after, deadline](const ClockReading& when, RangeAnswer answer) {
        if (answer.response.outcome == Outcome::kOk) {
          return AnnounceOrder(when, id, before, after, deadline);
        }
        if (answer.response.outcome != Outcome::kNotFound) {
          answer.response.outcome = Outcome::kOutcomeUnknown;
          answer.response.message = absl::StrCat(
              "the options are stored, but some ranges get their retention only when they serve "
              "again: ",
              answer.response.message);
        }
        calls_->Finish(id, ToCallResult(answer, *router_));
      });
}

void CollectionCalls::AnnounceOrder(const ClockReading& now, CallId id, const Collection& before,
                                    const Collection& after, Instant deadline) {
  if (!before.options().real_time_order() && !after.options().real_time_order()) {
    return FinishUpdate(id, after);
  }
  order_->Announce(now, after, deadline,
                   [this, id, after](const ClockReading&) { FinishUpdate(id, after); });
}

void CollectionCalls::FinishUpdate(CallId id, const Collection& collection) {
  admin::v1::UpdateCollectionResponse response;
  *response.mutable_collection() = collection;
  calls_->Finish(id, OkResult(response));
}

void CollectionCalls::Drop(const ClockReading& now, CallId id, const absl::Cord& request,
                           Instant deadline) {
  const auto wanted = DecodeRequest<admin::v1::DropCollectionRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  const absl::Status name = CheckName(wanted->name());
  if (!name.ok()) return calls_->Finish(id, RefuseInvalid(name));
  dropper_->Drop(now, wanted->name(), deadline,
                 [this, id](const ClockReading&, RangeAnswer answer, uint64_t ranges_emptied) {
                   if (answer.response.outcome != Outcome::kOk) {
                     const bool locked = answer.response.outcome == Outcome::kLocked;
                     if (locked) {
                       answer.response.message =
                           "the drop has begun, but must wait for a transaction that is unfinished";
                     }
                     if (ranges_emptied > 0 || locked) {
                       absl::StrAppend(
                           &answer.response.message, " (", ranges_emptied,
                           ranges_emptied == 1 ? " range was" : " ranges were",
                           " emptied; repeat the call for the rest, which "
                           "whoever leads the meta range also goes on with in minutes)");
                     }
                     return calls_->Finish(id, ToCallResult(answer, *router_));
                   }
                   admin::v1::DropCollectionResponse response;
                   response.set_ranges_emptied(ranges_emptied);
                   calls_->Finish(id, OkResult(response));
                 });
}

}  // namespace rasputin::server
