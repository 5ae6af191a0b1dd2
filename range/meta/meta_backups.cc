// See meta_backups.h.

#include "range/meta/meta_backups.h"

#include <memory>
#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "range/meta/meta_rows.h"
#include "range/meta/meta_version.h"
#include "range/types/former_versions.h"
#include "rasputin/backup/v1/backup.pb.h"

namespace rasputin::range::meta {
namespace {

using backup::v1::Backup;
using storage::v1::BackupRecord;

// A backup that has not reported for this long has ended, although it could not say so.
constexpr uint64_t kBackupSilenceMaxMs = 3'600'000;

std::string BackupRow(const std::string& name) { return Row(absl::StrCat("b", name)); }

template <typename Visit>
absl::Status ForEachBackup(const kv::IndexedBatch& batch, const Visit& visit) {
  absl::Status parsed;
  BackupRecord record;
  const absl::Status read =
      batch.ForEach(Row("b"), EndOfKind('b'), [&](absl::string_view, absl::string_view value) {
        parsed.Update(Parse(value, &record));
        if (parsed.ok()) visit(record);
      });
  return read.ok() ? parsed : read;
}

// Counts backups, and finds the one with the oldest report among those that nobody expects.
struct BackupTally {
  void Add(const Backup& one, uint64_t now_ms) {
    ++count;
    const bool ended = !one.running() || one.last_report_ms() + kBackupSilenceMaxMs < now_ms;
    if (!ended || one.overdue_after_ms() != 0 || one.last_report_ms() >= spare_report_ms) return;
    spare = one.name();
    spare_report_ms = one.last_report_ms();
  }

  size_t count = 0;
  std::string spare;
  uint64_t spare_report_ms = UINT64_MAX;
};

// Evicts a row if a new one needs that. Returns why there is no room, or nothing.
absl::StatusOr<std::string> MakeRoomForBackup(const Backup& report, bool operates,
                                              kv::IndexedBatch* batch) {
  BackupTally all;
  BackupTally own;
  const absl::Status read = ForEachBackup(*batch, [&](const BackupRecord& record) {
    all.Add(record.backup(), report.last_report_ms());
    if (record.backup().user() == report.user()) own.Add(record.backup(), report.last_report_ms());
  });
  if (!read.ok()) return read;
  const bool own_full = !operates && own.count >= kBackupsPerUserMax;
  if (!own_full && all.count < (operates ? kBackupsMax : kBackupsUnreservedMax))
    return std::string();
  const std::string& spare = own_full || !own.spare.empty() ? own.spare : all.spare;
  if (spare.empty()) {
    return absl::StrCat(
        "the cluster lists ", own_full ? own.count : all.count, " backups",
        own_full ? " of this user" : "",
        ", and has no room for another: remove some with `rasputin backups forget`");
  }
  batch->Delete(BackupRow(spare));
  return std::string();
}

}  // namespace

absl::StatusOr<kv::Outcome> PutBackup(const storage::v1::PutBackup& command,
                                      kv::IndexedBatch* batch) {
  const absl::StatusOr<uint32_t> version = LoadClusterVersion(*batch);
  if (!version.ok()) return version.status();
  if (*version < former::kBackupsVersion) {
    return Refusal(kv::OutcomeCode::kFailedPrecondition,
                   "this needs cluster version 10: run `rasputin cluster upgrade --finish`");
  }
  BackupRecord record = command.record();
  Backup& report = *record.mutable_backup();
  const auto found = Load<BackupRecord>(BackupRow(report.name()), *batch);
  if (!found.ok()) return found.status();
  if (const std::optional<BackupRecord>& old = *found; !old.has_value()) {
    const absl::StatusOr<std::string> full = MakeRoomForBackup(report, command.operates(), batch);
    if (!full.ok()) return full.status();
    if (!full->empty()) return Refusal(kv::OutcomeCode::kFailedPrecondition, *full);
  } else if (old->backup().user() == report.user()) {
    report.set_first_report_ms(old->backup().first_report_ms());
    if (report.last_mark() == 0) {
      report.set_first_mark(old->backup().first_mark());
      report.set_last_mark(old->backup().last_mark());
    }
  } else if (!command.operates()) {
    return Refusal(kv::OutcomeCode::kAlreadyExists,
                   "a backup of another user has this name: choose another with --name, or have "
                   "that one removed with `rasputin backups forget`");
  }
  batch->Put(BackupRow(report.name()), Serialize(record));
  return Done(storage::v1::MetaResult());
}

absl::StatusOr<kv::Outcome> RemoveBackup(const storage::v1::RemoveBackup& command,
                                         kv::IndexedBatch* batch) {
  const auto found = Load<BackupRecord>(BackupRow(command.name()), *batch);
  if (!found.ok()) return found.status();
  const std::optional<BackupRecord>& old = *found;
  if (!old.has_value()) return Refusal(kv::OutcomeCode::kNotFound, "there is no such backup");
  if (old->backup().user() != command.user() && !command.operates()) {
    return Refusal(kv::OutcomeCode::kAlreadyExists,
                   "this backup belongs to another user: ask that user, or one with `operate`");
  }
  batch->Delete(BackupRow(command.name()));
  return Done(storage::v1::MetaResult());
}

absl::Status QueryBackups(const std::string& after, uint32_t limit, const kv::Engine& engine,
                          storage::v1::MetaQueryResult* result) {
  const std::string begin = BackupRow(after + '\0');
  const std::string end = EndOfKind('b');
  const std::unique_ptr<kv::EngineIterator> it = engine.NewIterator(View(begin), View(end));
  for (it->Seek(View(begin)); it->Valid() && limit > 0; it->Next(), --limit) {
    BackupRecord record;
    if (absl::Status status = Parse(it->value(), &record); !status.ok()) return status;
    record.mutable_backup()->mutable_covers()->Swap(record.mutable_covers());
    result->add_backups()->Swap(record.mutable_backup());
  }
  result->set_more(it->Valid());
  return it->status();
}

absl::StatusOr<bool> IsCoveredByBackup(const std::string& collection, uint64_t since_ms,
                                       const kv::IndexedBatch& batch) {
  bool covered = false;
  const absl::Status read = ForEachBackup(batch, [&](const BackupRecord& record) {
    if (!record.backup().running() || record.backup().last_report_ms() < since_ms) return;
    for (absl::string_view name : record.covers()) {
      covered |=
          absl::ConsumeSuffix(&name, "*") ? absl::StartsWith(collection, name) : name == collection;
    }
  });
  if (!read.ok()) return read;
  return covered;
}

}  // namespace rasputin::range::meta
