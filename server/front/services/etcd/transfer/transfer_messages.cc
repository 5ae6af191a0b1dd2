// See transfer_messages.h.

#include "server/front/services/etcd/transfer/transfer_messages.h"

#include <algorithm>
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "api/text/utf8.h"
#include "etcd/auth.pb.h"
#include "etcd/mvcc.pb.h"

namespace rasputin::server {
namespace {

constexpr int kLoadedItemsMax = 4096;
constexpr size_t kLoadedKeyBytesMax = 3 << 19;
// This leaves room for all revisions that can follow.
constexpr int64_t kLoadedRevisionMax = int64_t{1} << 62;
// etcd grants no longer time.
constexpr uint64_t kLoadedTtlMsMax = 9'000'000'000'000;

absl::Status CheckLoadedKey(const keyspace::v1::Key& key) {
  if (key.key().empty() || key.key().size() > kLoadedKeyBytesMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("a key has ", key.key().size(), " bytes, and must have 1 to ",
                     kLoadedKeyBytesMax, "; delete it at the source"));
  }
  if (key.version() == 0) return absl::OkStatus();
  if (key.version() > 0 && key.version() <= kLoadedRevisionMax && key.create_revision() > 0 &&
      key.create_revision() <= key.mod_revision() && key.mod_revision() <= kLoadedRevisionMax) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      "a key needs a version from 0 to 2^62, and 0 < create_revision <= mod_revision <= 2^62");
}

// etcd's calls list names as text.
template <typename Record>
bool IsLoadableAccount(const std::string& bytes) {
  Record record;
  return record.ParseFromString(bytes) && !record.name().empty() && api::IsUtf8(record.name());
}

absl::Status AddUsersStep(const keyspace::v1::LoadRequest& request, const std::string& secret,
                          std::deque<storage::v1::KeyspaceLoad>* steps) {
  const keyspace::v1::Users& users = request.users();
  if (!std::all_of(users.users().begin(), users.users().end(), IsLoadableAccount<authpb::User>) ||
      !std::all_of(users.roles().begin(), users.roles().end(), IsLoadableAccount<authpb::Role>)) {
    return absl::InvalidArgumentError(
        "a user or a role is malformed, or has no name in UTF-8; delete it at the source");
  }
  steps->emplace_back().set_step(storage::v1::KeyspaceLoad::STEP_ADD);
  storage::v1::KeyspaceUsersLoad* const load = steps->back().mutable_users();
  load->set_clears(request.clear_users());
  *load->mutable_users() = users.users();
  *load->mutable_roles() = users.roles();
  if (users.enabled()) load->set_secret(secret);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::deque<storage::v1::KeyspaceLoad>> LoadStepsOf(
    const keyspace::v1::LoadRequest& request, const std::string& secret) {
  using storage::v1::KeyspaceLoad;
  const int items = request.keys_size() + request.leases_size();
  if (const int all = items + request.ended_leases_size(); all > kLoadedItemsMax) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the request has ", all, " keys and leases; send at most ", kLoadedItemsMax, " at once"));
  }
  if (request.end_revision() > uint64_t{kLoadedRevisionMax}) {
    return absl::InvalidArgumentError("end_revision must be at most 2^62");
  }
  std::deque<KeyspaceLoad> steps;
  if (request.begin()) steps.emplace_back().set_step(KeyspaceLoad::STEP_BEGIN);
  if (items > 0) steps.emplace_back().set_step(KeyspaceLoad::STEP_ADD);
  for (const keyspace::v1::Lease& lease : request.leases()) {
    if (lease.id() == 0 || lease.ttl_ms() == 0 || lease.ttl_ms() > kLoadedTtlMsMax) {
      return absl::InvalidArgumentError(absl::StrCat(
          "a lease needs an id other than 0, and a ttl_ms from 1 to ", kLoadedTtlMsMax));
    }
    storage::v1::KeyspaceLease* const added = steps.back().add_leases();
    added->set_id(lease.id());
    added->set_ttl_ms(lease.ttl_ms());
    added->set_user(lease.user());
  }
  for (const keyspace::v1::Key& key : request.keys()) {
    if (absl::Status status = CheckLoadedKey(key); !status.ok()) return status;
    steps.back().add_keys(key.SerializeAsString());
  }
  if (LoadsUsers(request)) {
    if (absl::Status status = AddUsersStep(request, secret, &steps); !status.ok()) return status;
  }
  if (!request.ended_leases().empty()) {
    steps.emplace_back().set_step(KeyspaceLoad::STEP_ADD);
    *steps.back().mutable_ended_leases() = request.ended_leases();
  }
  if (request.end_revision() != 0) {
    steps.emplace_back().set_step(KeyspaceLoad::STEP_END);
    steps.back().set_revision(request.end_revision());
  }
  for (KeyspaceLoad& step : steps) {
    step.set_loader(request.loader());
    step.set_sequence(request.sequence());
  }
  if (!steps.empty()) return steps;
  return absl::InvalidArgumentError(
      "set begin, leases, keys, users, clear_users, ended_leases or end_revision");
}

bool FillDumpedKeys(const storage::v1::KeyspaceAnswer& answer, keyspace::v1::DumpResponse* page) {
  for (const std::string& key : answer.keys()) {
    if (!page->add_keys()->ParseFromString(key)) return false;
  }
  if (answer.more()) page->set_resume_key(answer.resume_key());
  return true;
}

bool FillListedChanges(const storage::v1::KeyspaceAnswer& answer,
                       keyspace::v1::ListChangesResponse* page) {
  mvccpb::Event event;
  for (const storage::v1::KeyspaceRevision& revision : answer.revisions()) {
    for (const std::string& bytes : revision.events()) {
      if (!event.ParseFromString(bytes) ||
          !page->add_keys()->ParseFromString(event.kv().SerializeAsString())) {
        return false;
      }
      page->add_versions(revision.version());
    }
  }
  page->set_next_revision(answer.revision());
  page->set_next_skipped(answer.skipped());
  return true;
}

void FillDumpedLeases(const storage::v1::KeyspaceAnswer& answer, keyspace::v1::DumpResponse* page) {
  page->set_revision(answer.state().revision());
  uint64_t next = 0;
  for (const storage::v1::KeyspaceLease& lease : answer.leases()) {
    keyspace::v1::Lease* const listed = page->add_leases();
    listed->set_id(lease.id());
    listed->set_ttl_ms(lease.ttl_ms());
    listed->set_user(lease.user());
    next = static_cast<uint64_t>(lease.id()) + 1;
  }
  if (answer.more() && next != 0) page->set_resume_key(absl::StrCat(next));
}

}  // namespace rasputin::server
