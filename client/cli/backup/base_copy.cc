// See base_copy.h.

#include "client/cli/backup/base_copy.h"

#include <algorithm>
#include <chrono>
#include <mutex>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/cli/archive/threads.h"
#include "client/cli/backup/protection_keeper.h"

namespace rasputin::client::backup {
namespace {

constexpr size_t kCopyingThreads = 4;
constexpr int kMomentAttemptsMax = 100;
// A damaged file costs all collections in it, so the small ones are spread over this many files.
constexpr size_t kSharedFilesMin = 64;

// Protects the history at the cursors, closes them at `until`, and returns their highest floor. It
// gives up when none has succeeded for the time of `patience`.
absl::StatusOr<uint64_t> ProtectAll(Source* source, Cursors cursors, uint64_t until,
                                    std::chrono::nanoseconds patience,
                                    const Source::ShouldStop& should_stop,
                                    std::string* history = nullptr) {
  uint64_t floor = 0;
  auto deadline = std::chrono::steady_clock::now() + patience;
  absl::Status failure;
  absl::Status status = source->Persist(should_stop, [&] {
    Cursors failed;
    failure = absl::OkStatus();
    const auto take = [&](size_t index, uint64_t, const service::CursorResult* result) {
      floor = std::max(floor, result->floor());
      const absl::Status held = StatusOfResult(*result);
      if (!MayPassWithTime(held)) return absl::IsNotFound(held) ? absl::OkStatus() : held;
      failure = held;
      failed.push_back(cursors[index]);
      return absl::OkStatus();
    };
    const absl::Status polled =
        source->Poll(cursors, until, source->options().hold, take, history).status();
    if (!polled.ok()) {
      failure = polled;
    } else if (failed.size() < cursors.size()) {
      deadline = std::chrono::steady_clock::now() + patience;
      cursors = std::move(failed);
    }
    return std::chrono::steady_clock::now() < deadline ? failure : absl::OkStatus();
  });
  status.Update(failure);
  if (!status.ok()) return status;
  return floor;
}

}  // namespace

// The collections are listed after they were closed, because one that the list lacks could
// otherwise hold half a transaction.
absl::StatusOr<Moment> ChooseMoment(Source* source) {
  const BackupOptions& options = source->options();
  const auto patience = source->cluster()->client.options().deadline;
  Moment moment;
  std::set<uint64_t> closed;
  for (int attempt = 0; attempt < kMomentAttemptsMax; ++attempt) {
    moment.closed.clear();
    absl::StatusOr<Source::Collections> listed = source->ListChosen(&moment.closed);
    if (!listed.ok()) return listed.status();
    std::erase_if(*listed, [&](const auto& one) {
      // One that was there before the moment keeps a later version if the clocks were rewound.
      return moment.version != 0 && one.second.created_version() > moment.version &&
             !closed.contains(one.first);
    });
    Cursors fresh;
    for (const auto& [id, collection] : *listed) {
      if (closed.insert(id).second) fresh.push_back(CursorOf(collection, moment.version));
    }
    if (fresh.empty()) {
      for (const auto& [id, collection] : *listed) {
        SavedCollection& saved = moment.collections.emplace_back();
        saved.set_number(moment.next_number++);
        *saved.mutable_collection() = collection;
      }
      return moment;
    }
    absl::StatusOr<uint64_t> floor =
        ProtectAll(source, fresh, moment.version, patience, options.should_stop, &moment.history);
    if (floor.ok() && moment.version != 0) continue;
    if (absl::IsOutOfRange(floor.status())) {  // The moment must move to where all have a history.
      for (service::Cursor& cursor : fresh) cursor.clear_after();
      floor = ProtectAll(source, fresh, 0, patience, options.should_stop, &moment.history);
    }
    if (!floor.ok()) return floor.status();
    moment.version = std::max(moment.version, *floor);
    Cursors all;
    for (const auto& [id, collection] : *listed)
      all.push_back(CursorOf(collection, moment.version));
    floor = ProtectAll(source, all, moment.version, patience, options.should_stop, &moment.history);
    if (!floor.ok()) return floor.status();
  }
  return absl::AbortedError(
      "collections are created faster than this cluster can hold them for a backup; try again, "
      "or choose some with --collection");
}

absl::StatusOr<BaseCopy> CopyBase(Source* source, Archive* archive, const Moment& moment,
                                  const Source::ShouldStop& should_stop) {
  Cursors cursors;
  for (const SavedCollection& saved : moment.collections)
    cursors.push_back(CursorOf(saved.collection(), moment.version));
  ProtectionKeeper keeper(source, source->options().hold);
  keeper.Keep(cursors);
  absl::Status status =
      ProtectAll(source, cursors, moment.version, source->options().hold, should_stop).status();

  const FileName name{moment.version, FileName::Kind::kBase};
  BaseCopy copy;
  copy.base.set_version(moment.version);
  copy.base.set_usable_from(moment.version);
  copy.base.set_next_number(moment.next_number);
  copy.base.set_has_batches(true);
  copy.base.mutable_run()->set_name(name.NewRun());
  std::mutex mutex;
  archive::v1::Pieces file;
  uint64_t file_bytes = 0;
  const auto copy_one = [&](size_t index) {
    PieceWriter writer(archive, name);
    absl::StatusOr<Saved> rows =
        source->CopyRows(moment.collections[index], moment.version, &writer, should_stop);
    if (!rows.ok()) return absl::IsNotFound(rows.status()) ? absl::OkStatus() : rows.status();
    const std::lock_guard<std::mutex> lock(mutex);
    // A large collection cannot be found without its piece, so that shares no file.
    archive::v1::Pieces alone;
    const Piece& piece = *(rows->piece.has_run() ? alone : file).add_pieces() =
        std::move(rows->piece);
    copy.amounts[piece.number()].Add(piece);
    copy.revisions[piece.number()] = rows->revision;
    copy.holes[piece.number()] = std::move(rows->holes);
    if (rows->was_closed) copy.closed.push_back(moment.collections[index].collection().name());
    copy.base.set_records(copy.base.records() + piece.records());
    copy.base.set_bytes(copy.base.bytes() + piece.bytes());
    if (piece.has_run()) return AppendFile(archive, alone, copy.base.mutable_run());
    file_bytes += piece.ByteSizeLong();
    if (file_bytes < kFileBytes && file.pieces_size() * kSharedFilesMin < moment.collections.size())
      return absl::OkStatus();
    file_bytes = 0;
    return AppendFile(archive, std::exchange(file, {}), copy.base.mutable_run());
  };
  if (status.ok()) status = InParallel(moment.collections.size(), kCopyingThreads, copy_one);
  if (status.ok() && file_bytes > 0) status = AppendFile(archive, file, copy.base.mutable_run());
  // The rows may have come from a cluster that was put back meanwhile.
  if (status.ok())
    status = source->Persist(should_stop, [&] { return source->CheckHistory(moment.history); });
  if (status.ok()) return copy;
  DiscardBase(archive, moment.version);
  return status;
}

void DiscardBase(Archive* archive, uint64_t version) {
  auto names = archive->storage()->List(absl::StrCat(version, "-"));
  if (!names.ok()) return;
  std::erase_if(*names, [](const std::string& name) {
    return FileName::Parse(name).value_or(FileName()).kind != FileName::Kind::kBase;
  });
  archive->storage()->Remove(*names).IgnoreError();
}

}  // namespace rasputin::client::backup
