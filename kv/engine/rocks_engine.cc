// See rocks_engine.h. Besides RocksDB's files, the directory holds the file FORMAT. It is written
// first and marks the directory as Rasputin's.

#include "kv/engine/rocks_engine.h"

#include <errno.h>
#include <glog/logging.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/options.h>
#include <rocksdb/rate_limiter.h>
#include <rocksdb/snapshot.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/table_properties_collectors.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "absl/types/span.h"
#include "api/text/reason.h"
#include "kv/engine/engine_view.h"
#include "kv/engine/reread.h"
#include "kv/engine/rocks_caches.h"
#include "kv/engine/rocks_compactions.h"
#include "kv/engine/rocks_files.h"
#include "kv/engine/rocks_flush.h"
#include "kv/engine/rocks_ingest.h"
#include "kv/engine/rocks_iterator.h"
#include "kv/engine/rocks_lookup.h"
#include "kv/engine/rocks_memtable.h"
#include "kv/engine/rocks_overlay.h"
#include "kv/engine/rocks_purge.h"
#include "kv/engine/rocks_read_watch.h"
#include "kv/engine/rocks_reclaim.h"
#include "kv/engine/rocks_row_cache.h"
#include "kv/engine/rocks_status.h"
#include "kv/engine/rocks_throttle.h"
#include "kv/engine/rocks_verify.h"
#include "kv/engine/rocks_version.h"
#include "kv/engine/rocks_write_back.h"

namespace rasputin::kv {
namespace {

constexpr char kFormatFile[] = "/FORMAT";
constexpr char kCurrentFile[] = "/CURRENT";
constexpr char kStagingDirectory[] = "/staged";
constexpr char kFlushFile[] = "/flush.sst";  // It lies in the staging directory.
constexpr const char* kTheFolder = api::PhraseOf(api::Reason::kEngineFolder);
constexpr char kFormatText[] = "rasputin engine, format 1\n";
// In this format, rows may name values in bulk files.
constexpr char kSeparatedFormatText[] = "rasputin engine, format 2\n";
// With this many bloom filter bits per key, about 1% of lookups of missing keys read a block.
constexpr double kBloomBits = 10;
// Opening writes a few small files and cannot wait for space, so it needs this much to be free.
constexpr uint64_t kFreeBytesToOpen = 1 << 20;
// A flush on close or before an ingest needs this much free space beyond the unflushed bytes.
// It is less with the small memtables of a small disk, where an ingest may be what frees space.
constexpr uint64_t kFreeBytesToClose = 16 << 20;
// Each table of level 0 may hold a version of every busy key, and scans step over all versions.
constexpr int kLevel0TablesToCompact = 3;
// A compaction of level 0 rewrites the whole base level, and RocksDB prefers it by the number of
// tables. With few small ones the base level is never emptied, and each compaction takes longer.
// So memtables from this size on wait for more tables, up to two thirds of the base level.
constexpr uint64_t kGatheredMemtableBytesMin = 8 << 20;
constexpr int kLevel0TablesToCompactMax = 10;
// Readers step over each deleted key until a compaction removes it. A table is therefore compacted
// at once if any kDeletionWindowKeys consecutive keys include kDeletionsPerWindowMax deletions.
constexpr size_t kDeletionWindowKeys = 4096;
constexpr size_t kDeletionsPerWindowMax = 3072;

// The base level grows with memtables beyond the default, and so still holds several flushes.
uint64_t BaseLevelBytes(const RocksOptions& options) {
  const uint64_t percent = 100 * options.memtable_bytes / RocksOptions().memtable_bytes;
  return 4 * options.table_bytes * std::max<uint64_t>(percent, 100) / 100;
}

int Level0TablesToCompact(const RocksOptions& options) {
  if (options.memtable_bytes < kGatheredMemtableBytesMin) return kLevel0TablesToCompact;
  const uint64_t gathered_bytes = options.table_bytes * 11 / 4;
  return static_cast<int>(std::clamp<uint64_t>(gathered_bytes / options.memtable_bytes,
                                               kLevel0TablesToCompact, kLevel0TablesToCompactMax));
}

absl::Status ReadOnlyError() { return absl::FailedPreconditionError("the engine is read-only"); }

// Replaces the file FORMAT atomically and durably.
rocksdb::Status WriteFormat(const std::string& folder, const char* text, rocksdb::Env* env) {
  const std::string path = folder + kFormatFile;
  const std::string staged = path + ".new";
  rocksdb::Status status = rocksdb::WriteStringToFile(env, text, staged, /*should_sync=*/true);
  if (status.ok()) status = env->RenameFile(staged, path);
  std::unique_ptr<rocksdb::Directory> directory;
  if (status.ok()) status = env->NewDirectory(folder, &directory);
  return status.ok() ? directory->Fsync() : status;
}

// A read under NoWait opens no table, and RocksDB opens only 16 at its start and new ones only
// while it has few. This opens the others, if all can stay open. An estimate of a table's own span
// needs its index and reads no row.
void OpenTables(rocksdb::DB* db) {
  std::vector<rocksdb::LiveFileMetaData> tables;
  db->GetLiveFilesMetaData(&tables);
  if (static_cast<int>(tables.size()) > db->GetDBOptions().max_open_files / 4 * 3) return;
  for (const rocksdb::LiveFileMetaData& table : tables) {
    const rocksdb::Range span(table.smallestkey, table.largestkey);
    uint64_t bytes = 0;
    db->GetApproximateSizes(&span, 1, &bytes).PermitUncheckedError();
  }
}

// The environments through which one engine reaches its files (see rocks_files.h).
struct Environments {
  std::shared_ptr<FileWaits> waits = std::make_shared<FileWaits>();
  std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(
      NewWaitingFileSystem(rocksdb::Env::Default()->GetFileSystem(), waits));
  // Staged files do not wait for space. A full disk is an immediate error for them.
  std::unique_ptr<rocksdb::Env> staging_env = rocksdb::NewCompositeEnv(NewWaitingFileSystem(
      rocksdb::Env::Default()->GetFileSystem(), std::make_shared<FileWaits>()));
};

rocksdb::Options StagingOptions(const rocksdb::DB& db, const Environments& files) {
  rocksdb::Options options = db.GetOptions();
  options.env = files.staging_env.get();
  options.rate_limiter = nullptr;  // The limit is meant for background writes only.
  return options;
}

// Everything that background threads use. Each part needs those before it.
struct Parts {
  Parts(Environments environments, std::shared_ptr<RocksCaches> shared_caches,
        std::unique_ptr<rocksdb::DB> opened, const RocksOptions& options)
      : read_only(options.read_only),
        files(std::move(environments)),
        caches(std::move(shared_caches)),
        db(std::move(opened)),
        write_back(
            options.memtable_bytes, caches->rows(),
            [this](const Memtable& memtable) { return Flush(memtable); }, options.cached_space),
        reclaim(db.get(), &write_back, files.waits.get(), options.reclaim_bytes_min) {}

  absl::Status Flush(const Memtable& memtable) {
    if (read_only) return ReadOnlyError();
    ++table_changes;
    const std::string path = absl::StrCat(db->GetName(), kStagingDirectory, kFlushFile);
    absl::Status status = before_flush ? before_flush() : absl::OkStatus();
    if (status.ok())
      status = FlushMemtable(memtable, path, room != DiskRoom::kAmple, db.get(), files.waits.get());
    if (status.ok()) OpenTables(db.get());
    if (memtable.counts().deletions > kDeletionsPerWindowMax) reclaim.LookForDeletions();
    return status;
  }

  std::function<absl::Status()> before_flush;
  std::atomic<DiskRoom> room{DiskRoom::kAmple};
  std::atomic<uint64_t> table_changes{0};  // It grows before each flush and each ingest.
  const bool read_only;
  const Environments files;
  const std::shared_ptr<RocksCaches> caches;
  const std::unique_ptr<rocksdb::DB> db;
  const RocksLookup tables{db.get(), caches.get()};
  WriteBack write_back;
  RocksReclaim reclaim;
};

// Lays views of the memtables over a snapshot of the tables. The class is thread-safe.
class RocksView final : public EngineView {
 public:
  RocksView(const Engine* engine, const Parts* parts)
      : engine_(engine), parts_(parts), table_changes_(parts->table_changes) {
    memtables_ = parts->write_back.NewViews([this] { snapshot_.emplace(db_); });
  }

  RowCache::Result Get(absl::string_view key) const override {
    const HashedKey hashed(key);
    for (auto view = memtables_.rbegin(); view != memtables_.rend(); ++view) {
      const RowIndex::Row* const row = (*view)->index().Find(hashed);
      const Memtable::Entry entry = row == nullptr ? Memtable::Entry() : (*view)->Read(*row);
      if (entry.value.has_value()) return std::optional<std::string>(*entry.value);
      if (entry.known || (*view)->deleted().Find(key) != nullptr) {
        return std::optional<std::string>();
      }
    }
    // The row cache mirrors the newest tables. Those are the view's until the next change begins.
    if (parts_->table_changes == table_changes_) {
      RowCache* const cache = parts_->caches->rows();
      std::optional<RowCache::Result> row = cache->Find(hashed);
      if (!row.has_value()) row = cache->Load(hashed, [&] { return parts_->tables.Get(key); });
      if (parts_->table_changes == table_changes_) return *std::move(row);
    }
    return parts_->tables.Get(key, snapshot_->snapshot());
  }

  std::unique_ptr<EngineIterator> NewIterator(absl::string_view begin,
                                              absl::string_view end) const override {
    return NewPausingIterator(begin, end, 0);
  }

  std::unique_ptr<EngineIterator> NewPausingIterator(absl::string_view begin, absl::string_view end,
                                                     uint64_t passes_max) const override {
    std::unique_ptr<EngineIterator> rows = std::make_unique<RocksIterator>(
        db_, begin, end, passes_max, /*fill_cache=*/true, snapshot_->snapshot());
    for (const std::shared_ptr<const Memtable::View>& view : memtables_) {
      rows = std::make_unique<OverlayIterator>(view, std::move(rows), begin, end, passes_max);
    }
    return rows;
  }

  uint64_t ApproximateBytes(absl::string_view begin, absl::string_view end) const override {
    return engine_->ApproximateBytes(begin, end);
  }

 private:
  const Engine* const engine_;
  const Parts* const parts_;
  rocksdb::DB* const db_ = parts_->db.get();
  const uint64_t table_changes_;
  mutable std::optional<rocksdb::ManagedSnapshot> snapshot_;  // Its accessor is not const.
  std::vector<std::shared_ptr<const Memtable::View>> memtables_;
};

class RocksEngine : public Engine {
 public:
  RocksEngine(std::unique_ptr<Parts> parts, std::shared_ptr<RocksThrottle> throttle,
              const RocksOptions& options)
      : parts_(std::move(parts)),
        throttle_(std::move(throttle)),
        on_written_(options.on_written),
        flush_on_close_(options.flush_on_close),
        blocking_(options.blocking),
        flush_margin_bytes_(std::min(kFreeBytesToClose, options.memtable_bytes / 3)),
        leave_free_bytes_(options.staging_leaves_free_bytes),
        reclaim_bytes_min_(options.reclaim_bytes_min) {}

  ~RocksEngine() override {
    const auto stuck = [this] { return IsStuck(); };
    const bool stopped = reclaim_->Stop(stuck);
    if (stopped && flush_on_close_ && HasSpaceToFlush()) FlushAndWait().IgnoreError();
    if (!write_back_->Stop(stuck) || !stopped || IsStuck()) {
      // Closing would block on a thread that waits for space, so the database is leaked instead.
      // The process is about to end, and unflushed writes will be applied again from the log.
      parts_.release();
      return;
    }
    db_->Close().PermitUncheckedError();
  }

  absl::Status Write(const EngineBatch& batch) override {
    if (batch.Empty()) return absl::OkStatus();
    const uint64_t began_ns = on_written_ ? db_->GetEnv()->NowNanos() : 0;
    absl::Status status = throttle_->Admit(db_);
    // Without room, compactions can only catch up after deletions.
    if (absl::IsResourceExhausted(status) &&
        (blocking_ || room_ == DiskRoom::kFull || LacksRoomToCompact()))
      status = absl::OkStatus();
    if (status.ok()) status = write_back_->Write(batch);
    if (blocking_ && absl::IsResourceExhausted(status)) {
      status = FlushAndWait();
      if (status.ok()) status = write_back_->Write(batch);
    }
    if (status.ok()) Reclaim(batch);
    if (status.ok() && on_written_) {
      on_written_(std::chrono::nanoseconds(db_->GetEnv()->NowNanos() - began_ns));
    }
    return status;
  }

  absl::StatusOr<std::optional<std::string>> Get(absl::string_view key) const override {
    return write_back_->Get(key, [&] { return GetPersisted(key); });
  }

  std::vector<RowCache::Result> GetMany(absl::Span<const absl::string_view> keys) const override {
    std::vector<RowCache::Result> rows;
    rows.reserve(keys.size());
    std::vector<absl::string_view> missed;
    std::vector<size_t> places;
    for (const absl::string_view key : keys) {
      std::optional<RowCache::Result> known = write_back_->Find(HashedKey(key));
      if (!known.has_value()) {
        missed.push_back(key);
        places.push_back(rows.size());
      }
      rows.push_back(std::move(known).value_or(std::optional<std::string>()));
    }
    if (missed.empty()) return rows;
    RowCache* const cache = parts_->caches->rows();
    const uint64_t generation = cache->generation();
    std::vector<RowCache::Result> found = parts_->tables.GetMany(missed);
    for (size_t i = 0; i < missed.size(); ++i) {
      cache->Offer(HashedKey(missed[i]), found[i], generation);
      rows[places[i]] = std::move(found[i]);
    }
    return rows;
  }

  std::shared_ptr<const Engine> NewView() const override {
    return std::make_shared<RocksView>(this, parts_.get());
  }

  std::unique_ptr<EngineIterator> NewIterator(absl::string_view begin,
                                              absl::string_view end) const override {
    return Iterate(begin, end, 0);
  }

  std::unique_ptr<EngineIterator> NewPausingIterator(absl::string_view begin, absl::string_view end,
                                                     uint64_t passes_max) const override {
    CHECK_GT(passes_max, 0u);
    return Iterate(begin, end, passes_max);
  }

  absl::Status StartFlush() override { return write_back_->StartFlush(); }

  // RocksDB's own memtable is never written, so all that RocksDB has is durable.
  absl::StatusOr<std::optional<std::string>> GetPersisted(absl::string_view key) const override {
    return parts_->tables.Get(key);
  }

  bool OutOfSpace() const override { return WaitsForSpace() || LacksRoomToCompact(); }

  void SetDiskRoom(DiskRoom room) override {
    if (room_.exchange(room) == room || parts_->read_only) return;
    reclaim_->SetShortOfSpace(room != DiskRoom::kAmple);
  }

  EngineDebt Debt() const override {
    EngineDebt debt = throttle_->debt();
    debt.pressure = std::max(debt.pressure, write_back_->Pressure());
    debt.reads = files_.waits->reads.count;
    debt.read_ns = files_.waits->reads.ns;
    return debt;
  }

  uint64_t UnflushedBytes() const override { return write_back_->UnflushedBytes(); }

  uint64_t BytesAwaitingFlush() const override { return write_back_->BytesAwaitingFlush(); }

  absl::StatusOr<std::unique_ptr<EngineIngest>> NewIngest(std::vector<KeySpan> spans) override {
    if (parts_->read_only) return ReadOnlyError();
    const rocksdb::Options options = StagingOptions(*db_, files_);
    const std::string prefix = absl::StrCat(db_->GetName(), kStagingDirectory, "/", ++staged_, "-");
    return std::unique_ptr<EngineIngest>(
        std::make_unique<RocksIngest>(options, prefix, leave_free_bytes_, std::move(spans)));
  }

  bool HasRoomToStage(uint64_t bytes) const override {
    uint64_t free = 0;
    if (!files_.staging_env->GetFreeSpace(db_->GetName(), &free).ok()) return true;
    return free >= leave_free_bytes_ && free - leave_free_bytes_ >= bytes;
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
      const bool is_small = BytesInTables(span.begin, span.end) < reclaim_bytes_min_;
      if (is_small && room_ == DiskRoom::kAmple) continue;
      replaced.push_back(span);
    }
    ++parts_->table_changes;
    absl::Status status = write_back_->Replace(ingest->spans(), [&] {
      return ToIngestStatus(IngestTables(ingest->tables(), db_), "putting rows in place");
    });
    if (!status.ok()) return status;
    for (KeySpan& span : replaced) reclaim_->Add(std::move(span.begin), std::move(span.end));
    return absl::OkStatus();
  }

  uint64_t ApproximateBytes(absl::string_view begin, absl::string_view end) const override {
    return BytesInTables(begin, end) + write_back_->ApproximateBytes(begin, end);
  }

  void SetBeforeFlush(std::function<absl::Status()> step) override {
    parts_->before_flush = std::move(step);
  }

  absl::Status MarkSeparated() override {
    if (parts_->read_only) return ReadOnlyError();
    const rocksdb::Status status =
        WriteFormat(db_->GetName(), kSeparatedFormatText, files_.staging_env.get());
    if (LacksDescriptors(status)) return absl::UnavailableError(status.ToString());
    return ToStatus(status, "writing the engine's format");
  }

  absl::StatusOr<uint64_t> VerifyNext(std::string* last) const {
    const std::optional<rocksdb::LiveFileMetaData> table =
        FindTable([last](const std::string& name) { return name > *last; });
    *last = table.has_value() ? table->name : "";
    if (!table.has_value()) return 0;
    const std::string path = absl::StrCat(table->db_path, table->name);
    const rocksdb::Status status = VerifyTable(path);
    if (status.ok()) return table->size;
    // A compaction may have removed the table in the meantime.
    if (!FindTable([last](const std::string& name) { return name == *last; }).has_value()) return 0;
    return ToStatus(status, absl::StrCat("checking ", path));
  }

  std::vector<std::string> ListMissing() const {
    std::vector<std::string> missing = ListLivePaths();
    std::erase_if(missing, [this](const std::string& path) {
      return !db_->GetEnv()->FileExists(path).IsNotFound();
    });
    if (missing.empty()) return missing;
    // A compaction may have removed a file in the meantime.
    const std::vector<std::string> live = ListLivePaths();
    std::erase_if(missing, [&live](const std::string& path) {
      return !std::binary_search(live.begin(), live.end(), path);
    });
    return missing;
  }

 private:
  // Returns the tables and the manifest, sorted. The engine opens without its file of options.
  std::vector<std::string> ListLivePaths() const {
    std::vector<std::string> paths;
    uint64_t manifest_bytes = 0;
    if (!db_->GetLiveFiles(paths, &manifest_bytes, /*flush_memtable=*/false).ok()) return {};
    std::erase_if(paths, [](const auto& name) { return absl::StartsWith(name, "/OPTIONS"); });
    for (std::string& path : paths) path.insert(0, db_->GetName());
    std::sort(paths.begin(), paths.end());
    return paths;
  }

  // Reports the batch's deletions, so that their disk space is reclaimed.
  void Reclaim(const EngineBatch& batch) {
    for (const EngineBatch::Edit& edit : batch.edits()) {
      if (edit.kind == EngineBatch::Edit::Kind::kDelete) reclaim_->AddKey(edit.key);
      const bool deletes = edit.kind == EngineBatch::Edit::Kind::kDeleteRange;
      if (deletes && edit.key < edit.value) reclaim_->Add(edit.key, edit.value);
    }
  }

  uint64_t BytesInTables(absl::string_view begin, absl::string_view end) const {
    static constexpr char kBeyondAll[] = "\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff";
    rocksdb::SizeApproximationOptions options;
    options.include_files = true;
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

  bool WaitsForSpace() const { return files_.waits->waiting > 0; }

  // The next attempt of a compaction that gave up may take minutes to fail. Writes in that time
  // would only make it larger, so the disk counts as full until level 0 is no longer due.
  bool LacksRoomToCompact() const {
    uint64_t until_ns = files_.waits->cramped_until_ns;
    if (until_ns == 0) return false;
    if (files_.waits->IsCramped()) return true;
    throttle_->Measure(db_);
    if (throttle_->debt().level0_tables >= level0_tables_due_) return true;
    return !files_.waits->cramped_until_ns.compare_exchange_strong(until_ns, 0);
  }

  bool HasSpaceToFlush() const {
    uint64_t free = 0;
    if (!files_.env->GetFreeSpace(db_->GetName(), &free).ok()) return true;
    return !WaitsForSpace() && free >= UnflushedBytes() + flush_margin_bytes_;
  }

  // Returns whether a background thread waits for space or a descriptor, which may never come.
  bool IsStuck() const { return WaitsForSpace() || files_.waits->waiting_to_open > 0; }

  // Returns RESOURCE_EXHAUSTED if the flush has to wait for space; it then continues in the
  // background. Checking the free space first is not enough, because a quota may be exhausted.
  absl::Status FlushAndWait() {
    return write_back_->FlushAndWait([this] { return IsStuck(); });
  }

  std::unique_ptr<EngineIterator> Iterate(absl::string_view begin, absl::string_view end,
                                          uint64_t passes_max) const {
    return write_back_->NewIterator(begin, end, passes_max, [&] {
      return std::make_unique<RocksIterator>(db_, begin, end, passes_max);
    });
  }

  std::unique_ptr<Parts> parts_;
  const Environments& files_ = parts_->files;
  rocksdb::DB* const db_ = parts_->db.get();
  WriteBack* const write_back_ = &parts_->write_back;
  RocksReclaim* const reclaim_ = &parts_->reclaim;
  const std::shared_ptr<RocksThrottle> throttle_;
  const std::function<void(std::chrono::nanoseconds)> on_written_;
  const bool flush_on_close_;
  const bool blocking_;
  const uint64_t flush_margin_bytes_;
  const uint64_t leave_free_bytes_;
  const uint64_t reclaim_bytes_min_;
  const uint64_t level0_tables_due_ = db_->GetOptions().level0_file_num_compaction_trigger;
  std::atomic<DiskRoom>& room_ = parts_->room;
  uint64_t staged_ = 0;  // Numbers the staged files of this process.
};

rocksdb::BlockBasedTableOptions TableOptions() {
  rocksdb::BlockBasedTableOptions table;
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
  table.format_version = 5;  // [C-36]
  table.checksum = rocksdb::kXXH3;
  return table;
}

rocksdb::Options RocksDbOptions(const RocksOptions& options) {
  rocksdb::Options db;
  db.create_if_missing = !options.read_only;
  db.compression = rocksdb::kSnappyCompression;  // [C-36]
  db.max_background_flushes = 1;
  db.max_background_compactions = options.compaction_threads;
  db.max_subcompactions = options.subcompactions;
  db.level0_file_num_compaction_trigger = Level0TablesToCompact(options);
  const int further_tables = db.level0_file_num_compaction_trigger - kLevel0TablesToCompact;
  db.level0_slowdown_writes_trigger += 2 * further_tables;
  db.level0_stop_writes_trigger += 2 * further_tables;
  db.level_compaction_dynamic_level_bytes = true;
  db.target_file_size_base = options.table_bytes;
  db.max_bytes_for_level_base = BaseLevelBytes(options);
  db.table_properties_collector_factories.push_back(
      rocksdb::NewCompactOnDeletionCollectorFactory(kDeletionWindowKeys, kDeletionsPerWindowMax));
  db.bytes_per_sync = 1 << 20;
  // Otherwise the end of an iterator may delete all inputs of a compaction within a turn.
  db.avoid_unnecessary_blocking_io = true;
  db.max_open_files = options.open_tables_max;
  db.table_cache_numshardbits = 3;  // Smaller shards would close tables far below the limit.
  db.stats_dump_period_sec = 0;
  db.stats_persist_period_sec = 0;
  if (options.background_bytes_per_second_max > 0) {
    db.rate_limiter.reset(rocksdb::NewGenericRateLimiter(
        static_cast<int64_t>(options.background_bytes_per_second_max)));
  }
  return db;
}

absl::Status Unusable(const RocksOptions& options, const rocksdb::Status& status) {
  const std::string text =
      absl::StrCat(kTheFolder, options.path, " cannot be used (", status.ToString(),
                   "): check that it is a writable directory with free space");
  if (status.IsNoSpace() || IsCausedBy(status, ENOSPC)) return absl::ResourceExhaustedError(text);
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

// Returns whether a failure to open the database shows damage. The directory exists, so "not found"
// means that one of its files is missing. RocksDB also speaks of corruption if it cannot learn the
// size of a table for any other reason.
bool ShowsDamage(const rocksdb::Status& status) {
  if (IsGlitch(status)) return false;
  if (!status.IsCorruption()) return status.IsNotFound() || status.IsPathNotFound();
  const std::string text = status.ToString();
  return !absl::StrContains(text, ".sst: IO error: ") ||
         absl::StrContains(text, ".sst: IO error: No such file");
}

// Returns whether FORMAT names an unknown format, as opposed to being damaged. Formats 0, 3, 5, 6
// and 9 are never assigned, because they are one flipped bit away from 1 or 2.
bool IsOtherFormat(absl::string_view text) {
  const absl::string_view known(kFormatText);
  const absl::string_view title = known.substr(0, known.rfind(' ') + 1);
  if (!absl::ConsumePrefix(&text, title) || !absl::ConsumeSuffix(&text, "\n")) return false;
  uint32_t format = 0;
  if (!absl::SimpleAtoi(text, &format)) return false;
  return format != 0 && format != 3 && format != 5 && format != 6 && format != 9;
}

// RocksDB treats a directory without CURRENT as new and removes the files in it. That is only right
// after an interrupted first start, which leaves at most the first MANIFEST.
absl::Status CheckCurrentIsThere(const RocksOptions& options, rocksdb::Env* env) {
  rocksdb::Status status = env->FileExists(options.path + kCurrentFile);
  if (status.ok()) return absl::OkStatus();
  std::vector<std::string> children;
  if (status.IsNotFound()) status = env->GetChildren(options.path, &children);
  if (!status.ok()) return Unusable(options, status);
  for (const std::string& child : children) {
    const bool later = absl::StartsWith(child, "MANIFEST-") && child != "MANIFEST-000001";
    if (!later && !absl::EndsWith(child, ".sst")) continue;
    return absl::DataLossError(absl::StrCat(
        kTheFolder, options.path, " is damaged: CURRENT is missing but ", child, " is there"));
  }
  return absl::OkStatus();
}

// Checks that the directory is Rasputin's. A missing or empty directory is given a FORMAT file.
absl::Status ClaimDirectory(const RocksOptions& options, rocksdb::Env* env) {
  const std::string format_path = options.path + kFormatFile;
  std::string format;
  rocksdb::Status status;
  if (!options.read_only) status = env->CreateDirIfMissing(options.path);
  if (!status.ok()) return Unusable(options, status);
  status = rocksdb::ReadFileToString(env, format_path, &format);
  if (status.ok()) {
    if (format == kFormatText || format == kSeparatedFormatText) return absl::OkStatus();
    if (!IsOtherFormat(format) && env->FileExists(options.path + kCurrentFile).ok()) {
      return absl::DataLossError(options.path + api::PhraseOf(api::Reason::kFormatDamaged));
    }
    return absl::FailedPreconditionError(
        absl::StrCat(kTheFolder, options.path, " says '",
                     absl::StripSuffix(absl::string_view(format).substr(0, 60), "\n"),
                     "'; this program knows '", absl::StripSuffix(kSeparatedFormatText, "\n"),
                     "': use the program that wrote it, or a newer one"));
  }
  if (!status.IsNotFound() && !status.IsPathNotFound()) return Unusable(options, status);
  std::vector<std::string> children;
  status = env->GetChildren(options.path, &children);
  if (!status.ok()) return Unusable(options, status);
  for (const std::string& child : children) {
    if (child == "." || child == ".." || child == "FORMAT.new") continue;
    // A volume keeps these when its store is set aside, and `bulk` may be a mount point.
    if (child == "lost+found" || absl::StartsWith(child, "quarantined-")) continue;
    // A new engine would delete the values there, which belong to a state that is not mounted.
    const auto has_values = [](const std::string& name) {
      return std::ranges::all_of(name, absl::ascii_isdigit);
    };
    if (std::vector<std::string> names; child == "bulk" &&
                                        env->GetChildren(options.path + "/bulk", &names).ok() &&
                                        std::ranges::none_of(names, has_values))
      continue;
    return absl::FailedPreconditionError(
        absl::StrCat(kTheFolder, options.path, " holds ", child,
                     " and no FORMAT file: it is not Rasputin's; give an empty directory"));
  }
  if (!options.read_only) status = WriteFormat(options.path, kFormatText, env);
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

// A flush that was killed while it waited for space has left the last of it in a staged file.
void ClearStaging(const RocksOptions& options, rocksdb::Env* env) {
  rocksdb::FileLock* lock = nullptr;
  if (!env->LockFile(options.path + "/LOCK", &lock).ok()) return;
  PrepareStaging(options.path + kStagingDirectory, env).PermitUncheckedError();
  env->UnlockFile(lock).PermitUncheckedError();
}

// Staged files may only be removed once this process holds the directory's lock.
absl::Status PrepareWrites(const RocksOptions& options, const Environments& files,
                           rocksdb::DB* db) {
  const std::string folder = options.path + kStagingDirectory;
  const rocksdb::Status staging = PrepareStaging(folder, files.staging_env.get());
  if (!staging.ok()) return Unusable(options, staging);
  return LeaveSequenceZero(StagingOptions(*db, files), folder + "/0-", db);
}

absl::StatusOr<std::unique_ptr<Engine>> OpenOnce(const RocksOptions& options) {
  Environments files;
  rocksdb::Options db_options = RocksDbOptions(options);
  db_options.env = files.env.get();
  RocksPurge::Configure(&db_options);
  const auto caches = std::make_shared<RocksCaches>(options.block_cache_bytes, TableOptions());
  db_options.table_factory = caches;
  absl::Status claimed = ClaimDirectory(options, db_options.env);
  if (claimed.ok() && !options.read_only && !CheckSpace(options, db_options.env).ok()) {
    ClearStaging(options, files.staging_env.get());
    claimed = CheckSpace(options, db_options.env);
  }
  if (claimed.ok()) claimed = CheckCurrentIsThere(options, db_options.env);
  if (!claimed.ok()) return claimed;
  if (!options.read_only) db_options.info_log = NewInfoLog(options.path + "/LOG");
  const auto throttle = std::make_shared<RocksThrottle>(db_options);
  db_options.listeners = {NewCompactionWatcher(), throttle};
  std::unique_ptr<rocksdb::DB> opened;
  rocksdb::Status status = OpenDatabase(db_options, options.path, &opened, options.read_only);
  if (!kRocksDbChecksTableSizes && status.ok()) status = CheckTableSizes(opened.get());
  if (!status.ok()) {
    if (IsLocked(status)) {
      return absl::UnavailableError(
          absl::StrCat(kTheFolder, options.path,
                       " is in use by another process: stop it, or give another directory"));
    }
    if (ShowsDamage(status)) {
      return absl::DataLossError(
          absl::StrCat(kTheFolder, options.path, " is damaged: ", status.ToString()));
    }
    return Unusable(options, status);
  }
  if (!options.read_only) {
    if (absl::Status ready = PrepareWrites(options, files, opened.get()); !ready.ok()) return ready;
  }
  OpenTables(opened.get());
  throttle->Measure(opened.get());
  files.waits->may_wait = true;
  return std::unique_ptr<Engine>(std::make_unique<RocksEngine>(
      std::make_unique<Parts>(std::move(files), caches, std::move(opened), options), throttle,
      options));
}

}  // namespace

absl::StatusOr<std::unique_ptr<Engine>> OpenRocksEngine(const RocksOptions& options) {
  if (!ReadWatch::Works()) {
    return absl::FailedPreconditionError(
        "this program would not notice damaged tables, and opens none: build it with "
        "librocksdb-dev 7.8.3 of Debian 12, or with RASPUTIN_TOOLCHAIN=locked");
  }
  absl::StatusOr<std::unique_ptr<Engine>> engine = OpenOnce(options);
  const absl::Status first = engine.status();
  // RocksDB reads its new file OPTIONS back. From 8.8 on, a wrong read of it fails the opening.
  if (absl::StrContains(first.message(), "Unable to persist options")) return OpenOnce(options);
  if (!absl::IsDataLoss(first) && !absl::StrContains(first.message(), kGlitchText)) return engine;
  Uncache(options.path);  // [C-31]
  engine = OpenOnce(options);
  if (engine.ok()) ReportGlitch(options.path);
  return engine;
}

absl::StatusOr<uint64_t> VerifyNextTable(const Engine& engine, std::string* last) {
  return static_cast<const RocksEngine&>(engine).VerifyNext(last);
}

std::vector<std::string> ListMissingFiles(const Engine& engine) {
  return static_cast<const RocksEngine&>(engine).ListMissing();
}

}  // namespace rasputin::kv
