// See disk_rules.h.

#include "range/replica/disk_rules.h"

#include <algorithm>
#include <chrono>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/text/reason.h"
#include "kv/engine/blob_values.h"
#include "kv/format/command.h"
#include "kv/types/table.h"

namespace rasputin::range {
namespace {

bool HasRoomToDelete(const Request& request, kv::BlobValues* blob) {
  // [C-55] Only an erasure makes that command large. The others free the journal's space.
  if (request.operation == kv::Operation::kJournalUpkeep)
    return request.body.size() <= 64 || !blob->ReserveIsLow();
  return !kv::HasTrait(request.operation, kv::Trait::kTombstones) || blob->HasRoomForTombstones();
}

}  // namespace

bool HasFullDisk(const ReplicaContext& context) {
  const kv::BlobValues* blob = context.ports->engine->blob();
  return context.log->OutOfSpace() || context.ports->engine->OutOfSpace() ||
         (blob != nullptr && blob->Room(/*for_piece=*/false) == kv::DiskRoom::kFull);
}

bool HasFullPeer(const ReplicaContext& context) {
  return std::any_of(context.health.peers.begin(), context.health.peers.end(),
                     [](const auto& peer) { return peer.second.is_disk_full; });
}

bool IsShortOfSpace(const ReplicaContext& context) {
  const kv::BlobValues* blob = context.ports->engine->blob();
  return HasFullDisk(context) ||
         (blob != nullptr && blob->Room(/*for_piece=*/true) != kv::DiskRoom::kAmple);
}

std::optional<StoreId> FindNeededFullStore(const ReplicaContext& context, const ClockReading& now,
                                           const consensus::Configuration& members) {
  const bool is_full = HasFullDisk(context);
  if (!is_full && !HasFullPeer(context)) return std::nullopt;
  std::optional<StoreId> found;
  const auto has_room = [&](consensus::ReplicaId id) {
    const StoreId store = members.Find(id)->store;
    const bool is_own = store == context.store;
    if (!is_own && now.boot >= context.leases->HeldSupportFrom(store).until.boot) return false;
    if (is_own ? !is_full : !context.health.OfPeer(store).is_disk_full) return true;
    found = store;
    return false;
  };
  return consensus::HasQuorum(members, has_room) ? std::nullopt : found;
}

std::optional<Response> RefuseByDisk(const ReplicaContext& context, std::optional<StoreId> needed,
                                     const kv::RangeScope& scope, const Request& request) {
  const auto refuse = [&context](absl::string_view state, absl::string_view rest,
                                 api::Reason reason = api::Reason::kDiskShort) {
    return Refuse(Outcome::kOverloaded,
                  absl::StrCat(api::PhraseOf(api::Reason::kDiskShort), context.store.value(),
                               ", which leads the range, ", state,
                               " are refused until space is freed there or another store leads; ",
                               rest, "; not executed"),
                  reason);
  };
  constexpr api::Reason kFull = api::Reason::kDiskFull;
  if (context.log->ReserveIsLow()) {
    return refuse(api::PhraseOf(kFull),
                  request.operation == kv::Operation::kClose
                      ? "snapshots, subscriptions and reads of expired keys need a write too"
                      : "reads go on",
                  kFull);
  }
  const bool is_full = HasFullDisk(context);
  // Only types with items have pieces.
  if (!is_full && !needed && (scope.item_type == nullptr || !IsShortOfSpace(context))) {
    return std::nullopt;
  }
  const kv::Growth growth = kv::GrowthOf(scope, request.operation, request.body);
  kv::BlobValues* blob = context.ports->engine->blob();
  if (growth == kv::Growth::kPacking && blob != nullptr && blob->ReserveIsAmple())
    return std::nullopt;
  if (growth == kv::Growth::kNone) {
    if (blob == nullptr || HasRoomToDelete(request, blob)) return std::nullopt;
    Response refusal =
        refuse("is full, and its deletions have not freed their space yet: further ones",
               "if that lasts, drop a collection, trim a log or enlarge the disk");
    refusal.retry_after = std::chrono::seconds(1);
    return refusal;
  }
  if (is_full) return refuse(api::PhraseOf(kFull), "deletions and reads go on", kFull);
  if (needed) {
    return Refuse(
        Outcome::kOverloaded,
        absl::StrCat(
            api::PhraseOf(api::Reason::kDiskShort), needed->value(),
            ", which the range needs for a majority, ", api::PhraseOf(kFull),
            " are refused until space is freed there; deletions and reads go on; not executed"),
        kFull);
  }
  if (growth != kv::Growth::kBlobs) return std::nullopt;
  return refuse("has less room than --bulk-free-bytes-min: large writes",
                "small writes, deletions and reads go on");
}

void FitAppendToDisk(const ReplicaContext& context, const ClockReading& now,
                     const consensus::Configuration& members, const kv::RangeScope& scope,
                     consensus::Message* message) {
  auto* append = std::get_if<consensus::AppendRequest>(&message->body);
  if (append == nullptr || append->entries.empty()) return;
  const kv::BlobValues* blob = context.ports->engine->blob();
  if (!context.log->OutOfSpace() && (blob == nullptr || !blob->ReserveIsLow())) return;
  const bool is_needed = FindNeededFullStore(context, now, members).has_value();
  const auto lacks_room = [&](const consensus::Entry& entry) {
    if (entry.type != consensus::EntryType::kCommand) return false;
    // The leader has stopped adding data, and no deletion can commit before its last entries.
    if (is_needed && entry.index > append->commit) return false;
    const absl::StatusOr<kv::Command> command = kv::DecodeCommand(entry.payload);
    return !command.ok() ||
           kv::GrowthOf(scope, command->operation, command->body) != kv::Growth::kNone;
  };
  auto& entries = append->entries;
  entries.erase(std::find_if(entries.begin(), entries.end(), lacks_room), entries.end());
}

}  // namespace rasputin::range
