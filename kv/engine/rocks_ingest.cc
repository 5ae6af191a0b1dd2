// See rocks_ingest.h.

#include "kv/engine/rocks_ingest.h"

#include <errno.h>
#include <glog/logging.h>
#include <rocksdb/snapshot.h>
#include <rocksdb/sst_file_reader.h>

#include <list>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kv/engine/rocks_iterator.h"
#include "kv/engine/rocks_read_watch.h"
#include "kv/engine/rocks_status.h"
#include "kv/engine/rocks_verify.h"
#include "kv/engine/rocks_version.h"

namespace rasputin::kv {
namespace {

// The free space is checked each time this much has been staged.
constexpr uint64_t kSpaceCheckBytes = 1 << 20;
// The first files are as large as the engine's tables, so that a purge has room for one [C-35].
// Later ones are larger, because the store waits while the ingest opens and syncs each.
constexpr size_t kSmallStagedFilesMax = 64;
constexpr uint64_t kTablesPerStagedFile = 8;
// With this much free space, large files begin after so many bytes.
constexpr uint64_t kAmpleStagingRoomBytes = uint64_t{16} << 30;
constexpr uint64_t kSmallStagedBytes = 256 << 20;
// A smaller table opens quickly enough from the disk.
constexpr uint64_t kCachedTableBytesMin = 32 << 20;
// The search for a row under a new table gives up after so many deleted ones.
constexpr uint64_t kOverlapPassesMax = 100'000;

bool LacksSpace(const rocksdb::Status& status) {
  return status.IsNoSpace() || IsCausedBy(status, EDQUOT);
}

// Keeps the last block of a table in the block cache. RocksDB 7 aborts the process if it cannot
// read that block while it ingests the table.
class LastBlock {
 public:
  LastBlock(const rocksdb::Options& options, const rocksdb::ExternalSstFileInfo& table)
      : reader_(options), status_(reader_.Open(table.file_path)) {
    if (!status_.ok()) return;
    rows_.reset(reader_.NewIterator(rocksdb::ReadOptions()));
    rows_->Seek(table.largest_key);
    status_ = rows_->status();
  }
  const rocksdb::Status& status() const { return status_; }

 private:
  rocksdb::SstFileReader reader_;
  rocksdb::Status status_;
  std::unique_ptr<rocksdb::Iterator> rows_;
};

// Returns true only if `db` shows a row within the bounds of `table`.
bool LiesOverARow(const rocksdb::ExternalSstFileInfo& table, rocksdb::DB* db) {
  const auto has_row = [db](const std::string& begin, const std::string& end) {
    RocksIterator rows(db, begin, end, kOverlapPassesMax);
    rows.Seek(begin);
    return rows.Valid();
  };
  return (table.num_entries > 0 && has_row(table.smallest_key, table.largest_key + '\0')) ||
         (table.num_range_del_entries > 0 &&
          has_row(table.smallest_range_del_key, table.largest_range_del_key));
}

rocksdb::Status MoveIntoDatabase(const std::vector<rocksdb::ExternalSstFileInfo>& tables,
                                 rocksdb::DB* db) {
  CHECK(kRocksDbIngestsSeveralTables || tables.size() == 1);
  // A table that overlaps no other gets a sequence number only while a snapshot exists. Other
  // ingests hold none, since it would keep the next compaction from dropping replaced rows.
  const uint64_t sequence = db->GetLatestSequenceNumber();
  const bool needs_snapshot = sequence == 0 || (tables.size() == 1 && !LiesOverARow(tables[0], db));
  const ReadWatch watch;
  std::list<LastBlock> last_blocks;
  std::vector<std::string> paths;
  for (const rocksdb::ExternalSstFileInfo& table : tables) {
    paths.push_back(table.file_path);
    if (!kIsRocksDb7 || table.num_entries == 0) continue;
    const LastBlock& block = last_blocks.emplace_back(db->GetOptions(), table);
    if (!block.status().ok()) return block.status();
  }
  rocksdb::IngestExternalFileOptions options;
  options.move_files = true;
  options.write_global_seqno = false;
  std::optional<rocksdb::ManagedSnapshot> snapshot;
  if (needs_snapshot) snapshot.emplace(db);
  const rocksdb::Status status = db->IngestExternalFile(paths, options);
  CHECK(!status.ok() || db->GetLatestSequenceNumber() >= sequence + tables.size())
      << "[C-30] [C-36]";
  // RocksDB forgets a link that it could not sync. Allowing deletions makes it look for such files.
  if ((LacksSpace(status) || LacksDescriptors(status)) && db->DisableFileDeletions().ok()) {
    EnableFileDeletions(db).PermitUncheckedError();
  }
  return status;
}

}  // namespace

rocksdb::Status IngestTables(const std::vector<rocksdb::ExternalSstFileInfo>& tables,
                             rocksdb::DB* db) {
  rocksdb::Status status = ReadWatch::Judge(MoveIntoDatabase(tables, db));
  if (!status.IsCorruption() && !status.IsPathNotFound()) return status;
  // An ingest also reads the tables in use. Only a fault in those is damage [C-32].
  for (const rocksdb::ExternalSstFileInfo& table : tables) {
    if (IsSpoilt(table.file_path)) return GlitchIn(table.file_path);
  }
  return status;
}

absl::Status LeaveSequenceZero(const rocksdb::Options& options, std::string prefix,
                               rocksdb::DB* db) {
  if (db->GetLatestSequenceNumber() > 0) return absl::OkStatus();
  RocksIterator rows(db, "", "", /*passes_max=*/0);
  rows.Seek("");
  if (!rows.Valid()) return rows.status();
  const std::string key(rows.key());
  RocksIngest staged(options, std::move(prefix), /*leave_free_bytes=*/0, {{key, key + '\0'}});
  absl::Status written = staged.Put(key, rows.value());
  if (written.ok()) written = staged.Finish();
  if (!written.ok()) return written;
  // No compaction may see the snapshot that the ingest itself holds.
  CHECK(db->PauseBackgroundWork().ok());
  const rocksdb::Status ingested = IngestTables(staged.tables(), db);
  CHECK(db->ContinueBackgroundWork().ok());
  return ToIngestStatus(ingested, "opening the engine");
}

absl::Status ToIngestStatus(const rocksdb::Status& status, absl::string_view what) {
  const absl::Status converted = ToStatus(status, what);
  if (IsGlitch(status)) return absl::AbortedError(converted.message());
  if (!LacksSpace(status) && !LacksDescriptors(status)) return converted;
  return absl::ResourceExhaustedError(converted.message());
}

rocksdb::Status PrepareStaging(const std::string& directory, rocksdb::Env* env) {
  rocksdb::Status status = env->CreateDirIfMissing(directory);
  if (!status.ok()) return status;
  std::vector<std::string> names;
  status = env->GetChildren(directory, &names);
  for (const std::string& name : names) {
    if (!status.ok()) return status;
    if (name == "." || name == "..") continue;
    status = env->DeleteFile(absl::StrCat(directory, "/", name));
  }
  return status;
}

RocksIngest::RocksIngest(const rocksdb::Options& options, std::string prefix,
                         uint64_t leave_free_bytes, std::vector<KeySpan> spans)
    : options_(options),
      prefix_(std::move(prefix)),
      leave_free_bytes_(leave_free_bytes),
      spans_(std::move(spans)) {
  CheckSpans(spans_);
}

RocksIngest::~RocksIngest() {
  writer_.reset();
  cached_.clear();
  // Ingested files have been moved away, so deleting them fails harmlessly.
  for (const std::string& file : files_) options_.env->DeleteFile(file).PermitUncheckedError();
}

// A few rows are never refused. They remove a replica or show it dropped, and so free space.
absl::Status RocksIngest::CheckSpace(uint64_t bytes) {
  unchecked_bytes_ += bytes;
  if (unchecked_bytes_ < kSpaceCheckBytes) return absl::OkStatus();
  uint64_t free = 0;
  if (!options_.env->GetFreeSpace(prefix_.substr(0, prefix_.rfind('/')), &free).ok()) {
    return absl::OkStatus();
  }
  has_ample_room_ = free >= kAmpleStagingRoomBytes;
  if (free < leave_free_bytes_ || free - leave_free_bytes_ < unchecked_bytes_) {
    return absl::ResourceExhaustedError(absl::StrCat("the disk of the engine has ", free,
                                                     " bytes free; state that is received may "
                                                     "take all but ",
                                                     leave_free_bytes_,
                                                     ": free space, it is sent again"));
  }
  unchecked_bytes_ = 0;
  return absl::OkStatus();
}

absl::Status RocksIngest::OpenSpan() {
  const std::string& begin = spans_[spans_begun_++].begin;
  if (writer_ == nullptr) return OpenFile(begin);
  file_begin_ = begin;
  return absl::OkStatus();
}

absl::Status RocksIngest::OpenFile(absl::string_view begin) {
  file_begin_ = std::string(begin);
  writer_ = std::make_unique<rocksdb::SstFileWriter>(rocksdb::EnvOptions(options_), options_);
  files_.push_back(absl::StrCat(prefix_, files_.size(), ".sst"));
  return NoteLoss(writer_->Open(files_.back()), "staging rows");
}

absl::Status RocksIngest::CloseSpan() {
  if (writer_ == nullptr) return absl::OkStatus();
  const std::string& end = spans_[spans_begun_ - 1].end;
  if (kRocksDbIngestsSeveralTables || spans_begun_ == spans_.size()) return CloseFile(end);
  return NoteLoss(writer_->DeleteRange(file_begin_, end), "completing a staged span");
}

absl::Status RocksIngest::CloseFile(absl::string_view end) {
  rocksdb::Status status = writer_->DeleteRange(file_begin_, ToSlice(end));
  if (status.ok()) status = writer_->Finish(&tables_.emplace_back());
  writer_.reset();
  if (!status.ok()) return NoteLoss(status, "completing a staged file");
  closed_bytes_ += tables_.back().file_size;
  CacheLastTable();
  return absl::OkStatus();
}

// RocksDB gives each file of an ingest a sequence number if any two overlap [C-36]. So a last file
// repeats what the first one says about one key.
absl::Status RocksIngest::AddOverlap() {
  has_overlap_ = true;
  const std::string& key = spans_.front().begin;
  if (absl::Status opened = OpenFile(key); !opened.ok()) return opened;
  rocksdb::Status status =
      value_at_begin_.has_value() ? writer_->Put(key, *value_at_begin_) : writer_->Delete(key);
  if (status.ok()) status = writer_->Finish(&tables_.emplace_back());
  writer_.reset();
  return NoteLoss(status, "completing a staged file");
}

// A failure is left to the ingest, which opens the table again.
void RocksIngest::CacheLastTable() {
  if (tables_.back().file_size < kCachedTableBytesMin) return;
  const ReadWatch watch;
  if (!cached_.emplace_back(options_).Open(tables_.back().file_path).ok()) cached_.pop_back();
}

absl::Status RocksIngest::NoteLoss(const rocksdb::Status& status, absl::string_view what) {
  if (status.ok()) return absl::OkStatus();
  absl::Status converted = ToIngestStatus(status, what);
  lost_ = absl::AbortedError(absl::StrCat(converted.message(), "; the rows must be staged anew"));
  return converted;
}

absl::Status RocksIngest::Put(absl::string_view key, absl::string_view value) {
  CHECK(last_key_.empty() || absl::string_view(last_key_) < key) << "keys do not ascend";
  const std::string previous = std::exchange(last_key_, std::string(key));
  while (spans_begun_ == 0 || absl::string_view(spans_[spans_begun_ - 1].end) <= key) {
    CHECK_LT(spans_begun_, spans_.size()) << "a key outside of the spans";
    absl::Status status = CloseSpan();
    if (status.ok()) status = OpenSpan();
    if (!status.ok()) return status;
  }
  CHECK(absl::string_view(spans_[spans_begun_ - 1].begin) <= key) << "a key outside of the spans";
  const bool is_large = files_.size() > kSmallStagedFilesMax ||
                        (has_ample_room_ && closed_bytes_ >= kSmallStagedBytes);
  const uint64_t tables = is_large ? kTablesPerStagedFile : 1;
  if (kRocksDbIngestsSeveralTables && file_begin_ < previous &&
      writer_->FileSize() >= tables * options_.target_file_size_base) {
    // CompactFiles takes along each neighbour that shares a bound, so the files share none. The
    // last row needs no deletion beneath it.
    absl::Status status = CloseFile(previous);
    if (status.ok()) status = OpenFile(previous + '\0');
    if (!status.ok()) return status;
  }
  if (absl::Status status = CheckSpace(key.size() + value.size()); !status.ok()) return status;
  if (key == spans_.front().begin) value_at_begin_.emplace(value);
  // The writer would tell of a full disk only at the end of the span.
  const ReadWatch watch;
  const rocksdb::Status status = writer_->Put(ToSlice(key), ToSlice(value));
  return NoteLoss(LacksSpace(watch.failure()) ? watch.failure() : status, "staging a row");
}

absl::Status RocksIngest::Finish() {
  if (!lost_.ok()) return lost_;
  absl::Status status = CloseSpan();
  while (status.ok() && spans_begun_ < spans_.size()) {
    status = OpenSpan();
    if (status.ok()) status = CloseSpan();
  }
  if (status.ok() && tables_.size() > 1 && !has_overlap_) return AddOverlap();
  return status;
}

}  // namespace rasputin::kv
