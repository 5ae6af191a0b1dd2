// See hash_service.h.

#include "server/front/services/etcd/cluster/hash_service.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/checksum/crc32c.h"
#include "server/front/calls/admin_message.h"
#include "server/front/routing/node_stores.h"
#include "server/front/services/etcd/link/etcd_errors.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

// A page ends earlier, by its own bounds.
constexpr uint64_t kHashedKeysMax = 1 << 20;
// A busy replica is asked again after these pauses.
constexpr Duration kHashPauseMin = std::chrono::milliseconds(10);
constexpr Duration kHashPauseMax = std::chrono::milliseconds(500);

// The length keeps the bounds between the pieces from moving unnoticed.
void AddHashedPiece(absl::string_view piece, uint32_t* hash) {
  *hash = api::Crc32c(piece, api::Crc32c(absl::StrCat(piece.size(), ":"), *hash));
}

}  // namespace

Task<CallResult> HashService::Hash(KeyspaceCall call, etcdserverpb::HashRequest /*request*/) {
  const RefusalOr<Pass> pass = co_await Run(&call, /*revision=*/0, /*with_leases=*/true);
  if (!pass.ok()) co_return pass.refusal;
  etcdserverpb::HashResponse response;
  keyspaces_->FillHeader(call.keyspace, pass->state.revision(), response.mutable_header());
  response.set_hash(pass->hash);
  co_return OkResult(response);
}

Task<CallResult> HashService::HashKv(KeyspaceCall call, etcdserverpb::HashKVRequest request) {
  const RefusalOr<Pass> pass = co_await Run(&call, request.revision(), /*with_leases=*/false);
  if (!pass.ok()) co_return pass.refusal;
  etcdserverpb::HashKVResponse response;
  keyspaces_->FillHeader(call.keyspace, pass->state.revision(), response.mutable_header());
  response.set_hash(pass->hash);
  const auto compacted = static_cast<int64_t>(pass->state.compacted());
  response.set_compact_revision(compacted == 0 ? -1 : compacted);
  response.set_hash_revision(pass->revision);
  co_return OkResult(response);
}

Task<RefusalOr<HashService::Pass>> HashService::Run(const KeyspaceCall* call, int64_t revision,
                                                    bool with_leases) {
  const Semaphore::Permit permit = co_await passes_.Acquire(call->deadline);
  if (permit == nullptr) co_return EtcdRefusal(EtcdError::kTimeout);
  while (true) {
    Pass pass;
    pass.keyspace = call->keyspace;
    pass.deadline = call->deadline;
    const RefusalOr<storage::v1::KeyspaceAnswer> first =
        co_await ReadOwn(&pass, storage::v1::KeyspaceRead());
    if (!first.ok()) co_return first.refusal;
    pass.state = first->state();
    const auto current = static_cast<int64_t>(pass.state.revision());
    pass.revision = revision == 0 ? current : revision;
    if (revision > current) co_return EtcdRefusal(EtcdError::kFutureRevision);
    if (revision > 0 && static_cast<uint64_t>(revision) < pass.state.compacted()) {
      co_return EtcdRefusal(EtcdError::kCompacted);
    }
    Failure failure = co_await AddRevisions(&pass);
    if (with_leases && !failure.has_value()) failure = co_await AddLeases(&pass);
    if (!failure.has_value()) co_return std::move(pass);
    // If a sweep has overtaken the pass, the next one begins at the newer compacted revision.
    if (!IsEtcdRefusal(*failure, EtcdError::kCompacted)) co_return *std::move(failure);
  }
}

// The oldest rows come first, because a sweep takes them first. As in etcd, a negative revision
// covers nothing.
Task<HashService::Failure> HashService::AddRevisions(Pass* pass) {
  if (pass->revision < 0) co_return std::nullopt;
  const uint64_t oldest = std::max<uint64_t>(pass->state.compacted(), 1);
  Failure failure;
  if (oldest > 1) failure = co_await AddKeys(pass, oldest, /*keys_only=*/false);
  if (!failure.has_value()) failure = co_await AddChanges(pass, oldest + 1);
  if (failure.has_value()) co_return failure;
  co_return co_await AddKeys(pass, static_cast<uint64_t>(pass->revision), /*keys_only=*/true);
}

Task<HashService::Failure> HashService::AddKeys(Pass* pass, uint64_t revision, bool keys_only) {
  storage::v1::KeyspaceRead read;
  storage::v1::KeyspacePageRead* const page = read.mutable_page();
  page->set_revision(revision);
  page->set_continued(true);
  page->set_limit(kHashedKeysMax);
  page->set_keys_only(keys_only);
  while (true) {
    const RefusalOr<storage::v1::KeyspaceAnswer> answer = co_await ReadOwn(pass, read);
    if (!answer.ok()) co_return answer.refusal;
    for (const std::string& key : answer->keys()) AddHashedPiece(key, &pass->hash);
    if (!answer->more()) co_return std::nullopt;
    page->mutable_keys()->set_start(answer->resume_key());
  }
}

Task<HashService::Failure> HashService::AddChanges(Pass* pass, uint64_t from) {
  storage::v1::KeyspaceRead read;
  storage::v1::KeyspaceChangesRead* const changes = read.mutable_changes();
  changes->set_from(from);
  changes->set_until(static_cast<uint64_t>(pass->revision));
  while (changes->from() <= changes->until()) {
    const RefusalOr<storage::v1::KeyspaceAnswer> answer = co_await ReadOwn(pass, read);
    if (!answer.ok()) co_return answer.refusal;
    for (const storage::v1::KeyspaceRevision& revision : answer->revisions()) {
      for (const std::string& event : revision.events()) AddHashedPiece(event, &pass->hash);
    }
    changes->set_from(answer->revision());
    changes->set_skipped(answer->skipped());
  }
  co_return std::nullopt;
}

Task<HashService::Failure> HashService::AddLeases(Pass* pass) {
  storage::v1::KeyspaceRead read;
  read.set_leases_from(0);
  while (true) {
    const RefusalOr<storage::v1::KeyspaceAnswer> answer = co_await ReadOwn(pass, read);
    if (!answer.ok()) co_return answer.refusal;
    for (const storage::v1::KeyspaceLease& lease : answer->leases()) {
      AddHashedPiece(absl::StrCat(lease.id(), " ", lease.ttl_ms(), " ", lease.user()), &pass->hash);
      read.set_leases_from(static_cast<uint64_t>(lease.id()) + 1);
    }
    if (!answer->more()) co_return std::nullopt;
  }
}

Task<RefusalOr<storage::v1::KeyspaceAnswer>> HashService::ReadOwn(const Pass* pass,
                                                                  storage::v1::KeyspaceRead read) {
  read.set_any_replica(true);
  const kv::Operation operation =
      read.has_changes() ? kv::Operation::kKeyspaceChanges : kv::Operation::kKeyspaceRead;
  RangeCall call =
      Keyspaces::NewRead(pass->keyspace, operation, absl::Cord(read.SerializeAsString()),
                         EtcdStepDeadline(now(), pass->deadline));
  call.any_replica = true;
  call.only_local = true;
  Backoff backoff(scheduler_, kHashPauseMin, kHashPauseMax);
  while (true) {
    const range::RangeDescriptor* const range = keyspaces_->RangeOf(pass->keyspace);
    if (range != nullptr) call.store = HolderOnNode(*router_, *range, dispatcher_->self());
    auto answer = co_await dispatcher_->Ask<storage::v1::KeyspaceAnswer>(call);
    // The attempt has found the range, so this check is as fresh as the answer.
    Failure failure = co_await CheckOwnReplica(pass);
    if (failure.has_value()) co_return *std::move(failure);
    if (answer.ok()) {
      keyspaces_->Note(pass->keyspace, answer->state());
      if (answer->state().loading()) answer->set_refusal(storage::v1::KEYSPACE_REFUSAL_LOADING);
      if (answer->refusal() == storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED)
        co_return std::move(*answer);
      co_return EtcdRefusal(answer->refusal());
    }
    if (answer.outcome() == range::Outcome::kDataLoss) co_return EtcdRefusal(EtcdError::kCorrupt);
    bool goes_on = IsNotExecuted(answer.outcome());
    if (goes_on) goes_on = co_await backoff.Wait(call.deadline);
    if (!goes_on) co_return ToEtcdResult(ToCallResult(answer, *router_));
  }
}

Task<HashService::Failure> HashService::CheckOwnReplica(const Pass* pass) {
  const range::RangeDescriptor* const range = keyspaces_->RangeOf(pass->keyspace);
  if (range == nullptr) co_return EtcdRefusal(EtcdError::kNoLeader);
  const RangeId id(range->range_id());
  const std::optional<NodeReplica> own = co_await FindNodeReplica(id, pass->deadline);
  if (!own.has_value()) {
    co_return RefusePrecondition(
        "this node has no replica of the keyspace to hash; ask the members that `etcdctl member "
        "list` shows, for example with --cluster");
  }
  if (own->halted) co_return EtcdRefusal(EtcdError::kCorrupt);
  co_return std::nullopt;
}

}  // namespace rasputin::server
