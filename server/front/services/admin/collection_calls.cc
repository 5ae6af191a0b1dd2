// See collection_calls.h.
//
// Each step reads what it needs from the meta range, so any node can finish what another has begun.

#include "server/front/services/admin/collection_calls.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "kv/client_leases/lease_keys.h"
#include "kv/types/options.h"
#include "kv/types/table.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/collection_checks.h"
#include "server/front/calls/items.h"
#include "server/front/directory/directory_follower.h"
#include "server/front/directory/meta_client.h"
#include "server/front/history/version_time.h"
#include "server/front/services/admin/option_merge.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {

using range::Outcome;

namespace {

constexpr size_t kNameBytesMax = 128;
constexpr uint32_t kCollectionsListed = 1000;
// A creation continues this long after its call has ended. A split that was already sent may still
// happen, and its range must be emptied if the collection was dropped meanwhile.
constexpr Duration kAfterDeadline = std::chrono::seconds(20);
// A backup counts as running for at least this long after a report, which is time for three more.
constexpr Duration kBackupSilenceMin = std::chrono::seconds(30);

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

// One wrong unit would otherwise delete nearly everything at once.
absl::Status CheckKeepsData(const type::v1::Collection& present,
                            const type::v1::CollectionOptions& next) {
  const auto check = [](absl::string_view option, uint64_t before, uint64_t after) {
    if (after == 0 || (before != 0 && after >= before)) return absl::OkStatus();
    return absl::FailedPreconditionError(
        absl::StrCat("the update lowers ", option, " from ",
                     before == 0 ? "no limit" : absl::StrCat(before), " to ", after,
                     ", which deletes data for good: check the unit, and confirm with the option "
                     "allow_deletion; nothing was changed"));
  };
  const type::v1::CollectionOptions& old = present.options();
  absl::Status kept;
  if (present.type() == type::v1::COLLECTION_TYPE_LOG) {
    kept.Update(check("retention_ms", old.retention_ms(), next.retention_ms()));
    kept.Update(check("retention_bytes", old.retention_bytes(), next.retention_bytes()));
  }
  for (int i = 0; i < std::min(old.levels_size(), next.levels_size()); ++i) {
    kept.Update(check(absl::StrCat("keep_ms of level ", i + 1), old.levels(i).keep_ms(),
                      next.levels(i).keep_ms()));
  }
  return kept;
}

AnswerOr<type::v1::CollectionOptions> OptionsToStore(
    const admin::v1::UpdateCollectionRequest& request, const type::v1::Collection& present) {
  absl::StatusOr<type::v1::CollectionOptions> options = request.options();
  if (!request.basis().empty()) options = MergeOptions(request.basis(), request.options(), present);
  absl::Status valid = options.ok()
                           ? kv::SettleOptions(present.type(), &present.options(), &*options)
                           : options.status();
  if (valid.ok() && !request.allow_deletion()) valid = CheckKeepsData(present, *options);
  if (valid.ok()) return *std::move(options);
  AnswerOr<type::v1::CollectionOptions> refused;
  refused.response = range::Refuse(
      absl::IsFailedPrecondition(valid) ? Outcome::kFailedPrecondition : Outcome::kInvalidArgument,
      std::string(valid.message()));
  return refused;
}

}  // namespace

Task<CallResult> CollectionCalls::CreateCollection(OpenCall call,
                                                   admin::v1::CreateCollectionRequest request) {
  backup::v1::CreateClosedCollectionRequest open;
  open.set_name(request.name());
  open.set_type(request.type());
  *open.mutable_options() = request.options();
  return Shield(&tasks_, Create(std::move(open), call.deadline));
}

Task<CallResult> CollectionCalls::CreateClosed(OpenCall call,
                                               backup::v1::CreateClosedCollectionRequest request) {
  static_assert(int{backup::v1::CreateClosedCollectionResponse::kCollectionFieldNumber} ==
                int{admin::v1::CreateCollectionResponse::kCollectionFieldNumber});
  if (request.token() == 0)
    co_return RefuseInvalid(absl::InvalidArgumentError("the token is 0: give a random number"));
  co_return co_await Shield(&tasks_, Create(std::move(request), call.deadline));
}

Task<CallResult> CollectionCalls::Create(backup::v1::CreateClosedCollectionRequest request,
                                         Instant deadline) {
  if (const absl::Status name = CheckName(request.name()); !name.ok())
    co_return RefuseInvalid(name);
  if (!IsOfUsers(request.type())) {
    co_return RefuseInvalid(absl::InvalidArgumentError(
        "the type of the collection is missing or unknown; choose kv, log, object, timeseries or "
        "etcd"));
  }
  const absl::Status valid = kv::SettleOptions(request.type(), nullptr, request.mutable_options());
  if (!valid.ok()) co_return RefuseInvalid(valid);

  // A creation that cannot succeed leaves nothing behind. A restore waits for its stores instead.
  if (request.token() == 0 && !request.options().placement().required_labels().empty()) {
    const auto old = co_await meta_->ReadCollection(request.name(), deadline);
    if (old->id() == 0) {
      if (old.outcome() != Outcome::kNotFound) co_return ToCallResult(old, *router_);
      const RangeAnswer possible = co_await founder_->CheckLabels(request.options(), deadline);
      if (!possible.ok()) co_return ToCallResult(possible, *router_);
    }
  }
  const AnswerOr<Collection> registered = co_await Register(request, deadline);
  if (!registered.ok()) co_return ToCallResult(registered, *router_);
  if (registered->type() != request.type() || registered->id() == 0) {
    co_return RefuseCall(absl::StatusCode::kAlreadyExists,
                         rasputin::v1::ERROR_REASON_ALREADY_EXISTS,
                         "a collection of this name and another type exists");
  }
  if (registered->dropping()) {
    co_return RefuseCall(
        absl::StatusCode::kAlreadyExists, rasputin::v1::ERROR_REASON_ALREADY_EXISTS,
        "a collection of this name is being dropped: drop it again to finish that, then create it");
  }
  if (registered->ready()) co_return AnswerCreated(*registered);

  Task<CallResult> rest = Shield(&tasks_, MakeReady(*registered, deadline + kAfterDeadline));
  const auto result = co_await WithDeadline(scheduler_, deadline, std::move(rest));
  if (result.has_value()) co_return *result;
  co_return RefuseCall(
      absl::StatusCode::kDeadlineExceeded, rasputin::v1::ERROR_REASON_DEADLINE_EXCEEDED,
      "the collection is not ready yet, and its creation goes on: repeat the call to wait for it");
}

Task<CallResult> CollectionCalls::ResumeCreation(uint64_t collection_id, Instant deadline) {
  storage::v1::MetaQuery query;
  query.set_collection_id(collection_id);
  const auto found = co_await meta_->Query(std::move(query), deadline);
  if (!found.ok()) co_return ToCallResult(found, *router_);
  if (found->collections().empty() || !IsBeingCreated(found->collections(0)))
    co_return CallResult();
  co_return co_await MakeReady(found->collections(0), deadline);
}

Task<AnswerOr<CollectionCalls::Collection>> CollectionCalls::Register(
    backup::v1::CreateClosedCollectionRequest request, Instant deadline) {
  storage::v1::MetaCommand command;
  if (request.token() != 0) {
    *command.mutable_create_closed() = request;
  } else {
    Collection& wanted = *command.mutable_create_collection()->mutable_collection();
    wanted.set_name(request.name());
    wanted.set_type(request.type());
    *wanted.mutable_options() = request.options();
  }
  const auto created = co_await meta_->Command(command, /*repeatable=*/true, deadline);
  if (created.ok()) co_return created->collection();
  if (created.outcome() != Outcome::kAlreadyExists || request.token() != 0) co_return created;
  storage::v1::MetaQuery query;
  query.set_collection_name(request.name());
  const auto found = co_await meta_->Query(std::move(query), deadline);
  if (!found.ok() || found->collections().empty()) co_return found;
  co_return found->collections(0);
}

Task<CallResult> CollectionCalls::MakeReady(Collection collection, Instant deadline) {
  const RangeAnswer founded = co_await founder_->Found(collection, deadline);
  if (!founded.ok()) co_return ToCallResult(founded, *router_);
  if (collection.closed_by() != 0) {
    const RangeAnswer shut = co_await ShutOut(collection, deadline);
    if (!shut.ok()) co_return ToCallResult(shut, *router_);
  }
  if (collection.options().history_retention_ms() != 0) {
    const RangeAnswer applied = co_await retention_->Apply(collection, deadline);
    // The next step also cleans up after a drop.
    if (!applied.ok() && applied.outcome() != Outcome::kNotFound)
      co_return ToCallResult(applied, *router_);
  }
  const auto marked = co_await MarkReady(collection, deadline);
  if (marked.ok()) co_return AnswerCreated(marked->collection());
  if (marked.outcome() == Outcome::kNotFound) {
    // The collection was dropped during its creation, and nobody else would empty its new range.
    co_await dispatcher_->Send(
        EmptyRangeCall(collection.id(), api::KeyPrefix(collection.id()), deadline));
  }
  co_return ToCallResult(marked, *router_);
}

Task<RangeAnswer> CollectionCalls::ShutOut(Collection collection, Instant deadline) {
  // A node that has not heard of the restore would otherwise still answer from an empty one.
  for (const uint64_t id : collection.replaces()) {
    const AnswerOr<uint64_t> dropped = co_await dropper_->Resume(id, deadline);
    if (!dropped.ok() && dropped.outcome() != Outcome::kNotFound) co_return dropped;
  }
  if (collection.type() != type::v1::COLLECTION_TYPE_ETCD) co_return RangeAnswer();
  // A port answers some reads without the front end.
  storage::v1::KeyspaceLoad load;
  load.set_step(storage::v1::KeyspaceLoad::STEP_BEGIN);
  RangeCall call = ItemWrite(kv::Operation::kKeyspaceLoad, collection.id(), "",
                             absl::Cord(load.SerializeAsString()), std::nullopt, deadline);
  call.repeatable = true;
  co_return co_await dispatcher_->Send(std::move(call));
}

Task<AnswerOr<storage::v1::MetaResult>> CollectionCalls::MarkReady(Collection collection,
                                                                   Instant deadline) {
  const Duration lasts = options_->history.subscription_hold;
  storage::v1::MetaCommand command;
  storage::v1::CollectionReady& ready = *command.mutable_collection_ready();
  ready.set_collection_id(collection.id());
  const uint64_t now_ms = now().wall_us / 1000;
  const uint64_t silence_ms = WholeMs(std::max(lasts, kBackupSilenceMin));
  if (IsOfUsers(collection.type()))
    ready.set_unless_backup_since_ms(now_ms > silence_ms ? now_ms - silence_ms : 1);
  const auto marked = co_await meta_->Command(command, /*repeatable=*/true, deadline);
  if (!marked.ok() || marked->collection().ready()) co_return marked;

  const auto held = co_await protections_->Poll(collection.id(), 0, 0, lasts, deadline);
  if (!held.ok()) co_return held;
  ready.clear_unless_backup_since_ms();
  ready.set_created_version(held->floor);
  co_return co_await meta_->Command(command, /*repeatable=*/true, deadline);
}

CallResult CollectionCalls::AnswerCreated(const Collection& collection) {
  router_->LearnCollection(collection);
  admin::v1::CreateCollectionResponse response;
  *response.mutable_collection() = collection;
  return OkResult(response);
}

Task<CallResult> CollectionCalls::GetCollection(OpenCall call,
                                                admin::v1::GetCollectionRequest request) {
  const auto found = co_await meta_->ReadCollection(request.name(), call.deadline);
  // A collection that is being created or dropped is shown too.
  if (!found.ok() && found->id() == 0) co_return ToCallResult(found, *router_);
  admin::v1::GetCollectionResponse response;
  *response.mutable_collection() = *found;
  response.set_basis(BasisOf(*found));
  co_return OkResult(response);
}

Task<CallResult> CollectionCalls::ListCollections(OpenCall call,
                                                  admin::v1::ListCollectionsRequest request) {
  const Caller* caller = calls_->CallerOf(call.id);
  const Sight* sight = caller == nullptr ? nullptr : caller->sight;
  admin::v1::ListCollectionsResponse response;
  storage::v1::MetaQuery query;
  query.set_collections(true);
  query.set_limit(kCollectionsListed);
  // Collections that the caller does not see do not count against the limit.
  uint64_t last_id = request.after_id();
  while (last_id != UINT64_MAX && !response.more()) {
    query.set_from_id(last_id + 1);
    auto page = co_await meta_->Query(query, call.deadline);
    if (!page.ok()) co_return ToCallResult(page, *router_);
    for (Collection& collection : *page->mutable_collections()) {
      last_id = collection.id();
      if (sight != nullptr && !sight->ShowsCollection(collection.name())) continue;
      response.set_more(response.collections_size() == int{kCollectionsListed});
      if (response.more()) break;
      *response.add_collections() = std::move(collection);
    }
    if (!page->more() && !response.more()) response.set_next_id(page->next_collection_id());
    if (!page->more()) break;
    if (sight == nullptr) response.set_more(true);
  }
  co_return OkResult(response);
}

Task<CallResult> CollectionCalls::UpdateCollection(OpenCall call,
                                                   admin::v1::UpdateCollectionRequest request) {
  return Shield(&tasks_, Update(std::move(request), call.deadline));
}

Task<CallResult> CollectionCalls::Update(admin::v1::UpdateCollectionRequest request,
                                         Instant deadline) {
  const AnswerOr<Collection> before = co_await meta_->ReadCollection(request.name(), deadline);
  // A collection may be updated while it is being created.
  const bool there = before->id() != 0 && !before->dropping();
  if (!before.ok() && !there) co_return ToCallResult(before, *router_);
  const AnswerOr<Collection> stored = co_await StoreOptions(std::move(request), *before, deadline);
  if (!stored.ok()) co_return ToCallResult(stored, *router_);
  const Collection& after = *stored;
  if (after.ready()) {
    router_->LearnCollection(after);
    const RangeAnswer spread = co_await Spread(before->options(), after, deadline);
    if (!spread.ok()) co_return ToCallResult(spread, *router_);
  }
  admin::v1::UpdateCollectionResponse response;
  *response.mutable_collection() = after;
  co_return OkResult(response);
}

Task<AnswerOr<CollectionCalls::Collection>> CollectionCalls::StoreOptions(
    admin::v1::UpdateCollectionRequest request, Collection present, Instant deadline) {
  const bool merges = !request.basis().empty();
  while (true) {
    AnswerOr<type::v1::CollectionOptions> options = OptionsToStore(request, present);
    if (!options.ok()) co_return options;
    if (ResourceAttributesOf(*options) != ResourceAttributesOf(present.options()))
      options->set_resource_attributes_changed_ms(now().wall_us / 1000);

    storage::v1::MetaCommand command;
    storage::v1::UpdateCollection& update = *command.mutable_update_collection();
    update.set_collection_id(present.id());
    *update.mutable_options() = *options;
    if (merges) *update.mutable_expected() = present.options();
    const auto stored = co_await meta_->Command(command, /*repeatable=*/true, deadline);
    if (!stored.ok()) co_return stored;
    present = stored->collection();
    if (!merges || AreSameOptions(present.options(), *options)) co_return present;
  }
}

Task<RangeAnswer> CollectionCalls::Spread(type::v1::CollectionOptions before, Collection after,
                                          Instant deadline) {
  // An unchanged retention is applied too, because this call may repeat one that was interrupted.
  if (before.history_retention_ms() != 0 || after.options().history_retention_ms() != 0) {
    RangeAnswer applied = co_await retention_->Apply(after, deadline);
    if (applied.outcome() == Outcome::kNotFound) co_return applied;
    if (!applied.ok()) {
      applied.response.outcome = Outcome::kOutcomeUnknown;
      applied.response.message = absl::StrCat(
          "the options are stored, but some ranges get their retention only when they serve "
          "again: ",
          applied.response.message);
      co_return applied;
    }
  }
  if (after.closed_by() == 0 && (before.real_time_order() || after.options().real_time_order()))
    co_await order_->Announce(after, deadline);
  co_return RangeAnswer();
}

Task<CallResult> CollectionCalls::DropCollection(OpenCall call,
                                                 admin::v1::DropCollectionRequest request) {
  return Shield(&tasks_, Drop(std::move(request), call.deadline));
}

Task<CallResult> CollectionCalls::Drop(admin::v1::DropCollectionRequest request, Instant deadline) {
  if (const absl::Status name = CheckName(request.name()); !name.ok())
    co_return RefuseInvalid(name);
  AnswerOr<uint64_t> emptied = co_await dropper_->Drop(request.name(), deadline);
  if (emptied.ok()) {
    admin::v1::DropCollectionResponse response;
    response.set_ranges_emptied(*emptied);
    co_return OkResult(response);
  }
  std::string& message = emptied.response.message;
  const bool locked = emptied.outcome() == Outcome::kLocked;
  if (locked) message = "the drop has begun, but must wait for a transaction that is unfinished";
  if (*emptied > 0 || locked) {
    absl::StrAppend(&message, " (", *emptied, *emptied == 1 ? " range was" : " ranges were",
                    " emptied; repeat the call for the rest, which whoever leads the meta range "
                    "also goes on with in minutes)");
  }
  co_return ToCallResult(emptied, *router_);
}

}  // namespace rasputin::server
