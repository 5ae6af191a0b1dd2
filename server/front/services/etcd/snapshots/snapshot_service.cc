// See snapshot_service.h.

#include "server/front/services/etcd/snapshots/snapshot_service.h"

#include <chrono>
#include <optional>
#include <utility>

#include "absl/strings/cord.h"
#include "api/etcd_snapshot/sha256.h"
#include "server/front/services/etcd/cluster/imitation.h"
#include "server/front/services/etcd/link/etcd_errors.h"
#include "server/front/services/etcd/snapshots/snapshot_draft.h"
#include "server/front/services/etcd/snapshots/snapshot_filler.h"

namespace rasputin::server {
namespace {

constexpr Duration kSnapshotPulsePeriod = std::chrono::seconds(2);
constexpr Duration kSnapshotStallMax = std::chrono::minutes(1);

CallResult RefuseStalledSnapshot() {
  return RefuseCall(absl::StatusCode::kDeadlineExceeded, v1::ERROR_REASON_DEADLINE_EXCEEDED,
                    "the client has read nothing of the snapshot for a minute; save it again");
}

}  // namespace

struct SnapshotService::Sending {
  std::optional<SnapshotDraft> draft;
  RefusalOr<SnapshotDraft::Piece> piece = SnapshotDraft::Piece();
};

Task<CallResult> SnapshotService::Snapshot(KeyspaceCall call,
                                           etcdserverpb::SnapshotRequest /*request*/) {
  if (options_->snapshot_files == nullptr) {
    co_return RefusePrecondition("this node makes no snapshots; use `rasputin etcd export`");
  }
  Sending sending;
  TaskGroup preparation(scheduler_);
  preparation.Spawn(Prepare(&call, &sending));
  while (true) {
    const bool is_prepared = co_await preparation.Join(now().boot + kSnapshotPulsePeriod);
    if (is_prepared) break;
    // Some clients stop at the first response that has no bytes remaining.
    etcdserverpb::SnapshotResponse pulse;
    pulse.set_remaining_bytes(api::etcd::Sha256::kBytes);
    const bool reads = co_await Send(call.id, std::move(pulse));
    if (!reads) co_return RefuseStalledSnapshot();
  }
  while (sending.piece.ok()) {
    etcdserverpb::SnapshotResponse response;  // As in etcd, it has no header.
    response.set_remaining_bytes(sending.piece->remaining_bytes);
    response.set_blob(std::move(sending.piece->bytes));
    const bool reads = co_await Send(call.id, std::move(response));
    if (!reads) co_return RefuseStalledSnapshot();
    if (sending.piece->remaining_bytes == 0) co_return CallResult();
    sending.piece = co_await sending.draft->NextPiece();
  }
  co_return sending.piece.refusal;
}

Task<> SnapshotService::Prepare(const KeyspaceCall* call, Sending* sending) {
  Semaphore::Permit turn = co_await turns_.Acquire(call->deadline);
  if (turn == nullptr) {
    sending->piece = EtcdRefusal(EtcdError::kTimeout);
    co_return;
  }
  sending->draft.emplace(workers_, &tasks_, std::move(turn));
  SnapshotFiller filler(options_, scheduler_, keyspaces_, pins_, call, &*sending->draft);
  const SnapshotDraft::Failure failure = co_await filler.Fill();
  if (failure.has_value()) {
    sending->piece = *failure;
    co_return;
  }
  sending->piece = co_await sending->draft->NextPiece();
}

Task<bool> SnapshotService::Send(CallId id, etcdserverpb::SnapshotResponse response) {
  response.set_version(kImitatedVersion);
  const bool takes_more = calls_->Page(id, absl::Cord(response.SerializeAsString()));
  if (takes_more) co_return true;
  co_return co_await calls_->AwaitResume(id, now().boot + kSnapshotStallMax);
}

}  // namespace rasputin::server
