// See rocks_engine.h. Besides RocksDB's files, the directory holds the file FORMAT. It is written
// first and marks the directory as Rasputin's.

#include "kv/engine/rocks_engine.h"

#include <errno.h>
#include <glog/logging.h>
#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/options.h>
#include <rocksdb/rate_limiter.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/table_properties_collectors.h>
#include <rocksdb/write_batch.h>

#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "kv/engine/rocks_files.h"
#include "kv/engine/rocks_ingest.h"
#include "kv/engine/rocks_iterator.h"
#include "kv/engine/rocks_read_watch.h"
#include "kv/engine/rocks_reclaim.h"
#include "kv/engine/rocks_status.h"

namespace rasputin::kv {
namespace {

constexpr char kFormatFile[] = "/FORMAT";
constexpr char kCurrentFile[] = "/CURRENT";
constexpr char kStagingDirectory[] = "/staged";
constexpr char kFormatText[] = "rasputin engine, format 1\n";
// The cache has only four shards: one thread does most lookups, and each shard must be large enough
// for its hot blocks.
constexpr int kCacheShardBits = 2;
// With this many bloom filter bits per key, about 1% of lookups of missing keys read a block.
constexpr double kBloomBits = 10;
// Opening writes a few small files and cannot wait for space, so it needs this much to be free.
constexpr uint64_t kFreeBytesToOpen = 1 << 20;
// A flush on close or before an ingest needs this much free space beyond the unflushed bytes.
constexpr uint64_t kFreeBytesToClose = 16 << 20;
constexpr int kFlushPollMicroseconds = 500;
// Readers step over each deleted key until a compaction removes it. A table is therefore compacted
// at once if any kDeletionWindowKeys consecutive keys include kDeletionsPerWindowMax deletions.
// Memtables are never compacted, so they are flushed after kDeletionsUnflushedMax deletions.
constexpr size_t kDeletionWindowKeys = 4096;
constexpr size_t kDeletionsPerWindowMax = 3072;
constexpr uint64_t kDeletionsUnflushedMax = 50'000;

rocksdb::Slice ToSlice(absl::string_view view) { return {view.data(), view.size()}; }

// The environments through which one engine reaches its files (see rocks_files.h).
struct Environments {
  std::shared_ptr<FileWaits> waits = std::make_shared<FileWaits>();
  std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(
      NewWaitingFileSystem(rocksdb::Env::Default()->GetFileSystem(), waits));
  // Staged files do not wait for space. A full disk is an immediate error for them.
  std::unique_ptr<rocksdb::Env> staging_env = rocksdb::NewCompositeEnv(NewWaitingFileSystem(
      rocksdb::Env::Default()->GetFileSystem(), std::make_shared<FileWaits>()));
};

class RocksEngine : public Engine {
 public:
  RocksEngine(std::unique_ptr<rocksdb::DB> db, const RocksOptions& options, Environments files)
      : files_(std::move(files)),
        db_(std::move(db)),
        reclaim_(std::make_unique<RocksReclaim>(db_.get(), options.reclaim_bytes_min)),
        flush_on_close_(options.flush_on_close),
        leave_free_bytes_(options.staging_leaves_free_bytes),
        reclaim_bytes_min_(options.reclaim_bytes_min) {
    write_.disableWAL = true;
    write_.no_slowdown = true;
    persisted_.read_tier = rocksdb::kPersistedTier;
  }

  ~RocksEngine() override {
    const bool stopped = reclaim_->Stop([this] { return IsStuck(); });
    if (stopped && flush_on_close_ && HasSpaceToFlush()) FlushAndWait().IgnoreError();
    if (!stopped || IsStuck()) {
      // Closing would block on a thread that waits for space, so the database is leaked instead.
      // The process is about to end, and unflushed writes will be applied again from the log.
      if (!stopped) reclaim_.release();
      new Environments(std::move(files_));
      db_.release();
      return;
    }
    reclaim_.reset();
    db_->Close().PermitUncheckedError();
  }

  absl::Status Write(const EngineBatch& batch) override {
    if (batch.Empty()) return absl::OkStatus();
    buffer_.Clear();
    rocksdb::Status status;
    bool deletes_spans = false;
    for (const EngineBatch::Edit& edit : batch.edits()) {
      switch (edit.kind) {
        case EngineBatch::Edit::Kind::kPut:
          status = buffer_.Put(edit.key, edit.value);
          break;
        case EngineBatch::Edit::Kind::kDelete:
          status = buffer_.Delete(edit.key);
          ++unflushed_deletions_;
          break;
        case EngineBatch::Edit::Kind::kDeleteRange:
          CHECK(!edit.value.empty()) << "a range deletion needs an end";
          // RocksDB refuses a range that ends before it begins; an empty one deletes nothing.
          if (edit.key < edit.value) status = buffer_.DeleteRange(edit.key, edit.value);
          deletes_spans = true;
          break;
      }
      if (!status.ok()) return ToStatus(status, "building an engine batch");
    }
    if (unflushed_deletions_ > kDeletionsUnflushedMax) {
      flush_wanted_ = true;
      reclaim_->LookForDeletions();
    }
    if (flush_wanted_) StartFlush().IgnoreError();  // After a failure the next write tries again.
    status = db_->Write(write_, &buffer_);
    if (status.ok() && (deletes_spans || buffer_.HasDelete())) Reclaim(batch);
    return ToStatus(status, "writing to the engine");
  }

  absl::StatusOr<std::optional<std::string>> Get(absl::string_view key) const override {
    return Read(rocksdb::ReadOptions(), key);
  }

  std::unique_ptr<EngineIterator> NewIterator(absl::string_view begin,
                                              absl::string_view end) const override {
    return std::make_unique<RocksIterator>(db_.get(), begin, end, 0);
  }

  std::unique_ptr<EngineIterator> NewPausingIterator(absl::string_view begin, absl::string_view end,
                                                     uint64_t passes_max) const override {
    CHECK_GT(passes_max, 0u);
    return std::make_unique<RocksIterator>(db_.get(), begin, end, passes_max);
  }

  // Each flush takes a memtable, and too many at once would stall writes. While a flush is running,
  // the next one is therefore left to a later Write or StartFlush.
  absl::Status StartFlush() override {
    flush_wanted_ = true;
    if (Property(rocksdb::DB::Properties::kNumImmutableMemTable) > 0) return absl::OkStatus();
    rocksdb::FlushOptions options;
    options.wait = false;
    options.allow_write_stall = true;  // Otherwise Flush would block while a stall is near.
    const rocksdb::Status status = db_->Flush(options);
    if (status.IsTryAgain()) return absl::OkStatus();  // A flush is already being scheduled.
    flush_wanted_ = !status.ok();
    if (status.ok()) unflushed_deletions_ = 0;
    return ToStatus(status, "starting a flush of the engine");
  }

  absl::StatusOr<std::optional<std::string>> GetPersisted(absl::string_view key) const override {
    return Read(persisted_, key);
  }

  bool OutOfSpace() const override { return files_.waits->waiting > 0; }

  uint64_t DelayedBytesPerSecond() const override {
    return Property(rocksdb::DB::Properties::kActualDelayedWriteRate);
  }

  uint64_t UnflushedBytes() const override {
    return Property(rocksdb::DB::Properties::kCurSizeAllMemTables);
  }

  absl::StatusOr<std::unique_ptr<EngineIngest>> NewIngest(std::vector<KeySpan> spans) override {
    rocksdb::Options options = db_->GetOptions();
    options.env = files_.staging_env.get();
    options.rate_limiter = nullptr;  // The limit is meant for background writes only.
    const std::string prefix = absl::StrCat(db_->GetName(), kStagingDirectory, "/", ++staged_, "-");
    return std::unique_ptr<EngineIngest>(
        std::make_unique<RocksIngest>(options, prefix, leave_free_bytes_, std::move(spans)));
  }

  // Earlier writes are flushed first, so that a crash leaves a prefix of all changes. Otherwise a
  // range's snapshot could survive a crash that loses the split which created the range.
  absl::Status Ingest(EngineIngest* staged) override {
    auto* const ingest = static_cast<RocksIngest*>(staged);
    if (!HasSpaceToFlush()) return absl::ResourceExhaustedError("the engine's disk is full");
    if (absl::Status status = ingest->Finish(); !status.ok()) return status;
    if (absl::Status status = FlushAndWait(); !status.ok()) return status;
    std::vector<KeySpan> replaced;
    for (const KeySpan& span : ingest->spans()) {
      if (BytesOf(span.begin, span.end, /*with_memtables=*/false) < reclaim_bytes_min_) continue;
      replaced.push_back(span);
    }
    rocksdb::IngestExternalFileOptions options;
    options.move_files = true;
    options.write_global_seqno = false;
    const rocksdb::Status status = db_->IngestExternalFile(ingest->files(), options);
    if (!status.ok()) return ToStatus(status, "putting rows in place");
    for (KeySpan& span : replaced) reclaim_->Add(std::move(span.begin), std::move(span.end));
    return absl::OkStatus();
  }

  uint64_t ApproximateBytes(absl::string_view begin, absl::string_view end) const override {
    return BytesOf(begin, end, /*with_memtables=*/true);
  }

  absl::StatusOr<uint64_t> VerifyNext(std::string* last) const {
    const std::optional<rocksdb::LiveFileMetaData> table =
        FindTable([last](const std::string& name) { return name > *last; });
    *last = table.has_value() ? table->name : "";
    if (!table.has_value()) return 0;
    const std::string path = absl::StrCat(table->db_path, table->name);
    rocksdb::Status status = VerifyTable(path, /*direct_reads=*/true);
    // Some file systems do not support direct reads.
    if (IsCausedBy(status, EINVAL)) status = VerifyTable(path, /*direct_reads=*/false);
    if (status.ok()) return table->size;
    // A compaction may have removed the table in the meantime.
    if (!FindTable([last](const std::string& name) { return name == *last; }).has_value()) return 0;
    return ToStatus(status, absl::StrCat("checking ", path));
  }

 private:
  static rocksdb::Status VerifyTable(const std::string& path, bool direct_reads) {
    rocksdb::BlockBasedTableOptions uncached;
    uncached.no_block_cache = true;
    rocksdb::Options options;
    options.use_direct_reads = direct_reads;
    options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(uncached));
    rocksdb::SstFileReader reader(options);
    const rocksdb::Status status = reader.Open(path);
    return status.ok() ? reader.VerifyChecksum() : status;
  }

  // Reports the batch's deletions, so that their disk space is reclaimed.
  void Reclaim(const EngineBatch& batch) {
    for (const EngineBatch::Edit& edit : batch.edits()) {
      if (edit.kind == EngineBatch::Edit::Kind::kDelete) reclaim_->AddKey(edit.key);
      const bool deletes = edit.kind == EngineBatch::Edit::Kind::kDeleteRange;
      if (deletes && edit.key < edit.value) reclaim_->Add(edit.key, edit.value);
    }
  }

  uint64_t BytesOf(absl::string_view begin, absl::string_view end, bool with_memtables) const {
    static constexpr char kBeyondAll[] = "\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff";
    rocksdb::SizeApproximationOptions options;
    options.include_files = true;
    options.include_memtables = with_memtables;
    const rocksdb::Range range(ToSlice(begin),
                               end.empty() ? rocksdb::Slice(kBeyondAll) : ToSlice(end));
    uint64_t bytes = 0;
    db_->GetApproximateSizes(options, db_->DefaultColumnFamily(), &range, 1, &bytes)
        .PermitUncheckedError();
    return bytes;
  }

  // Returns the live table with the lowest name that satisfies `wanted`.
  template <typename Wanted>
  std::optional<rocksdb::LiveFileMetaData> FindTable(const Wanted& wanted) const {
    std::vector<rocksdb::LiveFileMetaData> tables;
    db_->GetLiveFilesMetaData(&tables);
    std::optional<rocksdb::LiveFileMetaData> found;
    for (const rocksdb::LiveFileMetaData& table : tables) {
      const bool earlier = !found.has_value() || table.name < found->name;
      if (earlier && wanted(table.name)) found = table;
    }
    return found;
  }

  bool HasSpaceToFlush() const {
    uint64_t free = 0;
    if (!files_.env->GetFreeSpace(db_->GetName(), &free).ok()) return true;
    return !OutOfSpace() && free >= UnflushedBytes() + kFreeBytesToClose;
  }

  // Returns whether a thread of RocksDB waits for space or a descriptor, which may never come.
  bool IsStuck() const { return OutOfSpace() || files_.waits->waiting_to_open > 0; }

  // Returns RESOURCE_EXHAUSTED if the flush has to wait for space; it then continues in the
  // background. Checking the free space first is not enough, because a quota may be exhausted.
  absl::Status FlushAndWait() {
    rocksdb::FlushOptions options;
    options.allow_write_stall = true;
    options.wait = false;
    const rocksdb::Status begun = db_->Flush(options);
    if (!begun.ok() && !begun.IsTryAgain()) return ToStatus(begun, "flushing the engine");
    while (Property(rocksdb::DB::Properties::kNumImmutableMemTable) > 0 &&
           Property(rocksdb::DB::Properties::kBackgroundErrors) == 0) {
      if (IsStuck()) return absl::ResourceExhaustedError("the engine's disk is full");
      files_.env->SleepForMicroseconds(kFlushPollMicroseconds);
    }
    options.wait = true;  // The flush is over, so this call only fetches its error.
    unflushed_deletions_ = 0;
    return ToStatus(db_->Flush(options), "flushing the engine");
  }

  uint64_t Property(const std::string& name) const {
    uint64_t value = 0;
    db_->GetIntProperty(name, &value);
    return value;
  }

  absl::StatusOr<std::optional<std::string>> Read(const rocksdb::ReadOptions& options,
                                                  absl::string_view key) const {
    std::string value;
    const ReadWatch watch;
    const rocksdb::Status status = db_->Get(options, ToSlice(key), &value);
    if (!watch.failure().ok()) return ToReadStatus(watch.failure());
    if (status.IsNotFound()) return std::optional<std::string>();
    if (!status.ok()) return ToReadStatus(status);
    return std::optional<std::string>(std::move(value));
  }

  Environments files_;  // These must outlive the database.
  std::unique_ptr<rocksdb::DB> db_;
  std::unique_ptr<RocksReclaim> reclaim_;
  const bool flush_on_close_;
  const uint64_t leave_free_bytes_;
  const uint64_t reclaim_bytes_min_;
  uint64_t staged_ = 0;        // Numbers the staged files of this process.
  bool flush_wanted_ = false;  // Only the writing thread uses this field and the next.
  uint64_t unflushed_deletions_ = 0;
  rocksdb::WriteOptions write_;
  rocksdb::ReadOptions persisted_;
  rocksdb::WriteBatch buffer_;  // Write reuses it, and only one thread at a time writes.
};

rocksdb::Options RocksDbOptions(const RocksOptions& options) {
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = rocksdb::NewLRUCache(options.block_cache_bytes, kCacheShardBits);
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(kBloomBits));
  table.data_block_index_type = rocksdb::BlockBasedTableOptions::kDataBlockBinaryAndHash;
  // Indexes and filters are partitioned. A table of well compressed rows has an index of megabytes.
  // If that did not fit its cache shard, every lookup would read and decompress it again.
  table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  table.partition_filters = true;
  table.enable_index_compression = false;
  table.pin_top_level_index_and_filter = true;
  table.cache_index_and_filter_blocks = true;
  table.cache_index_and_filter_blocks_with_high_priority = true;
  table.pin_l0_filter_and_index_blocks_in_cache = true;
  table.format_version = 5;

  rocksdb::Options db;
  db.create_if_missing = true;
  db.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  db.write_buffer_size = options.memtable_bytes;
  db.max_background_jobs = options.background_jobs;
  db.allow_concurrent_memtable_write = false;  // There is only one writer.
  db.enable_write_thread_adaptive_yield = false;
  db.level_compaction_dynamic_level_bytes = true;
  db.target_file_size_base = options.table_bytes;
  db.max_bytes_for_level_base = 4 * options.table_bytes;
  db.table_properties_collector_factories.push_back(
      rocksdb::NewCompactOnDeletionCollectorFactory(kDeletionWindowKeys, kDeletionsPerWindowMax));
  db.bytes_per_sync = 1 << 20;
  db.max_open_files = options.open_tables_max;
  db.stats_dump_period_sec = 0;
  db.stats_persist_period_sec = 0;
  db.avoid_flush_during_shutdown = true;  // ~RocksEngine decides whether to flush.
  if (options.background_bytes_per_second_max > 0) {
    db.rate_limiter.reset(rocksdb::NewGenericRateLimiter(
        static_cast<int64_t>(options.background_bytes_per_second_max)));
  }
  return db;
}

absl::Status Unusable(const RocksOptions& options, const rocksdb::Status& status) {
  const std::string text =
      absl::StrCat("the engine directory ", options.path, " cannot be used (", status.ToString(),
                   "): check that it is a writable directory with free space");
  if (status.IsNoSpace()) return absl::ResourceExhaustedError(text);
  if (status.IsPathNotFound() || status.IsNotFound()) return absl::NotFoundError(text);
  if (IsCausedBy(status, EACCES) || IsCausedBy(status, EPERM)) {
    return absl::PermissionDeniedError(text);
  }
  return absl::InternalError(text);
}

// Returns whether opening failed because some process already has the directory open. It matches
// only the start and the end of the message, because the path in between may contain any text.
bool IsLocked(const rocksdb::Status& status) {
  if (!status.IsIOError() || status.getState() == nullptr) return false;
  const absl::string_view text = status.getState();
  if (absl::StartsWith(text, "lock hold by current process")) return true;
  const bool is_held = IsCausedBy(status, EAGAIN) || IsCausedBy(status, EACCES);
  return is_held && absl::StartsWith(text, "While lock file");
}

// Returns whether FORMAT names an unknown format, as opposed to being damaged. Formats 0, 3, 5 and
// 9 are never assigned, because they are one flipped bit away from 1.
bool IsOtherFormat(absl::string_view text) {
  const absl::string_view known(kFormatText);
  const absl::string_view title = known.substr(0, known.rfind(' ') + 1);
  if (!absl::ConsumePrefix(&text, title) || !absl::ConsumeSuffix(&text, "\n")) return false;
  uint32_t format = 0;
  if (!absl::SimpleAtoi(text, &format)) return false;
  return format != 0 && format != 3 && format != 5 && format != 9;
}

// RocksDB treats a directory without CURRENT as new and removes the files in it. That is only right
// after an interrupted first start, which leaves at most the first MANIFEST.
absl::Status CheckCurrentIsThere(const RocksOptions& options, rocksdb::Env* env) {
  if (env->FileExists(options.path + kCurrentFile).ok()) return absl::OkStatus();
  std::vector<std::string> children;
  const rocksdb::Status status = env->GetChildren(options.path, &children);
  if (!status.ok()) return Unusable(options, status);
  for (const std::string& child : children) {
    const bool later = absl::StartsWith(child, "MANIFEST-") && child != "MANIFEST-000001";
    if (!later && !absl::EndsWith(child, ".sst")) continue;
    return absl::DataLossError(absl::StrCat("the engine directory ", options.path,
                                            " is damaged: CURRENT is missing but ", child,
                                            " is there"));
  }
  return absl::OkStatus();
}

// Checks that the directory is Rasputin's. A missing or empty directory is given a FORMAT file.
absl::Status ClaimDirectory(const RocksOptions& options, rocksdb::Env* env) {
  const std::string format_path = options.path + kFormatFile;
  std::string format;
  rocksdb::Status status = env->CreateDirIfMissing(options.path);
  if (!status.ok()) return Unusable(options, status);
  status = rocksdb::ReadFileToString(env, format_path, &format);
  if (status.ok()) {
    if (format == kFormatText) return absl::OkStatus();
    if (!IsOtherFormat(format) && env->FileExists(options.path + kCurrentFile).ok()) {
      return absl::DataLossError(absl::StrCat(format_path, " is damaged"));
    }
    return absl::FailedPreconditionError(absl::StrCat(
        "the engine directory ", options.path, " says '",
        absl::StripSuffix(absl::string_view(format).substr(0, 60), "\n"), "'; this program knows '",
        absl::StripSuffix(kFormatText, "\n"), "': use the program that wrote it, or a newer one"));
  }
  if (!status.IsNotFound() && !status.IsPathNotFound()) return Unusable(options, status);
  std::vector<std::string> children;
  status = env->GetChildren(options.path, &children);
  if (!status.ok()) return Unusable(options, status);
  for (const std::string& child : children) {
    if (child == "." || child == ".." || child == "FORMAT.new") continue;
    return absl::FailedPreconditionError(
        absl::StrCat("the engine directory ", options.path, " holds ", child,
                     " and no FORMAT file: it is not Rasputin's; give an empty directory"));
  }
  const std::string staged = format_path + ".new";
  status = rocksdb::WriteStringToFile(env, kFormatText, staged, /*should_sync=*/true);
  if (status.ok()) status = env->RenameFile(staged, format_path);
  std::unique_ptr<rocksdb::Directory> directory;
  if (status.ok()) status = env->NewDirectory(options.path, &directory);
  if (status.ok()) status = directory->Fsync();
  return status.ok() ? absl::OkStatus() : Unusable(options, status);
}

absl::Status CheckSpace(const RocksOptions& options, rocksdb::Env* env) {
  uint64_t free = 0;
  if (!env->GetFreeSpace(options.path, &free).ok() || free >= kFreeBytesToOpen) {
    return absl::OkStatus();
  }
  return absl::ResourceExhaustedError(
      absl::StrCat("the disk of the engine directory ", options.path, " is full: ", free,
                   " bytes are free, opening needs ", kFreeBytesToOpen,
                   "; nothing is lost: free space, then start again"));
}

}  // namespace

absl::StatusOr<std::unique_ptr<Engine>> OpenRocksEngine(const RocksOptions& options) {
  if (!ReadWatch::Works()) {
    return absl::FailedPreconditionError(
        "this program would not notice damaged tables, and opens none: build it with "
        "librocksdb-dev 7.8.3 of Debian 12");
  }
  Environments files;
  rocksdb::Options db_options = RocksDbOptions(options);
  db_options.env = files.env.get();
  absl::Status claimed = ClaimDirectory(options, db_options.env);
  if (claimed.ok()) claimed = CheckSpace(options, db_options.env);
  if (claimed.ok()) claimed = CheckCurrentIsThere(options, db_options.env);
  if (!claimed.ok()) return claimed;
  db_options.info_log = NewInfoLog(options.path + "/LOG");
  rocksdb::DB* db = nullptr;
  const rocksdb::Status status = rocksdb::DB::Open(db_options, options.path, &db);
  if (!status.ok()) {
    if (IsLocked(status)) {
      return absl::UnavailableError(
          absl::StrCat("the engine directory ", options.path,
                       " is in use by another process: stop it, or give another directory"));
    }
    // The directory exists, so "not found" means that one of the database's files is missing.
    if (status.IsCorruption() || status.IsNotFound() || status.IsPathNotFound()) {
      return absl::DataLossError(
          absl::StrCat("the engine directory ", options.path, " is damaged: ", status.ToString()));
    }
    return Unusable(options, status);
  }
  std::unique_ptr<rocksdb::DB> opened(db);
  // Staged files may only be removed now that this process holds the directory's lock.
  const rocksdb::Status staging =
      PrepareStaging(options.path + kStagingDirectory, files.staging_env.get());
  if (!staging.ok()) return Unusable(options, staging);
  files.waits->may_wait = true;
  return std::unique_ptr<Engine>(
      std::make_unique<RocksEngine>(std::move(opened), options, std::move(files)));
}

absl::StatusOr<uint64_t> VerifyNextTable(const Engine& engine, std::string* last) {
  return static_cast<const RocksEngine&>(engine).VerifyNext(last);
}

}  // namespace rasputin::kv
