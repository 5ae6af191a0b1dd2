// See backup_reader.h.

#include "client/cli/archive/backup_reader.h"

#include <algorithm>
#include <deque>
#include <filesystem>
#include <future>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/cli/archive/file_name.h"
#include "client/cli/archive/index.h"
#include "client/cli/archive/legacy_format.h"
#include "client/cli/archive/pruning.h"
#include "client/cli/archive/threads.h"

namespace rasputin::client::backup {
namespace {

using archive::v1::Pieces;

// Small pieces are gathered up to this many bytes and then sorted by collection, so that a restore
// writes few batches.
constexpr uint64_t kGatheredBytesMax = 16 << 20;
// Files are fetched ahead, because each takes a round trip. Those of a journal are mostly small.
constexpr size_t kLargeFilesAhead = 2;
constexpr size_t kSmallFilesAhead = 8;
constexpr size_t kSmallFileBytesMax = 1 << 20;

class RunReader {
 public:
  RunReader(Archive* archive, const archive::v1::Run& run) : archive_(archive), run_(run) {}

  bool ended() const { return next_ == run_.files(); }
  // Names the file that Next has returned.
  std::string path() const { return archive_->PathOf(FileOfRun(run_.name(), next_ - 1)); }

  absl::StatusOr<std::string> Next() {
    while (ahead_.size() <= ahead_max_ && next_ + ahead_.size() < run_.files()) {
      const std::string name = FileOfRun(run_.name(), next_ + ahead_.size());
      ahead_.push_back(Spawn("backup-read", [this, name] { return archive_->Get(name); }));
    }
    absl::StatusOr<std::string> content = ahead_.front().get();
    ahead_.pop_front();
    ++next_;
    ahead_max_ =
        content.ok() && content->size() < kSmallFileBytesMax ? kSmallFilesAhead : kLargeFilesAhead;
    return content;
  }

  absl::Status Next(google::protobuf::MessageLite* message) {
    const absl::StatusOr<std::string> content = Next();
    if (!content.ok() || message->ParseFromString(*content)) return content.status();
    return DamageError(path(), "cannot be understood");
  }

 private:
  Archive* const archive_;
  const archive::v1::Run& run_;
  uint64_t next_ = 0;
  size_t ahead_max_ = kLargeFilesAhead;
  std::deque<std::future<absl::StatusOr<std::string>>> ahead_;
};

absl::Status ReadChunk(Archive* archive, const Piece& piece, uint64_t at, const TakeRecord& take) {
  if (piece.after() == 0) at = UINT64_MAX;  // Rows are not sorted by version.
  absl::Status status = DecodeRecords(piece.encoded(), at, archive->PathOf(kManifestName), take);
  for (RunReader files(archive, piece.run()); status.ok() && !files.ended();) {
    const absl::StatusOr<std::string> content = files.Next();
    status = content.ok() ? DecodeRecords(*content, at, files.path(), take) : content.status();
  }
  return piece.after() == 0 ? status : WithLastGoodCheckpoint(status, piece.after());
}

absl::Status ReadPiecesOf(Archive* archive, const Base& base,
                          const std::function<absl::Status(Pieces*)>& take) {
  absl::Status status;
  for (RunReader files(archive, base.run()); status.ok() && !files.ended();) {
    Pieces file;
    status = files.Next(&file);
    if (status.ok()) status = take(&file);
  }
  return status;
}

// Reads the files of a base that are sound. A collection that none of them has gets a batch that
// fails.
absl::Status ReadSoundPieces(Archive* archive, const Replay& replay,
                             const std::function<absl::Status(Pieces*)>& take,
                             const std::function<absl::Status(const Batch&)>& take_lost) {
  std::set<uint64_t> missing;
  for (const SavedCollection* saved : replay.collections) {
    if (saved->number() < replay.base->next_number()) missing.insert(saved->number());
  }
  absl::Status damage;
  for (RunReader files(archive, replay.base->run()); !files.ended() && !missing.empty();) {
    Pieces file;
    absl::Status status = files.Next(&file);
    if (absl::IsDataLoss(status)) {
      damage.Update(status);
      continue;
    }
    for (const Piece& piece : file.pieces()) missing.erase(piece.number());
    if (status.ok()) status = take(&file);
    if (!status.ok()) return status;
  }
  absl::Status status;
  for (size_t i = 0; !damage.ok() && status.ok() && i < replay.collections.size(); ++i) {
    if (missing.contains(replay.collections[i]->number()))
      status = take_lost({i, 1, [&damage](const TakeRecord&) { return damage; }});
  }
  return status;
}

// A link, such as `latest`, may lead into a series.
bool MayBeInSeries(const storage::Storage& place) {
  std::error_code ignored;
  const std::filesystem::path path =
      place.is_folder() ? std::filesystem::canonical(place.location(), ignored).string()
                        : place.location();
  return path.filename().string().starts_with("backup-");
}

// Adds the retired collections to those of the manifest.
absl::Status ReadRetired(Archive* archive, Manifest* manifest) {
  auto& all = *manifest->mutable_collections();
  for (const archive::v1::Run& run : manifest->retired()) {
    for (RunReader files(archive, run); !files.ended();) {
      archive::v1::SavedCollections file;
      if (absl::Status status = files.Next(&file); !status.ok()) return status;
      for (SavedCollection& saved : *file.mutable_collections()) {
        if (LastMention(saved) >= manifest->first_mark()) all.Add(std::move(saved));
      }
    }
  }
  std::sort(
      all.pointer_begin(), all.pointer_end(),
      [](const SavedCollection* a, const SavedCollection* b) { return a->number() < b->number(); });
  return absl::OkStatus();
}

// Sorts the pieces of a replay by collection, and passes them on as batches.
class Batcher {
 public:
  Batcher(Archive* archive, const Replay& replay,
          const std::function<absl::Status(const Batch&)>& take)
      : archive_(archive), replay_(replay), take_(take) {
    for (const SavedCollection* saved : replay.collections)
      indices_.emplace(saved->number(), indices_.size());
  }

  absl::Status Add(Pieces* file) {
    for (Piece& piece : *file->mutable_pieces()) {
      const auto index = indices_.find(piece.number());
      if (index == indices_.end()) continue;
      bytes_ += piece.ByteSizeLong() + 2 * sizeof(piece);
      gathered_[index->second].push_back(std::move(piece));
    }
    return bytes_ < kGatheredBytesMax ? absl::OkStatus() : Flush();
  }

  absl::Status Flush() {
    std::vector<Batch> batches;
    for (const auto& [index, pieces] : gathered_) {
      Batch& batch = batches.emplace_back();
      batch.index = index;
      for (const Piece& piece : pieces) batch.records += piece.records();
      batch.read = [this, &pieces = pieces](const TakeRecord& take) {
        for (const Piece& piece : pieces) {
          if (absl::Status status = ReadChunk(archive_, piece, replay_.at, take); !status.ok())
            return status;
        }
        return absl::OkStatus();
      };
    }
    absl::Status status =
        InParallel(batches.size(), replay_.threads, [&](size_t i) { return take_(batches[i]); });
    gathered_.clear();
    bytes_ = 0;
    return status;
  }

 private:
  Archive* const archive_;
  const Replay& replay_;
  const std::function<absl::Status(const Batch&)>& take_;
  std::map<uint64_t, size_t> indices_;  // The key is the number of the collection.
  std::map<size_t, std::vector<Piece>> gathered_;
  uint64_t bytes_ = 0;
};

}  // namespace

void Amount::Add(const Piece& piece) {
  if (piece.after() == 0) {
    rows = piece.records();
  } else {
    changes += piece.records();
  }
  bytes += piece.bytes();
}

absl::StatusOr<BackupReader> BackupReader::Open(Archive* archive) {
  BackupReader reader(archive);
  const absl::StatusOr<Manifest> first = ReadManifest(archive);
  if (!first.ok()) return first.status();
  // Nothing removes a plain backup outside of a series, so that stays untouched.
  if (first->window_ms() != 0 || !first->journals().empty() || MayBeInSeries(*archive->storage())) {
    reader.lease_ = std::make_unique<ReaderLease>(
        archive->storage(), EpochOfRun(first->bases(0).run().name()), first->last_mark());
  }
  // What was pruned before the lease is no longer in this one.
  absl::StatusOr<Index> index = ReadFinishedIndex(archive);
  if (!index.ok()) return index.status();
  reader.manifest_ = std::move(index->manifest).value_or(Manifest());
  reader.damage_ = WithLastGoodCheckpoint(index->damage, reader.manifest_.last_mark());
  reader.spare_ = index->spare;
  if (absl::Status status = ReadRetired(archive, &reader.manifest_); !status.ok()) return status;
  return reader;
}

absl::Status BackupReader::CheckLastCheckpoint(Archive* archive, const Manifest& manifest,
                                               const TakeRecord& take) {
  BackupReader reader(archive);
  reader.manifest_ = manifest;
  Replay replay{&reader.BaseFor(manifest.last_mark()), manifest.last_mark(), {}};
  for (const SavedCollection& saved : manifest.collections()) {
    if (!HasEnded(saved)) replay.collections.push_back(&saved);
  }
  return reader.Read(replay, [&](const Batch& batch) { return batch.read(take); });
}

absl::Status BackupReader::CheckAll(Archive* archive, const Manifest& manifest,
                                    const TakeRecord& take) {
  BackupReader reader(archive);
  reader.manifest_ = manifest;
  Amounts amounts;
  const absl::Status status = ReadRetired(archive, &reader.manifest_);
  return status.ok() ? reader.ReadAll(take, &amounts) : status;
}

const Base& BackupReader::BaseFor(uint64_t at) const {
  const Base* chosen = &manifest_.bases(0);
  for (const Base& base : manifest_.bases()) {
    if (base.usable_from() <= at) chosen = &base;
  }
  return *chosen;
}

uint64_t BackupReader::RecordsOf(const Replay& replay) const {
  const auto& all = manifest_.collections();
  const auto present = std::count_if(all.begin(), all.end(), [&](const SavedCollection& saved) {
    return saved.absent_at() < replay.at && replay.at <= saved.complete_to();
  });
  if (std::ssize(replay.collections) < present) return 0;
  uint64_t records = replay.base->records();
  for (const archive::v1::Journal& journal : manifest_.journals()) {
    const uint64_t epoch = EpochOfRun(journal.run().name());
    if (epoch >= replay.base->version() && epoch < replay.at) records += journal.records();
  }
  return records;
}

absl::Status BackupReader::ReadJournals(const Base& base, uint64_t at,
                                        const TakePieces& take) const {
  const auto take_needed = [&](Pieces file) {
    EraseIf(file.mutable_pieces(), [&](const Piece& piece) {
      return piece.after() >= at ||
             (piece.to() <= base.version() && piece.number() < base.next_number());
    });
    return take(&file);
  };
  uint64_t checkpoint = base.version();
  for (const archive::v1::Journal& journal : manifest_.journals()) {
    if (EpochOfRun(journal.run().name()) < base.version()) continue;
    for (RunReader files(archive_, journal.run()); !files.ended() && checkpoint < at;) {
      Pieces file;
      if (absl::Status status = files.Next(&file); !status.ok())
        return WithLastGoodCheckpoint(status, checkpoint);
      checkpoint = std::max(checkpoint, file.mark());
      if (absl::Status status = take_needed(std::move(file)); !status.ok()) return status;
    }
  }
  return checkpoint < at ? take_needed(manifest_.tail()) : absl::OkStatus();
}

absl::Status BackupReader::Read(const Replay& replay,
                                const std::function<absl::Status(const Batch&)>& take,
                                DamagedCollections* damaged) const {
  std::mutex mutex;
  const std::function<absl::Status(const Batch&)> take_sound = [&](const Batch& batch) {
    if (damaged == nullptr) return take(batch);
    std::unique_lock<std::mutex> lock(mutex);
    if (damaged->contains(batch.index)) return absl::OkStatus();
    lock.unlock();
    absl::Status status = take(batch);
    if (!absl::IsDataLoss(status)) return status;
    lock.lock();
    damaged->emplace(batch.index, status);
    return absl::OkStatus();
  };
  Batcher batcher(archive_, replay, take_sound);
  const TakePieces gather = [&](Pieces* file) { return batcher.Add(file); };
  const auto read_legacy = [&](size_t index) {
    const SavedCollection& saved = *replay.collections[index];
    const uint64_t records = saved.legacy().rows().records() + saved.legacy().changes().records();
    const auto read = [&](const TakeRecord& each) {
      return ReadLegacyFiles(archive_, saved, replay.at, each);
    };
    return records == 0 ? absl::OkStatus() : take_sound({index, records, read});
  };
  absl::Status status = replay.base->has_run()
                            ? ReadSoundPieces(archive_, replay, gather, take_sound)
                            : InParallel(replay.collections.size(), replay.threads, read_legacy);
  if (status.ok()) status = ReadJournals(*replay.base, replay.at, gather);
  if (status.ok()) status = batcher.Flush();
  if (!status.ok() || damaged == nullptr || damaged->empty()) return Explain(status, *replay.base);
  status = Explain(damaged->begin()->second, *replay.base);
  return absl::IsDataLoss(status) ? absl::OkStatus() : status;
}

absl::Status BackupReader::ReadAll(const TakeRecord& take, Amounts* amounts) const {
  absl::Status status;
  const Base& oldest = manifest_.bases(0);
  for (const SavedCollection& saved : manifest_.collections()) {
    if (!status.ok() || oldest.has_run()) break;
    const archive::v1::LegacyFiles& files = saved.legacy();
    (*amounts)[saved.number()] = {files.rows().records(), files.changes().records(),
                                  files.rows().bytes() + files.changes().bytes()};
    status = ReadLegacyFiles(archive_, saved, UINT64_MAX, take);
  }
  const TakePieces check = [&](const Pieces* file) {
    for (const Piece& piece : file->pieces()) {
      (*amounts)[piece.number()].Add(piece);
      if (absl::Status read = ReadChunk(archive_, piece, UINT64_MAX, take); !read.ok()) return read;
    }
    return absl::OkStatus();
  };
  for (const Base& base : manifest_.bases()) {
    if (status.ok()) status = ReadPiecesOf(archive_, base, check);
  }
  if (status.ok()) status = ReadJournals(oldest, UINT64_MAX, check);
  return status;
}

absl::StatusOr<Amounts> BackupReader::Verify(const OnRecord& on_checked) const {
  uint64_t done = 0;
  uint64_t total = 0;
  for (const Base& base : manifest_.bases()) total += base.records();
  for (const archive::v1::Journal& journal : manifest_.journals()) total += journal.records();
  const TakeRecord count = [&](Record*) {
    on_checked(++done, total);
    return absl::OkStatus();
  };
  Amounts amounts;
  absl::Status status = ReadAll(count, &amounts);
  if (!damage_.ok()) return damage_;
  if (status.ok() && absl::IsDataLoss(spare_))
    return absl::DataLossError(
        absl::StrCat(spare_.message(), "; a restore works without that file"));
  if (status.ok()) return amounts;
  status = Explain(status, manifest_.bases(0));
  const bool is_healed =
      absl::IsDataLoss(status) && manifest_.bases_size() > 1 &&
      CheckLastCheckpoint(archive_, manifest_, [](Record*) { return absl::OkStatus(); }).ok();
  if (!is_healed) return status;
  return absl::DataLossError(absl::StrCat(status.message(), "; the last restore point ",
                                          CheckpointText(manifest_.last_mark()),
                                          " does not need that file, and is sound"));
}

absl::Status BackupReader::Explain(absl::Status status, const Base& base) const {
  if (!absl::IsDataLoss(status)) return status;
  const absl::StatusOr<Manifest> now = ReadManifest(archive_);
  if (!now.ok() || now->bases(0).version() <= base.version()) return status;
  return absl::FailedPreconditionError(
      absl::StrCat("the running backup has meanwhile removed the restore points before ",
                   CheckpointText(now->first_mark()),
                   "; try again, and let this command write to the backup's place, so that the "
                   "backup waits for it"));
}

absl::Status ReadBase(Archive* archive, const Base& base, const TakeRecord& take) {
  return ReadPiecesOf(archive, base, [&](const Pieces* file) {
    for (const Piece& piece : file->pieces()) {
      if (absl::Status status = ReadChunk(archive, piece, UINT64_MAX, take); !status.ok())
        return status;
    }
    return absl::OkStatus();
  });
}

}  // namespace rasputin::client::backup
