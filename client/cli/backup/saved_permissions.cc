// See saved_permissions.h.

#include "client/cli/backup/saved_permissions.h"

#include <map>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/restores/unfinished_permissions.h"
#include "client/cli/archive/index.h"
#include "client/cli/archive/record.h"

namespace rasputin::client::backup {
namespace {

using auth::v1::SavedRights;
using auth::v1::SavedToken;

constexpr char kEncryptedPermissionsHeader[] = "rasputin-rights 2\n";

std::string PermissionsHeader(absl::string_view body) {
  return absl::StrCat("rasputin-rights 1 ", body.size(), " ", Checksum(0, body), "\n");
}

std::string EncodePermissions(const Codec& codec, const SavedRights& permissions) {
  const std::string body = permissions.SerializeAsString();
  if (!codec.encrypts()) return PermissionsHeader(body) + body;
  return kEncryptedPermissionsHeader + codec.Encode(kEncryptedPermissionsHeader, body);
}

// `saved` is empty if there is no file yet.
absl::Status CheckSamePermissions(const auth::v1::RightsState& saved, uint64_t cluster_id,
                                  const auth::v1::RightsState& now) {
  if (cluster_id == 0) cluster_id = saved.cluster_id();
  const bool same_cluster = cluster_id == 0 || cluster_id == now.cluster_id();
  if (same_cluster && (saved.history() == 0 || saved.history() == now.history())) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      absl::StrCat(same_cluster ? "the cluster was recovered and may have lost rights"
                                : "another cluster answers",
                   ", so the saved rights stay as they are; begin a new backup"));
}

// The cluster sets revisions itself.
template <typename Entry>
std::string WithoutRevision(Entry entry) {
  entry.clear_revision();
  return entry.SerializeAsString();
}

// Returns the saved roles or users that the cluster lacks.
template <typename Entry>
absl::StatusOr<std::vector<Entry>> MissingEntries(
    const char* what, const google::protobuf::RepeatedPtrField<Entry>& saved,
    const absl::StatusOr<std::vector<Entry>>& present) {
  if (!present.ok()) return present.status();
  std::map<std::string, std::string> contents;
  for (const Entry& entry : *present) contents[entry.name()] = WithoutRevision(entry);
  std::vector<Entry> missing;
  for (const Entry& entry : saved) {
    const auto found = contents.find(entry.name());
    if (found == contents.end()) {
      missing.push_back(entry);
    } else if (found->second != WithoutRevision(entry)) {
      return absl::FailedPreconditionError(absl::StrCat(
          "the ", what, " ", entry.name(), " differs from the saved one, and a restore overwrites ",
          "nothing; delete it, or leave the rights out"));
    }
  }
  return missing;
}

absl::Status RestoreRolesAndUsers(Auth* auth, const SavedRights& permissions) {
  const auto roles = MissingEntries("role", permissions.roles(), auth->ListRoles());
  if (!roles.ok()) return roles.status();
  const auto users = MissingEntries("user", permissions.users(), auth->ListUsers());
  if (!users.ok()) return users.status();
  for (const type::v1::Role& role : *roles) {
    auth::v1::PutRoleRequest request;
    *request.mutable_role() = role;
    request.set_expected_revision(0);
    if (const auto put = auth->PutRole(request); !put.ok()) return put.status();
  }
  for (const type::v1::User& user : *users) {
    auth::v1::PutUserRequest request;
    *request.mutable_user() = user;
    request.set_expected_revision(0);
    if (const auto put = auth->PutUser(request); !put.ok()) return put.status();
  }
  return absl::OkStatus();
}

absl::StatusOr<std::set<std::string>> ListTokenIds(Auth* auth) {
  const auto tokens = auth->ListTokens();
  if (!tokens.ok()) return tokens.status();
  std::set<std::string> ids;
  for (const type::v1::Token& token : *tokens) ids.insert(token.id());
  return ids;
}

// A token follows the one that it was made with, and stays out if that does.
absl::StatusOr<uint64_t> RestoreTokens(Auth* auth, const SavedRights& permissions) {
  const auto present = ListTokenIds(auth);
  if (!present.ok()) return present.status();
  const auto keys = auth->ListRefusedCertificates();
  if (!keys.ok()) return keys.status();
  std::set<std::string> held_back;  // The tokens that were made with these must wait.
  for (const type::v1::RefusedCertificate& key : *keys) held_back.insert(key.key_id());
  for (const SavedToken& saved : permissions.tokens()) held_back.insert(saved.token().id());
  std::vector<const SavedToken*> due;
  std::multimap<std::string, const SavedToken*> waiting;
  for (const SavedToken& saved : permissions.tokens()) {
    if (held_back.count(saved.parent_id()) == 0) due.push_back(&saved);
    waiting.emplace(saved.parent_id(), &saved);
  }
  auto left_out = static_cast<uint64_t>(permissions.tokens_size());
  std::set<std::string> gone_parents;
  while (!due.empty()) {
    auth::v1::CreateTokenRequest request;
    *request.mutable_saved() = *due.back();
    due.pop_back();
    const std::string& id = request.saved().token().id();
    const std::string& parent = request.saved().parent_id();
    if (gone_parents.contains(parent)) continue;
    if (!present->contains(id)) {
      const absl::Status status = auth->CreateToken(request).status();
      if (absl::IsAlreadyExists(status)) continue;
      // The cluster deletes a parent that has long expired in the very change that restores it.
      if (absl::IsFailedPrecondition(status) && held_back.contains(parent)) {
        if (const auto ids = ListTokenIds(auth); ids.ok() && !ids->contains(parent)) {
          gone_parents.insert(parent);
          continue;
        }
      }
      if (!status.ok()) return status;
    }
    --left_out;
    const auto [first, end] = waiting.equal_range(id);
    for (auto it = first; it != end; ++it) due.push_back(it->second);
    waiting.erase(first, end);
  }
  return left_out;
}

}  // namespace

absl::StatusOr<std::optional<SavedRights>> ReadSavedPermissions(Archive* archive) {
  const absl::StatusOr<std::string> file = archive->ReadBytes(kPermissionsName);
  if (absl::IsNotFound(file.status())) return std::optional<SavedRights>();
  if (!file.ok()) return file.status();
  const std::string header = file->substr(0, file->find('\n') + 1);
  std::optional<std::string> body = file->substr(header.size());
  if (archive->codec().encrypts() && header == kEncryptedPermissionsHeader) {
    body = archive->codec().Decode(header, *std::move(body));
  } else if (archive->codec().encrypts() || header != PermissionsHeader(*body)) {
    body.reset();
  }
  if (SavedRights permissions; body.has_value() && permissions.ParseFromString(*body))
    return std::optional(std::move(permissions));
  // The manifest tells a wrong key from damage, and finds the key of a file that was saved again.
  const std::string key = archive->codec().Fingerprint();
  const absl::Status opened = ReadManifest(archive).status();
  if (absl::IsFailedPrecondition(opened)) return opened;
  if (archive->codec().Fingerprint() != key) return ReadSavedPermissions(archive);
  return DamageError(archive->PathOf(kPermissionsName), "does not fit its checksum");
}

absl::StatusOr<std::optional<SavedRights>> ReadPermissionsOf(Archive* archive,
                                                             const Manifest& manifest) {
  absl::StatusOr<std::optional<SavedRights>> permissions = ReadSavedPermissions(archive);
  if (!permissions.ok()) return permissions;
  const std::optional<SavedRights>& found = *permissions;
  if (!found.has_value()) {
    if (!manifest.has_rights()) return permissions;
    return DamageError(archive->PathOf(kPermissionsName), "is missing");
  }
  auth::v1::RightsState listed;
  listed.set_history(manifest.rights_history());
  if (CheckSamePermissions(listed, manifest.cluster_id(), found->state()).ok() &&
      found->state().revision() >= manifest.rights_revision())
    return permissions;
  return DamageError(archive->PathOf(kPermissionsName),
                     "is an older one, or that of another backup");
}

absl::Status SavePermissions(Auth* auth, Archive* archive, uint64_t cluster_id,
                             std::optional<auth::v1::RightsState>* saved) {
  const absl::StatusOr<auth::v1::RightsState> state = auth->ReadRightsState();
  if (!state.ok()) return state.status();
  if (!saved->has_value()) {
    const auto file = ReadSavedPermissions(archive);
    if (!file.ok()) return file.status();
    *saved = file->has_value() ? (*file)->state() : auth::v1::RightsState();
  }
  if ((*saved)->SerializeAsString() == state->SerializeAsString()) return absl::OkStatus();
  // The file is read first, so that a writer that is paused here cannot put older permissions back.
  const absl::StatusOr<std::optional<std::string>> old = archive->ReadIfThere(kPermissionsName);
  if (!old.ok()) return old.status();
  const absl::StatusOr<SavedRights> permissions = auth->ReadRights();
  if (!permissions.ok()) return permissions.status();
  absl::Status status = CheckSamePermissions(**saved, cluster_id, permissions->state());
  if (status.ok())
    status =
        archive->Swap(kPermissionsName, *old, EncodePermissions(archive->codec(), *permissions));
  if (status.ok()) *saved = permissions->state();
  return status;
}

absl::Status CheckPermissionsFit(Auth* auth, const SavedRights& permissions) {
  absl::Status status = MissingEntries("role", permissions.roles(), auth->ListRoles()).status();
  if (status.ok()) status = MissingEntries("user", permissions.users(), auth->ListUsers()).status();
  // Nodes that cannot take saved tokens refuse this too.
  if (status.ok()) status = auth->ReadRightsState().status();
  return status;
}

// Stolen keys are refused before their users get any permission back.
absl::StatusOr<uint64_t> RestorePermissions(Auth* auth, const SavedRights& permissions) {
  for (const type::v1::RefusedCertificate& key : permissions.refused()) {
    auth::v1::RefuseCertificateRequest request;
    *request.mutable_certificate() = key;
    if (const auto refused = auth->RefuseCertificate(request); !refused.ok())
      return refused.status();
  }
  auth::v1::PutRoleRequest checkpoint;
  checkpoint.mutable_role()->set_name(api::kUnfinishedPermissionsRole);
  absl::Status status = auth->PutRole(checkpoint).status();
  if (status.ok()) status = RestoreRolesAndUsers(auth, permissions);
  if (!status.ok()) return status;
  absl::StatusOr<uint64_t> left_out = RestoreTokens(auth, permissions);
  if (!left_out.ok()) return left_out;
  auth::v1::DeleteRoleRequest unmark;
  unmark.set_name(api::kUnfinishedPermissionsRole);
  status = auth->DeleteRole(unmark).status();
  if (!status.ok() && !absl::IsNotFound(status)) return status;
  return left_out;
}

}  // namespace rasputin::client::backup
