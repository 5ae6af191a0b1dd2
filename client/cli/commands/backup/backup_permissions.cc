// See backup_permissions.h.

#include "client/cli/commands/backup/backup_permissions.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "client/cli/archive/index.h"
#include "client/cli/backup/cluster.h"
#include "client/cli/backup/keyspace_client.h"
#include "client/cli/backup/saved_permissions.h"
#include "client/cli/context/admin_permission.h"

namespace rasputin::client {
namespace {

// Checkpoints must go on while the meta range is down.
constexpr std::chrono::seconds kFollowedPermissionsWait{2};
constexpr std::chrono::seconds kFollowedPermissionsPause{20};
// The file is read again this often, which finds out if it is missing or cannot be read.
constexpr std::chrono::seconds kPermissionsCheckPause{60};
constexpr std::chrono::seconds kKeyspaceWatchPause{10};

std::string CountPermissions(const auth::v1::SavedRights& permissions, uint64_t tokens_left_out,
                             Json* json) {
  const uint64_t tokens = static_cast<uint64_t>(permissions.tokens_size()) - tokens_left_out;
  (*json)["rights"] = {{"users", permissions.users_size()},
                       {"roles", permissions.roles_size()},
                       {"tokens", tokens},
                       {"refused_keys", permissions.refused_size()}};
  return absl::StrCat("rights: ", permissions.users_size(), " users, ", permissions.roles_size(),
                      " roles, ", tokens, " tokens, ", permissions.refused_size(),
                      " refused keys\n");
}

// Returns a keyspace that has authentication enabled if the caller is no admin, or else "".
absl::StatusOr<std::string> FindKeyspaceWithDeniedUsers(const ClientOptions& options,
                                                        const backup::Manifest& manifest) {
  std::optional<backup::KeyspaceClient> keyspace;
  for (const backup::SavedCollection& saved : manifest.collections()) {
    if (saved.collection().type() != type::v1::COLLECTION_TYPE_ETCD || backup::HasEnded(saved))
      continue;
    if (!keyspace.has_value()) {
      const auto me = Auth(options).WhoAmI();
      if (!me.ok()) return me.status();
      if (HasAdminPermission(*me)) break;
      keyspace.emplace(options, "");
    }
    keyspace->Rename(saved.collection().name());
    const auto state = keyspace->Describe();
    if (backup::MayPassWithTime(state.status())) return state.status();
    if (state.ok() && state->authenticates()) return keyspace->name();
  }
  return std::string();
}

}  // namespace

PermissionsBackup::PermissionsBackup(const Context* context) : context_(*context) {}

absl::Status PermissionsBackup::Begin() {
  const CommandLine& line = context_.line;
  const bool demanded = line.Has("with-rights");
  // A cluster that is reached in plaintext gives nobody its permissions.
  if (!demanded &&
      (line.Has("without-rights") || line.Has("collection") || !context_.options.uses_tls())) {
    return absl::OkStatus();
  }
  Auth auth(context_.options);
  const auto me = auth.WhoAmI();
  if (!me.ok()) return me.status();
  if (HasAdminPermission(*me)) {
    Enable();
    return auth.ReadRightsState().status();
  }
  const std::string sentence =
      "users, roles and tokens cannot be saved: that needs the right admin";
  if (demanded) return absl::FailedPreconditionError(sentence);
  context_.Note(sentence + "; --without-rights silences this");
  return absl::OkStatus();
}

void PermissionsBackup::Enable() {
  ClientOptions options = context_.options;
  options.deadline = kFollowedPermissionsWait;
  hasty_.emplace(options);
}

void PermissionsBackup::KeepUpToDate() {
  if (hasty_.has_value()) return;
  if (!context_.line.Has("without-rights")) return Enable();
  if (std::exchange(has_warned_, true)) return;
  context_.Note(
      "the rights in this backup stay as they are, so restoring them would revive tokens that are "
      "revoked from now on; leave out --without-rights, or begin a new backup");
}

absl::Status PermissionsBackup::Save(backup::Archive* archive, uint64_t cluster_id) {
  if (!hasty_.has_value()) return absl::OkStatus();
  Auth auth(context_.options);
  saved_.reset();  // The file may have gone since it was last read.
  absl::Status status = problem_ = backup::SavePermissions(&auth, archive, cluster_id, &saved_);
  if (!status.ok()) context_.Note("the collections are saved, but not the present rights");
  return status;
}

void PermissionsBackup::Follow(backup::Archive* archive, backup::Manifest* manifest) {
  if (std::chrono::steady_clock::now() < paused_until_) return;
  if (const auto now = std::chrono::steady_clock::now(); now >= next_check_) {
    saved_.reset();
    next_check_ = now + kPermissionsCheckPause;
    if (!hasty_.has_value() && manifest->has_rights()) CheckKept(archive, *manifest);
  }
  if (!hasty_.has_value()) return;
  const absl::Status status =
      backup::SavePermissions(&*hasty_, archive, manifest->cluster_id(), &saved_);
  if (status.ok() && saved_.has_value()) {
    manifest->set_has_rights(true);
    manifest->set_rights_history(saved_->history());
    manifest->set_rights_revision(saved_->revision());
  }
  if (!status.ok()) paused_until_ = std::chrono::steady_clock::now() + kFollowedPermissionsPause;
  if (std::exchange(problem_, status).ok() == status.ok()) return;
  context_.Note(status.ok()
                    ? "changes of the rights are saved again"
                    : absl::StrCat("changes of the rights are not saved: ", status.message()));
}

void PermissionsBackup::CheckKept(backup::Archive* archive, const backup::Manifest& manifest) {
  absl::Status read = backup::ReadPermissionsOf(archive, manifest).status();
  if (absl::IsDataLoss(read)) {
    read = absl::DataLossError(absl::StrCat(
        read.message(), ", or delete what is left of it and run without --without-rights"));
  }
  if (std::exchange(problem_, read).ok() && !read.ok()) context_.Note(std::string(read.message()));
}

void PermissionsBackup::WatchKeyspaces(const backup::Manifest& manifest) {
  if (!context_.options.uses_tls() || context_.line.Has("without-rights") ||
      std::chrono::steady_clock::now() < next_watch_)
    return;
  ClientOptions options = context_.options;
  options.deadline = kFollowedPermissionsWait;
  const absl::StatusOr<std::string> name = FindKeyspaceWithDeniedUsers(options, manifest);
  next_watch_ = std::chrono::steady_clock::now() +
                (name.ok() ? kKeyspaceWatchPause : kFollowedPermissionsPause);
  if (!name.ok()) return;
  keyspace_problem_ = absl::OkStatus();
  if (name->empty()) return;
  keyspace_problem_ = absl::PermissionDeniedError(
      absl::StrCat("the users and roles of the keyspace '", *name,
                   "' are not saved; give the user of the backup the right admin, or give them up "
                   "with --without-rights"));
}

absl::Status PermissionsBackup::problem() const {
  return problem_.ok() || backup::MayPassWithTime(problem_) ? keyspace_problem_ : problem_;
}

absl::StatusOr<std::string> DescribeSavedPermissions(backup::Archive* archive,
                                                     const backup::Manifest& manifest, Json* json) {
  const auto permissions = backup::ReadPermissionsOf(archive, manifest);
  if (!permissions.ok()) return permissions.status();
  return permissions->has_value() ? CountPermissions(**permissions, 0, json) : "";
}

absl::Status PermissionsRestore::Check(backup::Archive* archive) {
  if (!context_.line.Has("with-rights") && !context_.line.Has("only-rights")) {
    const auto permissions = backup::ReadSavedPermissions(archive);
    has_unwanted_ = permissions.ok() && permissions->has_value() &&
                    !(*permissions)->users().empty() && !context_.line.Has("collection") &&
                    !context_.line.Has("lost");
    return absl::OkStatus();
  }
  const absl::StatusOr<backup::Manifest> manifest = backup::ReadManifest(archive);
  if (!manifest.ok() && !absl::IsDataLoss(manifest.status())) return manifest.status();
  if (!manifest.ok())
    context_.Note(
        "without a sound manifest, the rights may be old ones; check `rasputin token ls`");
  auto permissions = backup::ReadPermissionsOf(archive, manifest.value_or(backup::Manifest()));
  if (!permissions.ok()) return permissions.status();
  if (!permissions->has_value()) {
    return absl::FailedPreconditionError(
        "the backup has no rights; they are saved only by a user with the right admin");
  }
  permissions_ = *std::move(permissions);
  Auth auth(context_.options);
  return backup::CheckPermissionsFit(&auth, *permissions_);
}

absl::StatusOr<std::string> PermissionsRestore::Run(Json* json) {
  if (has_unwanted_) {
    context_.Note("users, roles and tokens are left out; --only-rights restores them");
  }
  if (!permissions_.has_value()) return "";
  if (context_.line.Has("dry-run")) return CountPermissions(*permissions_, 0, json);
  Auth auth(context_.options);
  const absl::StatusOr<uint64_t> left_out = backup::RestorePermissions(&auth, *permissions_);
  if (!left_out.ok()) return left_out.status();
  if (*left_out > 0) {
    context_.Note(absl::StrCat(
        *left_out, " tokens are left out, because they have expired or this cluster revoked them"));
  }
  return CountPermissions(*permissions_, *left_out, json);
}

}  // namespace rasputin::client
