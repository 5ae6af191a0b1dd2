// The commands of the group `collection`, except `swap` and `open`.
//
// collection_flags.h reads the options, and collection_losses.h says what a change would delete.

#include <algorithm>
#include <cstdint>
#include <deque>
#include <future>
#include <limits>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/restores/closed_name.h"
#include "api/restores/restore_note.h"
#include "client/admin.h"
#include "client/auth.h"
#include "client/cli/archive/manifest.h"
#include "client/cli/backup/keyspace_client.h"
#include "client/cli/commands/collections/collection_flags.h"
#include "client/cli/commands/collections/collection_losses.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/load_text.h"
#include "client/cli/context/placement_labels.h"
#include "client/cli/context/question.h"
#include "client/cli/context/time_flags.h"
#include "client/cli/output/output.h"
#include "client/status.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/type/v1/rights.pb.h"

namespace rasputin::client {
namespace {

using type::v1::Collection;
using type::v1::CollectionOptions;
using type::v1::SplitThresholds;

// A threshold, the flag that sets it, and its name in JSON.
struct Threshold {
  const char* flag;
  const char* json;
  uint64_t (SplitThresholds::*get)() const;
  void (SplitThresholds::*set)(uint64_t);
};

constexpr Threshold kThresholds[] = {
    {"split-size-bytes", "size_bytes", &SplitThresholds::size_bytes,
     &SplitThresholds::set_size_bytes},
    {"split-requests-per-second", "requests_per_second", &SplitThresholds::requests_per_second,
     &SplitThresholds::set_requests_per_second},
    {"split-cpu-millicores", "cpu_millicores", &SplitThresholds::cpu_millicores,
     &SplitThresholds::set_cpu_millicores},
    {"split-read-bytes-per-second", "read_bytes_per_second",
     &SplitThresholds::read_bytes_per_second, &SplitThresholds::set_read_bytes_per_second},
    {"split-written-bytes-per-second", "written_bytes_per_second",
     &SplitThresholds::written_bytes_per_second, &SplitThresholds::set_written_bytes_per_second},
};

std::string StateOf(const Collection& collection) {
  if (collection.dropping()) return "being dropped";
  if (api::IsSetAside(collection)) return "damaged, set aside";
  if (collection.loss().accepted()) return "damaged, being opened";
  if (collection.has_loss()) return "damaged";
  if (collection.closed_by() != 0) return "closed for restoring";
  if (collection.sealed()) return "sealed for restoring";
  if (collection.over_quota()) return "over its quota";
  return collection.ready() ? "ready" : "being created";
}

std::string OrDefault(uint64_t value) { return value == 0 ? "default" : absl::StrCat(value); }

Columns OptionColumns(const CollectionOptions& options) {
  Columns split;
  for (const Threshold& one : kThresholds) {
    const uint64_t value = (options.split().*one.get)();
    split.Add(one.flag, one.json, value, OrDefault(value));
  }
  const auto& required = options.placement().required_labels();
  const auto& preferred = options.placement().leader_labels();
  const uint32_t replicas = options.replication_factor();
  Columns columns;
  columns.Add("replicas", "replication_factor", replicas, OrDefault(replicas))
      .Nest("split", split)
      .Add("require", "required_labels", SortedLabels(required), OrDash(LabelsAsFlag(required)));
  if (!preferred.empty())
    columns.Add("prefer-leaders", "leader_labels", SortedLabels(preferred),
                LabelsAsFlag(preferred));
  if (const uint64_t ms = options.history_retention_ms(); ms != 0)
    columns.Add("history", "history_retention_ms", ms, MillisecondsText(ms));
  if (options.real_time_order()) columns.Add("real-time-order", "real_time_order", true, "on");
  AddTypeOptions(options, &columns);
  const std::string& note = options.restore_note();
  if (!note.empty()) columns.Add("restore", "restore_note", note, absl::CEscape(note));
  return columns;
}

Columns LossColumns(const Collection& collection) {
  if (!collection.has_loss()) return Columns();
  const type::v1::Loss& loss = collection.loss();
  return Columns()
      .Add("lost-at", "time", backup::DateOf(loss.version()))
      .Add(api::IsSetAside(collection) ? "former-name" : "", "name", loss.name())
      .Field("accepted", loss.accepted())
      .Field("set_aside", api::IsSetAside(collection))
      .Add("readable-as", "readable_as", api::NameWithId(collection));
}

// A description begins with the name, and a list has it behind the id.
Columns CollectionColumns(const Collection& collection, bool is_listed = false) {
  Columns columns;
  columns.Cell("collection", collection.name())
      .Add("ID", "id", collection.id())
      .Add(is_listed ? "NAME" : "", "name", collection.name())
      .Add("TYPE", "type", CollectionTypeName(collection.type()))
      .Add("STATE", "ready", collection.ready(), StateOf(collection))
      .Field("dropping", collection.dropping());
  if (collection.options().quota_bytes() != 0) columns.Field("over_quota", collection.over_quota());
  if (collection.closed_by() != 0) columns.Field("closed", true);
  columns.Nest("loss", LossColumns(collection));
  columns.Nest("options", OptionColumns(collection.options()));
  return is_listed ? columns.Keep({"ID", "NAME", "TYPE", "STATE"}) : columns;
}

absl::Status ReadHistoryOptions(const CommandLine& line, CollectionOptions* options) {
  if (line.Has("real-time-order") && line.Has("no-real-time-order")) {
    return absl::InvalidArgumentError("give either --real-time-order or --no-real-time-order");
  }
  if (line.Has("real-time-order")) options->set_real_time_order(true);
  if (line.Has("no-real-time-order")) options->set_real_time_order(false);
  if (!line.Has("history")) return absl::OkStatus();
  const absl::StatusOr<uint64_t> ms = MillisecondsFlag(line, "history", /*may_be_zero=*/true);
  if (ms.ok()) options->set_history_retention_ms(*ms);
  return ms.status();
}

// Changes what the flags say, and nothing else. Limits are the server's.
absl::Status ReadOptions(const CommandLine& line, CollectionOptions* options) {
  if (absl::Status history = ReadHistoryOptions(line, options); !history.ok()) return history;
  if (absl::Status typed = ReadTypeOptions(line, options); !typed.ok()) return typed;
  if (line.Has("replicas")) {
    const absl::StatusOr<uint64_t> replicas =
        line.Number("replicas", 0, std::numeric_limits<uint32_t>::max());
    if (!replicas.ok()) return replicas.status();
    options->set_replication_factor(static_cast<uint32_t>(*replicas));
  }
  for (const Threshold& one : kThresholds) {
    if (!line.Has(one.flag)) continue;
    const absl::StatusOr<uint64_t> value =
        line.Number(one.flag, 0, std::numeric_limits<uint64_t>::max());
    if (!value.ok()) return value.status();
    (options->mutable_split()->*one.set)(*value);
  }
  return ReadPlacementFlags(line, options);
}

// Nodes may have different ranges of ports. A user without the right `inspect` learns none.
void AddKeyspacePorts(const Context& context, const Collection& collection, Columns* columns) {
  const auto listed = Admin(context.options).ListStores();
  if (!listed.ok())
    return context.Note(absl::StrCat("the port is not known: ", listed.status().message()));
  std::set<uint32_t> ports;
  for (const type::v1::StoreDescriptor& store : listed->stores()) {
    const uint32_t port = store.etcd_port() + collection.options().keyspace().slot_number() - 1;
    if (store.etcd_port() != 0) ports.insert(port);
  }
  columns->Add(
      "port", "ports", ports,
      ports.empty() ? "none: start the nodes with --etcd-ports" : absl::StrJoin(ports, ","));
}

// The options are shown even if the keyspace's range does not answer.
void AddKeyspaceState(const Context& context, const Collection& collection, Columns* columns) {
  const auto state =
      backup::KeyspaceClient(context.options, api::ServedName(collection)).Describe();
  if (!state.ok())
    return context.Note(absl::StrCat("the state is not known: ", state.status().message()));
  columns->Add("revision", "revision", state->revision())
      .Add("compacted", "compacted_revision", state->compacted_revision())
      .Add("keys", "keys", state->keys())
      .Add("live-bytes", "live_bytes", state->live_bytes())
      .Add("old-bytes", "old_bytes", state->old_bytes())
      .Add("leases", "leases", state->leases())
      .Add("watches-at-this-node", "watches", state->watches())
      .Add("slowest-watch-behind", "watch_lag", state->watch_lag())
      .Add("own-authentication", "authenticates", state->authenticates(),
           state->authenticates() ? "enabled" : "disabled")
      .Add(state->loading() ? "loading" : "", "loading", state->loading(),
           "a restore or an import has not ended");
}

// Grants name collections, so they will hold for a new one of the same name.
void NoteRolesThatName(const Context& context, const std::string& collection, Json* json) {
  if (!context.options.uses_tls()) return;  // Anonymous callers may not see roles.
  const auto roles = Auth(context.options).ListRoles();
  if (!roles.ok()) return;
  std::vector<std::string> names;
  const auto names_it = [&](const auto& grant) { return grant.collection() == collection; };
  for (const type::v1::Role& role : *roles) {
    if (std::any_of(role.grants().begin(), role.grants().end(), names_it))
      names.push_back(role.name());
  }
  (*json)["named_by_roles"] = names;
  if (names.empty()) return;
  context.Note(absl::StrCat("these roles still name ", collection,
                            ", and would apply to a new collection of that name: ",
                            absl::StrJoin(names, ", "), "; see `rasputin role update --help`"));
}

std::string ReadersText(const admin::v1::HistoryHold& hold) {
  if (hold.released()) return "released";
  if (hold.store_id() == 0) return "unknown";
  std::vector<std::string> readers;
  if (hold.subscriptions() > 0) readers.push_back(Counted(hold.subscriptions(), "subscription"));
  if (hold.scans() > 0) readers.push_back(Counted(hold.scans(), "scan"));
  if (hold.backup()) readers.emplace_back("backup");
  return readers.empty() ? "snapshot" : absl::StrJoin(readers, ", ");
}

Columns HoldColumns(const std::string& collection, const admin::v1::HistoryHold& hold) {
  return Columns()
      .Add("COLLECTION", "collection", collection)
      .Add("STORE", "store_id", hold.store_id(), OrDash(hold.store_id()))
      .Cell("READERS", ReadersText(hold))
      .Field("from_version", absl::StrCat(hold.from_version()))
      .Add("AGE", "age_ms", hold.age_ms(), TimeText(hold.age_ms() / 1000))
      .Add("ENDS IN", "remaining_ms", hold.remaining_ms(), TimeText(hold.remaining_ms() / 1000))
      .Field("released", hold.released())
      .Field("subscriptions", hold.subscriptions())
      .Field("scans", hold.scans())
      .Field("backup", hold.backup());
}

}  // namespace

int CollectionCreate(const Context& context) {
  admin::v1::CreateCollectionRequest request;
  request.set_name(context.line.Operand(0));
  const auto type = CollectionTypeFlag(context.line);
  if (!type.ok()) return context.FailUsage(type.status());
  request.set_type(*type);
  const absl::Status flags = ReadOptions(context.line, request.mutable_options());
  if (!flags.ok()) return context.FailUsage(flags);
  const absl::Status fits = CheckFlagsFitType(context.line, *type);
  if (!fits.ok()) return context.Fail(fits, false);
  const auto response = Admin(context.options).CreateCollection(request);
  if (!response.ok()) return context.Fail(response.status(), true);
  const Collection& collection = response->collection();
  CollectionOptions asked = collection.options();
  ReadTypeOptions(context.line, &asked).IgnoreError();  // The flags were checked above.
  if (*type == type::v1::COLLECTION_TYPE_ETCD && asked.quota_bytes() == 0 &&
      collection.options().quota_bytes() != 0) {
    asked.set_quota_bytes(collection.options().quota_bytes());
    context.Note("a new keyspace always has a quota; `collection update --quota-bytes 0` lifts it");
  }
  if (context.line.Has("replicas"))
    asked.set_replication_factor(request.options().replication_factor());
  ReadPlacementFlags(context.line, &asked).IgnoreError();
  if (OptionColumns(asked).json() != OptionColumns(collection.options()).json() ||
      collection.options().history_retention_ms() < request.options().history_retention_ms() ||
      (request.options().real_time_order() && !collection.options().real_time_order())) {
    context.Note(
        "the collection already exists, and keeps its own options; see `rasputin collection update "
        "--help`");
  }
  NoteIfNoStoreIsPreferred(context, collection);
  context.Write(CollectionColumns(collection).json(),
                absl::StrCat("collection ", collection.name(), " has id ", collection.id(), "\n"));
  return kDone;
}

int CollectionLs(const Context& context) {
  const auto response = Admin(context.options).ListCollections();
  if (!response.ok()) return context.Fail(response.status(), false);
  context.Print(ListOf(response->collections(), [](const Collection& one) {
    return CollectionColumns(one, /*is_listed=*/true);
  }));
  return kDone;
}

int CollectionDescribe(const Context& context) {
  const auto response = Admin(context.options).GetCollection(context.line.Operand(0));
  if (!response.ok()) return context.Fail(response.status(), false);
  const Collection& collection = response->collection();
  Columns keyspace;
  if (collection.type() == type::v1::COLLECTION_TYPE_ETCD && collection.ready() &&
      !collection.dropping()) {
    AddKeyspacePorts(context, collection, &keyspace);
    AddKeyspaceState(context, collection, &keyspace);
  }
  return context.Print(CollectionColumns(collection).Nest("keyspace", keyspace).Description());
}

int CollectionUpdate(const Context& context) {
  Admin admin(context.options);
  const auto now = admin.GetCollection(context.line.Operand(0));
  if (!now.ok()) return context.Fail(now.status(), false);
  admin::v1::UpdateCollectionRequest request;
  request.set_name(now->collection().name());
  request.set_basis(now->basis());
  *request.mutable_options() = now->collection().options();
  const absl::Status flags = ReadOptions(context.line, request.mutable_options());
  if (!flags.ok()) return context.FailUsage(flags);
  const absl::Status fits = CheckFlagsFitType(context.line, now->collection().type());
  if (!fits.ok()) return context.Fail(fits, false);
  const api::RestoreNote note = api::RestoreNote::Parse(request.options().restore_note());
  if (context.line.Has("levels") && note.is_restoring() && note.fill.has_value()) {
    return context.Fail(
        absl::FailedPreconditionError("an unfinished `restore --lost` has paused the levels; give "
                                      "it up with `rasputin collection open` first"),
        false);
  }
  // A restore has cleared these for its duration, and cannot see that they are now meant to be.
  const type::v1::CollectionOptions& wanted = request.options();
  if (note.is_restoring() &&
      ((context.line.Has("retention") && wanted.retention_ms() == 0) ||
       (context.line.Has("retention-bytes") && wanted.retention_bytes() == 0) ||
       (context.line.Has("levels") && !wanted.levels().empty() &&
        wanted.levels(0).keep_ms() == 0))) {
    return context.Fail(
        absl::FailedPreconditionError("the running restore will put the saved limit back at its "
                                      "end: repeat the restore with --without-retention instead"),
        false);
  }
  if (UpdateDeletes(now->collection().options(), wanted)) {
    const auto measure = [&] { return LossOfUpdate(context, now->collection(), wanted); };
    if (const std::optional<int> refused = Confirm(context, measure)) return *refused;
    if (context.line.Has("yes")) context.Note("this will " + measure().what);
    request.set_allow_deletion(true);
  }
  const auto response = admin.UpdateCollection(request);
  if (!response.ok()) return context.Fail(response.status(), true);
  NoteIfNoStoreIsPreferred(context, response->collection());
  return context.Print(CollectionColumns(response->collection()).Description());
}

int CollectionDrop(const Context& context) {
  const std::string name = context.line.Operand(0);
  if (const std::optional<int> refused =
          Confirm(context, [&] { return LossOfDrop(context, name); }))
    return *refused;
  const auto response = Admin(context.options).DropCollection(name);
  if (ReasonOf(response.status()) == v1::ERROR_REASON_NOT_LEADER) {
    return context.Fail(
        OutcomeUnknownError(absl::StrCat(response.status().message(),
                                         "; the drop may have begun, and then ends by itself")),
        true);
  }
  if (!response.ok()) return context.Fail(response.status(), true);
  Json json;
  json["ranges_emptied"] = response->ranges_emptied();
  NoteRolesThatName(context, name, &json);
  context.Write(json, absl::StrCat("collection ", name, " is dropped, ",
                                   Counted(response->ranges_emptied(), "range"), " emptied\n"));
  return kDone;
}

int CollectionHolds(const Context& context) {
  Admin admin(context.options);
  std::vector<std::string> names = context.line.operands();
  if (names.empty()) {
    const auto all = admin.ListCollections();
    if (!all.ok()) return context.Fail(all.status(), false);
    for (const Collection& one : all->collections()) names.push_back(one.name());
  }
  std::vector<Columns> rows;
  // Each call waits for a sync, which those that run together share.
  constexpr size_t kCallsMax = 32;
  std::deque<std::future<absl::StatusOr<admin::v1::ListHoldsResponse>>> calls;
  auto next = names.begin();
  for (const std::string& name : names) {
    for (; next != names.end() && calls.size() < kCallsMax; ++next)
      calls.push_back(std::async(std::launch::async, &Admin::ListHolds, &admin, *next));
    const auto listed = calls.front().get();
    calls.pop_front();
    if (absl::IsNotFound(listed.status()) && context.line.operands().empty()) continue;
    if (!listed.ok()) return context.Fail(listed.status(), false);
    for (const auto& hold : listed->holds()) rows.push_back(HoldColumns(name, hold));
  }
  if (rows.empty()) return context.Print({Json::array(), "no reader holds old values\n"});
  return context.Print(TableOf(std::move(rows)));
}

int CollectionEndHolds(const Context& context) {
  const std::string name = context.line.Operand(0);
  const std::optional<int> refused = Confirm(context, [&] {
    const auto listed = Admin(context.options).ListHolds(name);
    const absl::StatusOr<uint64_t> count =
        listed.ok() ? absl::StatusOr<uint64_t>(listed->holds_size()) : listed.status();
    return Loss{absl::StrCat("end ", CountedIfKnown(count, "hold"), " of collection ", name,
                             ", which may break off its snapshots, subscriptions and backups"),
                count.status()};
  });
  if (refused.has_value()) return *refused;
  const auto ended = Admin(context.options).EndHolds(name);
  if (!ended.ok()) return context.Fail(ended.status(), true);
  const auto count = static_cast<uint64_t>(ended->holds_size());
  context.Write({{"holds_ended", count}}, absl::StrCat(Counted(count, "hold"), " ended\n"));
  const auto is_of_backup = [](const auto& hold) { return hold.backup(); };
  if (std::any_of(ended->holds().begin(), ended->holds().end(), is_of_backup))
    context.Note("the last minute of history stays, because a backup is running");
  return kDone;
}

}  // namespace rasputin::client
