// See journal_writer.h.

#include "client/cli/archive/journal_writer.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "client/cli/archive/file_name.h"
#include "client/cli/archive/piece_writer.h"
#include "client/cli/archive/pruning.h"

namespace rasputin::client::backup {
namespace {

// A patch has only the new end of the tail, but a whole manifest repeats all of it.
constexpr uint64_t kTailBytesMax = 128 << 10;
constexpr uint64_t kRepeatedTailBytesMax = 4 << 10;
constexpr int kEndedCollectionsMax = 500;

bool MayRetire(const SavedCollection& saved) { return HasEnded(saved) && !IsHidden(saved); }

}  // namespace

JournalWriter::JournalWriter(Archive* archive, Publisher* publisher, Manifest* manifest)
    : archive_(archive),
      publisher_(publisher),
      manifest_(manifest),
      epoch_(manifest->journals().empty() ? manifest->bases(0).version()
                                          : EpochOfRun(journal().run().name())),
      tail_bytes_(manifest->tail().ByteSizeLong()) {
  BeginRun();
}

void JournalWriter::BeginRun() {
  if (manifest_->journals().empty() || journal().run().files() > 0) manifest_->add_journals();
  journal().mutable_run()->set_name(FileName{epoch_, FileName::Kind::kJournal}.NewRun());
}

absl::Status JournalWriter::Append(Piece piece) {
  if (piece.records() == 0) return absl::OkStatus();
  journal().set_records(journal().records() + piece.records());
  if (piece.after() != 0) journal().set_bytes(journal().bytes() + piece.bytes());
  tail_bytes_ += piece.ByteSizeLong();
  *manifest_->mutable_tail()->add_pieces() = std::move(piece);
  return tail_bytes_ < kFileBytes ? absl::OkStatus() : FlushTail();
}

absl::Status JournalWriter::FlushTail() {
  if (std::exchange(tail_bytes_, 0) == 0) return absl::OkStatus();
  manifest_->mutable_tail()->set_mark(manifest_->last_mark());
  return AppendFile(archive_, std::exchange(*manifest_->mutable_tail(), {}),
                    journal().mutable_run());
}

absl::Status JournalWriter::BeginEpoch(uint64_t version) {
  CHECK_GT(version, epoch_);
  if (absl::Status status = FlushTail(); !status.ok()) return status;
  epoch_ = version;
  BeginRun();
  return absl::OkStatus();
}

absl::Status JournalWriter::Retire() {
  const auto& all = manifest_->collections();
  if (std::count_if(all.begin(), all.end(), MayRetire) < kEndedCollectionsMax)
    return absl::OkStatus();
  archive::v1::SavedCollections ended;
  for (const SavedCollection& saved : all) {
    if (MayRetire(saved)) *ended.add_collections() = saved;
  }
  EraseIf(manifest_->mutable_collections(), MayRetire);
  archive::v1::Run* const run = manifest_->add_retired();
  run->set_name(FileName{epoch_, FileName::Kind::kRetired}.NewRun());
  return AppendFile(archive_, ended, run);
}

absl::Status JournalWriter::Commit() {
  const uint64_t bytes_max = publisher_->IsWholeDue() ? kRepeatedTailBytesMax : kTailBytesMax;
  absl::Status status = tail_bytes_ > bytes_max ? FlushTail() : absl::OkStatus();
  if (status.ok()) status = Retire();
  return status.ok() ? publisher_->Publish(*manifest_) : status;
}

}  // namespace rasputin::client::backup
