// See snapshot_draft.h.

#include "server/front/services/etcd/snapshots/snapshot_draft.h"

#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace rasputin::server {

// The front end touches it only between two steps.
struct SnapshotDraft::Shared {
  std::unique_ptr<api::etcd::ScratchFile> scratch;
  std::optional<api::etcd::SnapshotWriter> writer;
  absl::Status status;
  std::string piece;
};

SnapshotDraft::SnapshotDraft(Workers* workers, TaskGroup* cleanup, Semaphore::Permit turn)
    : workers_(workers),
      cleanup_(cleanup),
      turn_(std::move(turn)),
      shared_(std::make_shared<Shared>()) {}

SnapshotDraft::~SnapshotDraft() {
  cleanup_->Spawn(Discard(workers_, std::move(shared_), std::move(turn_)));
}

// Closing a large file takes long. A step that still runs has the only other reference, so either
// way a worker closes it.
Task<> SnapshotDraft::Discard(Workers* workers, std::shared_ptr<Shared> shared,
                              Semaphore::Permit turn) {
  const auto holder = std::make_shared<std::shared_ptr<Shared>>(std::move(shared));
  std::function<void()> drop = [holder] { holder->reset(); };
  co_await workers->Run(WorkKind::kFiles, std::move(drop));
  turn.reset();
}

Task<SnapshotDraft::Failure> SnapshotDraft::Run(std::function<absl::Status(Shared*)> step) {
  std::function<void()> work = [shared = shared_, step = std::move(step)] {
    shared->status = step(shared.get());
  };
  co_await workers_->Run(WorkKind::kFiles, std::move(work));
  if (shared_->status.ok()) co_return std::nullopt;
  co_return RefusePrecondition(std::string(shared_->status.message()));
}

Task<SnapshotDraft::Failure> SnapshotDraft::Open(std::shared_ptr<SnapshotFiles> files,
                                                 uint64_t scratch_bytes) {
  return Run([files = std::move(files), scratch_bytes](Shared* shared) {
    auto scratch = files->Create(scratch_bytes);
    if (!scratch.ok()) return scratch.status();
    shared->scratch = *std::move(scratch);
    shared->writer.emplace(shared->scratch.get());
    return absl::OkStatus();
  });
}

Task<SnapshotDraft::Failure> SnapshotDraft::Apply(Change change) {
  return Run([change = std::move(change)](Shared* shared) {
    change(&*shared->writer);
    return shared->writer->status();
  });
}

Task<RefusalOr<SnapshotDraft::Piece>> SnapshotDraft::NextPiece() {
  const std::function<absl::Status(Shared*)> encode = [](Shared* shared) {
    absl::StatusOr<std::string> piece = shared->writer->NextPiece();
    if (!piece.ok()) return piece.status();
    shared->piece = *std::move(piece);
    return absl::OkStatus();
  };
  while (shared_->piece.empty()) {
    const Failure failure = co_await Run(encode);
    if (failure.has_value()) co_return *failure;
  }
  Piece piece;
  piece.bytes.swap(shared_->piece);
  piece.remaining_bytes = shared_->writer->remaining_bytes();
  co_return std::move(piece);
}

}  // namespace rasputin::server
