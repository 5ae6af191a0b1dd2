// See piece_writer.h.

#include "client/cli/archive/piece_writer.h"

#include <utility>
#include <vector>

#include "client/cli/archive/threads.h"

namespace rasputin::client::backup {
namespace {

// A restore of other collections need not read a larger piece.
constexpr uint64_t kSmallPieceBytesMax = 256 << 10;
constexpr size_t kFilesUnderWayMax = 2;

}  // namespace

PieceWriter::~PieceWriter() {
  AwaitFiles(0);
  std::vector<std::string> names;
  while (names.size() < piece_.run().files())
    names.push_back(FileOfRun(piece_.run().name(), names.size()));
  // Otherwise the next command that continues the backup removes them.
  if (!names.empty()) archive_->storage()->Remove(names).IgnoreError();
}

absl::Status PieceWriter::Add(const Record& record) {
  if (!status_.ok()) return status_;
  EncodeRecord(record, piece_.mutable_encoded());
  piece_.set_records(piece_.records() + 1);
  if (piece_.encoded().size() < kFileBytes) return status_;
  BeginFile();
  piece_.mutable_encoded()->reserve(kFileBytes + kSmallPieceBytesMax);
  return status_;
}

void PieceWriter::BeginFile() {
  AwaitFiles(kFilesUnderWayMax - 1);
  archive::v1::Run& run = *piece_.mutable_run();
  if (run.files() == 0) run.set_name(name_.NewRun());
  piece_.set_bytes(piece_.bytes() + piece_.encoded().size());
  archive_->uploads().acquire();
  auto put = [this, name = FileOfRun(run.name(), run.files()),
              content = std::exchange(*piece_.mutable_encoded(), {})]() mutable {
    absl::Status status = archive_->Put(name, std::exchange(content, {}));
    archive_->uploads().release();
    return status;
  };
  under_way_.push_back(Spawn("backup-write", std::move(put)));
  run.set_files(run.files() + 1);
}

void PieceWriter::AwaitFiles(size_t left) {
  for (; under_way_.size() > left; under_way_.pop_front()) status_.Update(under_way_.front().get());
}

absl::StatusOr<Piece> PieceWriter::Finish(uint64_t number, uint64_t after, uint64_t to) {
  if (piece_.encoded().size() > (piece_.has_run() ? 0 : kSmallPieceBytesMax)) BeginFile();
  AwaitFiles(0);
  if (!status_.ok()) return status_;
  piece_.mutable_encoded()->shrink_to_fit();
  piece_.set_bytes(piece_.bytes() + piece_.encoded().size());
  piece_.set_number(number);
  piece_.set_after(after);
  piece_.set_to(to);
  return std::exchange(piece_, {});
}

absl::Status AppendFile(Archive* archive, const google::protobuf::MessageLite& content,
                        archive::v1::Run* run) {
  absl::Status status =
      archive->Put(FileOfRun(run->name(), run->files()), content.SerializeAsString());
  if (status.ok()) run->set_files(run->files() + 1);
  return status;
}

}  // namespace rasputin::client::backup
