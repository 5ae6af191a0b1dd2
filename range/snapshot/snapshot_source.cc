// See snapshot_source.h.

#include "range/snapshot/snapshot_source.h"

#include <glog/logging.h>

#include "range/snapshot/snapshot_format.h"

namespace rasputin::range {
namespace {

// A job ends at either limit, and the next one begins when less than that is ready.
constexpr size_t kReadAheadPieces = 8;
constexpr uint64_t kSnapshotReadAheadBytes = 1 << 20;

}  // namespace

class SnapshotSource::ReadJob final : public Job {
 public:
  explicit ReadJob(std::shared_ptr<SnapshotSource> source) : source_(std::move(source)) {}

  void Run() override {
    for (uint64_t bytes = 0;
         pieces_.size() < kReadAheadPieces && bytes < kSnapshotReadAheadBytes;) {
      absl::StatusOr<std::string> piece = source_->reader_.Next();
      status_ = piece.status();
      if (!piece.ok()) return;
      bytes += piece->size();
      if (pieces_.emplace_back(*std::move(piece)).empty()) return;
    }
  }

  absl::Status Finish(const consensus::ClockReading& /*now*/) override {
    source_->OnRead(std::move(pieces_), status_);
    return absl::OkStatus();
  }

 private:
  const std::shared_ptr<SnapshotSource> source_;
  std::vector<std::string> pieces_;
  absl::Status status_;
};

SnapshotSource::SnapshotSource(const kv::Engine* engine, const kv::RangeBounds& bounds,
                               uint64_t chunk_bytes_max, Readers* readers, DamagedValues* damaged)
    : readers_(readers),
      damaged_(damaged),
      reader_(*engine, bounds, chunk_bytes_max,
              [this](const kv::ValueWatch& watch) { return MayOmit(watch); }) {}

absl::StatusOr<std::string> SnapshotSource::Next() {
  if (!status_.ok() && !absl::IsAborted(status_)) return status_;
  if (ready_.empty()) {
    if (!is_reading_) StartJob();
    return absl::AbortedError("the snapshot is being read");
  }
  const bool has_end = ready_.back().empty();
  std::string piece = std::move(ready_.front());
  ready_.pop_front();
  ready_bytes_ -= piece.size();
  const bool has_room = ready_.size() < kReadAheadPieces && ready_bytes_ < kSnapshotReadAheadBytes;
  if (has_room && !has_end && !is_reading_ && status_.ok()) StartJob();
  return piece;
}

void SnapshotSource::OnReply(std::string reply) {
  if (reply == last_reply_) return;
  last_reply_ = reply;
  replies_.push_back(std::move(reply));
}

void SnapshotSource::StartJob() {
  CHECK(!is_reading_);
  for (const std::string& reply : std::exchange(replies_, {})) reader_.OnReply(reply);
  is_reading_ = true;
  readers_->Start(kSnapshotReadQueue, std::make_unique<ReadJob>(shared_from_this()));
}

// A job that has only found that it must wait is no news, or the store would spin.
void SnapshotSource::OnRead(std::vector<std::string> pieces, const absl::Status& status) {
  is_reading_ = false;
  status_ = status;
  const bool gave_up = ReportUnreadable();
  has_news_ = gave_up || !pieces.empty() || !replies_.empty() || !absl::IsAborted(status);
  for (std::string& piece : pieces) {
    ready_bytes_ += piece.size();
    ready_.push_back(std::move(piece));
  }
}

bool SnapshotSource::MayOmit(const kv::ValueWatch& watch) {
  unreadable_ = {watch.failure(), watch.key(), watch.name()};
  return IsGivenUp(*unreadable_);
}

bool SnapshotSource::IsGivenUp(const Unreadable& value) const {
  return absl::IsDataLoss(value.failure) && given_up_.has_value() && given_up_->key == value.key &&
         given_up_->name == value.name;
}

bool SnapshotSource::ReportUnreadable() {
  std::optional<Unreadable> value = std::exchange(unreadable_, std::nullopt);
  if (!value.has_value()) return false;
  const kv::ValueWatch watch;
  kv::ValueWatch::Report(value->failure, value->key, value->name);
  const DamagedValues::Damage* damage = damaged_->Meet(watch);
  if (damage == nullptr || (!damage->lost && !damage->overdue) || IsGivenUp(*value)) return false;
  given_up_ = std::move(value);
  return true;
}

}  // namespace rasputin::range
