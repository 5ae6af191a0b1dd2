// The command `collection open`; see backup_commands.h.
//
// It is the way out of a restore that cannot be finished, and for a lost keyspace without a backup.

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/restores/closed_name.h"
#include "api/restores/revision_rule.h"
#include "client/backup/abandoned_fill.h"
#include "client/backup/cluster.h"
#include "client/backup/keyspace_client.h"
#include "client/backup/restore.h"
#include "client/cli/backup/backup_commands.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/question.h"

namespace rasputin::client {
namespace {

// A closed collection that has never become ready is empty, and its options may be the reason.
absl::StatusOr<type::v1::Collection> FindReady(backup::Cluster* cluster, const std::string& name) {
  const auto found = cluster->admin.GetCollection(name);
  if (!found.ok()) return found.status();
  const type::v1::Collection& old = found->collection();
  if (old.ready() || old.closed_by() == 0) return old;
  backup::service::CreateClosedCollectionRequest request;
  request.set_name(name);
  request.set_type(old.type());
  request.set_replaces(old.id());
  *request.mutable_options() = old.options();
  request.mutable_options()->clear_placement();
  return cluster->backups.CreateClosed(request);
}

absl::Status RemoveRestoreMark(backup::Cluster* cluster, const type::v1::Collection& collection) {
  if (absl::StartsWith(collection.options().restore_note(), "restoring ")) {
    admin::v1::UpdateCollectionRequest update;
    update.set_name(api::ServedName(collection));
    *update.mutable_options() = backup::OptionsAfterFill(collection.options());
    update.set_allow_deletion(true);  // The levels get back the times that they had before.
    return cluster->admin.UpdateCollection(update).status();
  }
  if (collection.type() != type::v1::COLLECTION_TYPE_KV || collection.closed_by() != 0 ||
      collection.sealed())
    return absl::OkStatus();
  kv::v1::DeleteRequest removal;
  removal.set_collection(collection.name());
  removal.set_key(backup::kUnfinishedKey);
  return cluster->client.Delete(removal).status();
}

absl::Status OpenAsItIs(const ClientOptions& options, const std::string& name) {
  backup::Cluster cluster(options);
  const absl::StatusOr<type::v1::Collection> found = FindReady(&cluster, name);
  if (!found.ok()) return found.status();
  const type::v1::Collection& collection = *found;
  if (absl::Status status = RemoveRestoreMark(&cluster, collection); !status.ok()) return status;
  if (collection.closed_by() != 0 || collection.sealed()) {
    if (absl::Status status = cluster.backups.Open({collection}); !status.ok()) return status;
  }
  // An unfinished keyspace stays closed by its load.
  if (collection.type() != type::v1::COLLECTION_TYPE_ETCD) return absl::OkStatus();
  const backup::KeyspaceClient keyspace(options, name);
  const auto state = keyspace.Describe();
  if (!state.ok() || !state->loading()) return state.status();
  keyspace::v1::LoadRequest end;
  end.set_end_revision(api::RevisionAfter(state->revision(), Context::NowMs(), Context::NowMs()));
  return keyspace.Load(end);
}

}  // namespace

int CollectionOpen(const Context& context) {
  const std::string name = context.line.Operand(0);
  const std::optional<int> refused = Confirm(context, [&] {
    return Loss{absl::StrCat("open ", name,
                             " without the data, options and passwords that a restore may still "
                             "bring, after which no `restore --lost` can fill a time series")};
  });
  if (refused.has_value()) return *refused;
  if (absl::Status status = OpenAsItIs(context.options, name); !status.ok())
    return context.Fail(status, /*mutation=*/true);
  context.Write({{"name", name}}, absl::StrCat("collection ", name, " is open\n"));
  return kDone;
}

}  // namespace rasputin::client
