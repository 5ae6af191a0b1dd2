// See import_target.h.

#include "client/cli/etcd/import_target.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "api/restores/revision_rule.h"
#include "client/admin.h"
#include "client/cli/backup/backup_client.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::client::etcd {
namespace {

// A transaction of Kubernetes adds about this much to the key and value that it writes.
constexpr uint64_t kRequestOverheadBytes = 1024;

}  // namespace

std::string OrphanedKeysText(uint64_t keys) {
  return absl::StrCat(keys, " keys name a lease that has ended; as in etcd, they stay");
}

ImportTarget::ImportTarget(const ClientOptions& cluster, const ImportOptions* options,
                           const Patience* patience)
    : cluster_(cluster),
      options_(options),
      patience_(patience),
      client_(cluster, options->keyspace),
      batch_([this](keyspace::v1::LoadRequest request) { return Send(std::move(request)); }),
      loader_(backup::NewToken()) {}

absl::Status ImportTarget::Inspect() {
  const backup::BackupClient backups(cluster_);
  absl::Status recent =
      patience_->Insist("the cluster", [&] { return backups.CheckClusterVersion(); });
  if (!recent.ok()) return recent;
  absl::StatusOr<keyspace::v1::DescribeResponse> state = Describe();
  is_missing_ = absl::IsNotFound(state.status());
  if (is_missing_) return absl::OkStatus();
  if (!state.ok()) return state.status();
  found_ = *std::move(state);
  const auto got = Admin(cluster_).GetCollection(options_->keyspace);
  if (got.ok()) {
    quota_bytes_ = got->collection().options().quota_bytes();
    pair_bytes_max_ = got->collection().options().keyspace().request_bytes_max();
  }
  return absl::IsPermissionDenied(got.status()) ? absl::OkStatus() : got.status();
}

std::string ImportTarget::AdviceOnQuota(uint64_t bytes) const {
  if (quota_bytes_ == 0 || bytes <= quota_bytes_) return "";
  return absl::StrCat("the keyspace has a quota of ", quota_bytes_,
                      " bytes; raise it with `rasputin collection update ", options_->keyspace,
                      " --quota-bytes ", std::bit_ceil(bytes), "`");
}

void ImportTarget::NotePairBytes(uint64_t bytes) {
  if (pair_bytes_max_ == 0 || bytes <= pair_bytes_max_ || bytes > kKeyspaceRequestBytesMax) return;
  pair_bytes_max_ =
      std::min(std::bit_ceil(bytes + kRequestOverheadBytes), kKeyspaceRequestBytesMax);
  options_->on_note(absl::StrCat(
      "a key with its value has ", bytes,
      " bytes, so programs could not write it again; allow that with `rasputin collection update ",
      options_->keyspace, " --request-bytes-max ", pair_bytes_max_, "`"));
}

absl::Status ImportTarget::CheckProtection(const std::string& demand) const {
  if (cluster_.uses_tls()) return absl::OkStatus();
  absl::StatusOr<admin::v1::GetStatusResponse> state;
  absl::Status status = patience_->Insist(
      "the cluster", [&] { return (state = Admin(cluster_).GetStatus()).status(); });
  if (!status.ok()) return status;
  for (const admin::v1::StoreStatus& store : state->stores()) {
    if (!store.has_security() || store.security().tls() != admin::v1::TLS_MODE_UNSPECIFIED)
      continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "etcd asks its clients for ", demand, ", but anybody could read the keyspace at store ",
        store.store().store_id(),
        "; start the nodes with --secret-file or --certs-dir, or with --tls=off if that is meant"));
  }
  return absl::OkStatus();
}

// The users of a keyspace that is loading may be those of an earlier attempt. Even so, its
// authentication ends only on request.
absl::Status ImportTarget::CheckRoomForUsers(bool authenticates) const {
  const bool has_own = found_.users_revision() != 0 && !found_.loading();
  const bool opens = found_.authenticates() && !authenticates;
  const bool is_asked = options_->users == UsersWanted::kYes;
  // No call tells what a keyspace's port will demand.
  if (authenticates && options_->shows_certificate && cluster_.uses_tls() && !is_asked) {
    return absl::FailedPreconditionError(absl::StrCat(
        "etcd asks for a certificate besides a password, but the keyspace's port does so only on "
        "nodes with --etcd-tls=",
        options_->keyspace, "=DIR; give them that flag, and then import with --with-users"));
  }
  if (is_asked || (!has_own && !opens)) {
    return authenticates ? CheckProtection("a password") : absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      absl::StrCat("both etcd and the keyspace have users",
                   opens ? ", and only the keyspace has authentication enabled" : "",
                   "; take over etcd's with --with-users, or keep its own with --without-users"));
}

void ImportTarget::NoteLostAuthentication(const std::string& cause) const {
  options_->on_note(absl::StrCat(
      found_.authenticates() ? "" : "WARNING: THE KEYSPACE WILL NOT ASK FOR ETCD'S PASSWORDS. ",
      "etcd has authentication enabled, but ", cause));
}

// [T-92] A keyspace that is created closed is being loaded, so it never serves as empty.
absl::Status ImportTarget::Create() {
  const backup::BackupClient backups(cluster_);
  backup::service::CreateClosedCollectionRequest request;
  request.set_name(options_->keyspace);
  request.set_type(type::v1::COLLECTION_TYPE_ETCD);
  const absl::StatusOr<type::v1::Collection> created = backups.CreateClosed(request);
  if (!created.ok()) return created.status();
  options_->on_note(absl::StrCat("created the keyspace ", options_->keyspace));
  return backups.Open({*created});
}

absl::Status ImportTarget::Begin() {
  if (absl::Status status = is_missing_ ? Create() : absl::OkStatus(); !status.ok()) return status;
  if (absl::Status status = batch_.Begin(); !status.ok()) return status;
  // Another import may have stored something since Inspect, and cannot do so any more.
  const absl::StatusOr<keyspace::v1::DescribeResponse> state = Describe();
  if (state.ok()) may_hold_data_ = state->keys() + state->leases() > 0;
  return absl::OkStatus();
}

absl::Status ImportTarget::ReplaceUsers(const std::vector<keyspace::v1::Users>& parts) {
  const absl::Status status = batch_.ReplaceUsers(parts);
  if (absl::IsPermissionDenied(status) || absl::IsFailedPrecondition(status)) {
    options_->on_note("etcd's users cannot be stored; --without-users imports all else");
  }
  return status;
}

absl::Status ImportTarget::RemoveLeases(std::vector<int64_t> ids) {
  absl::Status removed = batch_.RemoveLeases(ids);
  if (!absl::IsFailedPrecondition(removed)) return removed;
  std::sort(ids.begin(), ids.end());
  uint64_t orphans = 0;
  absl::Status status = ForEachKey([&](const keyspace::v1::Key& key) {
    if (!std::binary_search(ids.begin(), ids.end(), key.lease())) return absl::OkStatus();
    ++orphans;
    keyspace::v1::Key freed = key;
    freed.clear_lease();
    return batch_.Add(std::move(freed));
  });
  if (!status.ok() || orphans == 0) return status.ok() ? removed : status;
  options_->on_note(OrphanedKeysText(orphans));
  return batch_.RemoveLeases(ids);
}

absl::Status ImportTarget::ForEachKey(
    const std::function<absl::Status(const keyspace::v1::Key&)>& take) {
  std::string start;
  do {
    const absl::StatusOr<keyspace::v1::DumpResponse> page = ReadPage(start);
    if (!page.ok()) return page.status();
    for (const keyspace::v1::Key& key : page->keys()) {
      if (absl::Status status = take(key); !status.ok()) return status;
    }
    start = page->resume_key();
  } while (!start.empty());
  return absl::OkStatus();
}

absl::StatusOr<keyspace::v1::DescribeResponse> ImportTarget::Describe() const {
  absl::StatusOr<keyspace::v1::DescribeResponse> state;
  const absl::Status status =
      patience_->Insist("the cluster", [&] { return (state = client_.Describe()).status(); });
  if (!status.ok()) return status;
  return state;
}

absl::StatusOr<keyspace::v1::DumpResponse> ImportTarget::ReadPage(const std::string& start) const {
  absl::StatusOr<keyspace::v1::DumpResponse> page = keyspace::v1::DumpResponse();
  // A first attempt needs no permission to read the keyspace.
  if (!may_hold_data_) return page;
  keyspace::v1::DumpRequest request;
  request.set_resume_key(start);
  const absl::Status status =
      patience_->Insist("the cluster", [&] { return (page = client_.DumpPage(request)).status(); });
  if (!status.ok()) return status;
  return page;
}

absl::StatusOr<std::vector<int64_t>> ImportTarget::ListLeases() const {
  absl::StatusOr<std::vector<int64_t>> ids = std::vector<int64_t>();
  if (!may_hold_data_) return ids;
  const absl::Status status =
      patience_->Insist("the cluster", [&] { return (ids = client_.ListLoadedLeases()).status(); });
  if (!status.ok()) return status;
  return ids;
}

absl::Status ImportTarget::End(uint64_t keys, uint64_t revision, uint64_t then_ms) {
  if (absl::Status status = batch_.Flush(); !status.ok()) return status;
  const absl::StatusOr<keyspace::v1::DescribeResponse> state = Describe();
  if (!state.ok()) return state.status();
  if (state->keys() != keys) {
    return absl::FailedPreconditionError(absl::StrCat("the keyspace has ", state->keys(),
                                                      " keys, but etcd has ", keys,
                                                      "; see that only one import runs at a time"));
  }
  const auto now_ms = static_cast<uint64_t>(absl::ToUnixMillis(absl::Now()));
  return batch_.End(
      std::max(options_->revision_min, api::RevisionAfter(revision, then_ms, now_ms)));
}

absl::Status ImportTarget::Send(keyspace::v1::LoadRequest request) {
  may_hold_data_ |= request.keys_size() + request.leases_size() > 0;
  request.set_loader(loader_);
  request.set_sequence(++sequence_);
  return patience_->Insist("the cluster", [&] { return client_.Load(request); });
}

}  // namespace rasputin::client::etcd
