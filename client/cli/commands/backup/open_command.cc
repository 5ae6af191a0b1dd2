// The command `collection open`.
//
// It is the way out of a restore that cannot be finished, and for lost ranges without a backup
// . Each step can be repeated, and the collection stays closed until the last one.

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "api/restores/closed_name.h"
#include "api/restores/restore_note.h"
#include "api/restores/revision_rule.h"
#include "client/cli/archive/manifest.h"
#include "client/cli/backup/abandoned_fill.h"
#include "client/cli/backup/broken_items.h"
#include "client/cli/backup/cluster.h"
#include "client/cli/backup/keyspace_client.h"
#include "client/cli/backup/restore.h"
#include "client/cli/commands/backup/loss_report.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/question.h"

namespace rasputin::client {
namespace {

// A closed collection that has never become ready is empty, and its options may be the reason.
absl::StatusOr<type::v1::Collection> MakeReady(backup::Cluster* cluster,
                                               const type::v1::Collection& old) {
  if (old.ready() || old.closed_by() == 0) return old;
  backup::service::CreateClosedCollectionRequest request;
  request.set_name(old.name());
  request.set_type(old.type());
  request.set_replaces(old.id());
  *request.mutable_options() = old.options();
  request.mutable_options()->clear_placement();
  return cluster->backups.CreateClosed(request);
}

absl::Status RemoveRestoreNote(backup::Cluster* cluster, const type::v1::Collection& collection) {
  if (api::RestoreNote::Parse(collection.options().restore_note()).is_restoring()) {
    admin::v1::UpdateCollectionRequest update;
    update.set_name(api::ServedName(collection));
    *update.mutable_options() = backup::OptionsAfterFill(collection.options());
    update.set_allow_deletion(true);  // The levels get back the times that they had before.
    return cluster->admin.UpdateCollection(update).status();
  }
  const bool is_restoring = collection.closed_by() != 0 || collection.sealed();
  if (collection.type() != type::v1::COLLECTION_TYPE_KV || (is_restoring && !collection.has_loss()))
    return absl::OkStatus();
  kv::v1::DeleteRequest removal;
  removal.set_collection(api::ServedName(collection));
  removal.set_key(backup::kUnfinishedKey);
  return cluster->client.Delete(removal).status();
}

absl::Status OpenAsItIs(const ClientOptions& options, backup::Cluster* cluster,
                        const type::v1::Collection& collection) {
  if (absl::Status status = RemoveRestoreNote(cluster, collection); !status.ok()) return status;
  if (collection.closed_by() != 0 || collection.sealed()) {
    if (absl::Status status = cluster->backups.Open({collection}); !status.ok()) return status;
  }
  // An unfinished keyspace stays closed by its load.
  if (collection.type() != type::v1::COLLECTION_TYPE_ETCD) return absl::OkStatus();
  const backup::KeyspaceClient keyspace(options, collection.name());
  const auto state = keyspace.Describe();
  if (!state.ok() || !state->loading()) return state.status();
  keyspace::v1::LoadRequest end;
  end.set_end_revision(api::RevisionAfter(state->revision(), Context::NowMs(), Context::NowMs()));
  return keyspace.Load(end);
}

// A cluster below version 16 cannot accept a loss, but can open a collection that has none.
absl::StatusOr<backup::LostKeyList> FindLostKeys(backup::Cluster* cluster,
                                                 const type::v1::Collection& collection) {
  if (!collection.ready() || collection.dropping()) return backup::LostKeyList();
  const auto answer = cluster->backups.AcceptLoss(collection, /*dry_run=*/true);
  if (answer.ok()) return answer->lost();
  const absl::Status& error = answer.status();
  if (collection.has_loss() || !(absl::IsFailedPrecondition(error) || absl::IsUnimplemented(error)))
    return error;
  const auto routes = cluster->admin.ListRanges(api::ServedName(collection));
  const auto is_lost = [](const auto& route) { return route.range().lost_at() != 0; };
  if (routes.ok() && std::ranges::any_of(*routes, is_lost)) return error;
  return backup::LostKeyList();
}

bool MayHaveSaved(const backup::service::Backup& one, const std::string& collection) {
  const auto fits = [&collection](absl::string_view pattern) {
    return absl::ConsumeSuffix(&pattern, "*") ? absl::StartsWith(collection, pattern)
                                              : collection == pattern;
  };
  const auto& covered = one.covers().empty() ? one.collections() : one.covers();
  return one.last_mark() != 0 && (covered.empty() || std::ranges::any_of(covered, fits));
}

void WarnOfBackups(const Context& context, backup::Cluster* cluster, const std::string& name) {
  const auto listed = cluster->backups.List();
  if (!listed.ok())
    return context.Note(absl::StrCat("the backups are not known: ", listed.status().message()));
  for (const backup::service::Backup& one : *listed) {
    if (!MayHaveSaved(one, name)) continue;
    context.Note(absl::StrCat("warning: the backup ", Show(one.name(), /*hex=*/false), " of ",
                              backup::DateOf(one.last_mark()), " covers ", name,
                              ", so `rasputin restore --lost` may bring the lost data back"));
  }
}

Loss LossOfOpening(const Context& context, backup::Cluster* cluster,
                   const type::v1::Collection& collection, const backup::LostKeyList& lost) {
  if (lost.empty()) {
    return {absl::StrCat("open ", collection.name(),
                         " without the data, options and passwords that a restore may still "
                         "bring")};
  }
  Loss loss{absl::StrCat("give up the data of ", Counted(lost.size(), "lost range"), " of ",
                         collection.name(), " for good")};
  const auto items = backup::FindBrokenItems(cluster, collection, lost);
  if (!items.ok()) loss.uncounted = absl::UnavailableError(items.status().message());
  const std::vector<std::string> broken =
      BrokenItemsSentences(items.value_or(backup::BrokenItems()));
  for (const std::string& sentence : broken) context.Note(sentence);
  if (!items.ok() || !broken.empty())
    absl::StrAppend(&loss.what, ", with what is left of broken objects and partitions");
  absl::StrAppend(&loss.what, ", after which `restore --lost` is no longer possible");
  return loss;
}

// Items are named before they go, because a repetition would not find them again.
absl::Status GiveUpLostKeys(const Context& context, backup::Cluster* cluster,
                            type::v1::Collection* collection, Json* json) {
  const auto accepted = cluster->backups.AcceptLoss(*collection, /*dry_run=*/false);
  if (!accepted.ok()) return accepted.status();
  const auto closed = cluster->admin.GetCollection(collection->name());
  if (!closed.ok()) return closed.status();
  if (closed->collection().id() != collection->id()) {
    return absl::FailedPreconditionError(
        "the name belongs to another collection now: see `rasputin collection ls`");
  }
  *collection = closed->collection();
  if (!collection->has_loss()) return absl::OkStatus();  // Another command has opened it.
  const auto items = backup::FindBrokenItems(cluster, *collection, accepted->lost());
  if (!items.ok()) return items.status();
  if (context.line.Has("yes")) {
    for (const std::string& sentence : BrokenItemsSentences(*items)) context.Note(sentence);
  }
  AddLossFields(accepted->lost(), *items, json);
  return backup::RemoveBrokenItems(cluster, *collection, *items);
}

// An interrupted `restore --lost` has left its copy, which nothing will finish any more.
void NoteAbandonedCopy(const Context& context, backup::Cluster* cluster, uint64_t damaged_id) {
  const auto listed = cluster->admin.ListCollections();
  if (!listed.ok()) return;
  for (const type::v1::Collection& one : listed->collections()) {
    if (one.closed_by() == 0 || one.has_loss() || one.dropping() ||
        !absl::EndsWith(one.name(), absl::StrCat(".lost-", damaged_id)))
      continue;
    context.Note(absl::StrCat("`restore --lost` has left an unfinished copy; remove it with ",
                              "`rasputin collection drop ", one.name(), "`"));
  }
}

}  // namespace

int CollectionOpen(const Context& context) {
  const std::string name = context.line.Operand(0);
  backup::Cluster cluster(context.options);
  const auto found = cluster.admin.GetCollection(name);
  if (!found.ok()) return context.Fail(found.status(), /*mutation=*/false);
  const type::v1::Collection& old = found->collection();
  const absl::StatusOr<backup::LostKeyList> lost = FindLostKeys(&cluster, old);
  if (!lost.ok()) return context.Fail(lost.status(), /*mutation=*/false);
  for (const std::string& sentence : LostKeysSentences(old.type(), *lost))
    context.Note(absl::StrCat("in ", name, ", ", sentence));
  if (!lost->empty() && !old.loss().accepted() && !api::IsSetAside(old))
    WarnOfBackups(context, &cluster, old.name());
  const auto measure = [&] { return LossOfOpening(context, &cluster, old, *lost); };
  if (const std::optional<int> refused = Confirm(context, measure)) return *refused;

  Json json = {{"name", name}};
  const bool is_damaged = old.has_loss() || !lost->empty();
  absl::StatusOr<type::v1::Collection> collection = MakeReady(&cluster, old);
  absl::Status status = collection.status();
  if (status.ok() && is_damaged) status = GiveUpLostKeys(context, &cluster, &*collection, &json);
  if (status.ok()) status = OpenAsItIs(context.options, &cluster, *collection);
  if (!status.ok()) {
    const int code = context.Fail(status, /*mutation=*/true);
    if (code != kRefused) context.Note("the command is safe to repeat");
    return code;
  }
  if (is_damaged) NoteAbandonedCopy(context, &cluster, old.id());
  context.Write(json, absl::StrCat("collection ", name, " is open\n"));
  return kDone;
}

}  // namespace rasputin::client
