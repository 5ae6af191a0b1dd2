// See backup_commands.h.

#include "client/cli/backup_commands.h"

#include <signal.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/backup/backup.h"
#include "client/backup/restore.h"
#include "client/backup/series.h"
#include "client/cli/exit_code.h"
#include "client/cli/interrupt.h"
#include "client/cli/progress.h"
#include "client/cli/time_flags.h"
#include "client/status.h"

namespace rasputin::client {
namespace {

using backup::Manifest;
using backup::MarkText;

// An empty value, as from a variable that is not set, must not mean all collections.
absl::Status ReadNames(const CommandLine& line, std::vector<std::string>* names) {
  for (const std::string& list : line.Texts("collection")) {
    if (SplitList(list).empty() || !IsUtf8(list)) {
      return absl::InvalidArgumentError(
          "flag --collection must name collections, like orders,users; leave it out for all");
    }
    for (const std::string& name : SplitList(list))
      names->emplace_back(absl::StripAsciiWhitespace(name));
  }
  return absl::OkStatus();
}

absl::Status ReadOptions(const CommandLine& line, backup::BackupOptions* options) {
  const auto interval = line.Duration("mark-interval");
  if (!interval.ok()) return interval.status();
  const auto hold = line.Duration("hold");
  if (!hold.ok()) return hold.status();
  if (*hold < std::chrono::seconds(1) || *hold > std::chrono::minutes(10)) {
    return absl::InvalidArgumentError("flag --hold must be a time from 1s to 10m");
  }
  if (*interval > std::chrono::minutes(1)) {
    return absl::InvalidArgumentError("flag --mark-interval must be at most 1m");
  }
  const auto rate = line.Number("bytes-per-second", 0, uint64_t{1} << 40);
  if (!rate.ok()) return rate.status();
  options->folder = line.Operand(0);
  if (options->folder == "-") {
    return absl::InvalidArgumentError("a backup cannot go to standard output; name a folder");
  }
  options->follow = line.Has("follow");
  options->mark_interval = *interval;
  options->hold = *hold;
  options->bytes_per_second_max = *rate;
  return ReadNames(line, &options->collections);
}

// Explains an error of the files or of the cluster, and returns its exit code.
int Fail(const Context& context, const absl::Status& error) {
  const bool own =
      ReasonOf(error) == v1::ERROR_REASON_UNSPECIFIED &&
      (absl::IsFailedPrecondition(error) || absl::IsDataLoss(error) || absl::IsCancelled(error));
  if (!own) return context.Fail(error, /*mutation=*/false);
  context.Note(std::string(error.message()));
  return absl::IsDataLoss(error) ? kNo : kRefused;
}

// Returns 0 without the flag.
absl::StatusOr<uint64_t> ReadKeep(const CommandLine& line) {
  if (!line.Has("keep")) return 0;
  if (!line.Has("follow")) return line.Number("keep", 1, 100'000);
  return absl::InvalidArgumentError("a followed backup never ends; leave out --keep or --follow");
}

void SetMark(Json* json, const std::string& prefix, uint64_t mark) {
  (*json)[prefix + "mark"] = absl::StrCat(mark);
  (*json)[prefix + "time"] = backup::DateOf(mark);
}

void Describe(const Context& context, const Manifest& manifest) {
  Json json;
  SetMark(&json, "first_", manifest.first_mark);
  SetMark(&json, "last_", manifest.last_mark);
  std::vector<std::vector<std::string>> table = {{"COLLECTION", "ROWS", "CHANGES", "BYTES"}};
  std::string marks = absl::StrCat("first mark ", MarkText(manifest.first_mark), "\nlast mark  ",
                                   MarkText(manifest.last_mark), "\n");
  for (const backup::SavedCollection& saved : manifest.collections) {
    const std::string& name = saved.collection.name();
    const uint64_t bytes = saved.rows.bytes + saved.changes.bytes;
    Json one = {{"name", name},
                {"rows", saved.rows.records},
                {"changes", saved.changes.records},
                {"bytes", bytes},
                {"dropped", saved.dropped}};
    const uint64_t last = std::min(saved.complete_to, manifest.last_mark);
    SetMark(&one, "first_", saved.version);
    SetMark(&one, "last_", last);
    json["collections"].push_back(one);
    table.push_back({name, absl::StrCat(saved.rows.records), absl::StrCat(saved.changes.records),
                     absl::StrCat(bytes)});
    if (saved.absent_at != 0)
      absl::StrAppend(&marks, name, " is saved from ", MarkText(saved.version), "\n");
    if (saved.dropped) absl::StrAppend(&marks, name, " was dropped after ", MarkText(last), "\n");
  }
  context.Write(json, AlignedTable(table) + marks);
}

}  // namespace

int Backup(const Context& context) {
  backup::BackupOptions options;
  if (absl::Status read = ReadOptions(context.line, &options); !read.ok())
    return context.FailUsage(read);
  const absl::StatusOr<uint64_t> keep = ReadKeep(context.line);
  if (!keep.ok()) return context.FailUsage(keep.status());
  backup::Series series(options.folder);
  if (*keep > 0) {
    const absl::StatusOr<std::string> folder = series.Begin();
    if (!folder.ok()) return Fail(context, folder.status());
    options.folder = *folder;
  }
  signal(SIGXFSZ, SIG_IGN);  // A limit on file sizes is then reported like a full disk.
  Interrupt interrupt;
  Progress progress(context, "rows saved");
  uint64_t rows = 0;
  options.should_stop = [] { return Interrupt::signal().load() != 0; };
  options.on_row = [&] { progress.Show(++rows); };
  options.on_note = [&](const std::string& sentence) { context.Note(sentence); };
  options.on_mark = [&](const Manifest& manifest) {
    if (!options.follow) return;
    progress.End();
    context.status_line->ExpectSilence();
    Json json;
    SetMark(&json, "", manifest.last_mark);
    *context.streams.out << (context.json ? json.dump() : "mark " + MarkText(manifest.last_mark))
                         << std::endl;
  };
  const absl::StatusOr<Manifest> manifest = backup::BackUp(context.options, options);
  progress.End();
  if (!manifest.ok()) return Fail(context, manifest.status());
  if (*keep > 0) {
    Progress checked(context, "rows checked");
    const absl::StatusOr<std::string> folder =
        series.Finish(*keep, [&](uint64_t done, uint64_t total) { checked.Show(done, total); });
    if (!folder.ok()) return Fail(context, folder.status());
    context.Note("the backup is in " + *folder);
  }
  if (!options.follow) Describe(context, *manifest);
  return kDone;
}

int VerifyBackup(const Context& context) {
  Progress progress(context, "rows and changes checked");
  const absl::StatusOr<Manifest> manifest = backup::Verify(
      context.line.Operand(0), [&](uint64_t done, uint64_t total) { progress.Show(done, total); });
  progress.End();
  if (!manifest.ok()) return Fail(context, manifest.status());
  Describe(context, *manifest);
  return kDone;
}

int Restore(const Context& context) {
  const CommandLine& line = context.line;
  backup::RestoreOptions options;
  const absl::StatusOr<uint64_t> at = VersionFlag(line, "at", Context::NowMs());
  absl::Status usage = at.status();
  usage.Update(ReadNames(line, &options.collections));
  options.into = line.Text("into");
  if (line.Has("into") && (options.into.empty() || !IsUtf8(options.into))) {
    usage.Update(absl::InvalidArgumentError("flag --into must be the name of a collection"));
  }
  if (!usage.ok()) return context.FailUsage(usage);
  options.folder = line.Operand(0);
  options.at = *at;
  options.with_leased_keys = line.Has("with-leased-keys");
  options.with_options = !line.Has("without-options");
  std::optional<Progress> progress(std::in_place, context, "rows and changes checked");
  bool loads = false;
  options.on_checked = [&](uint64_t done, uint64_t total) { progress->Show(done, total); };
  options.on_loaded = [&](uint64_t done, uint64_t total) {
    if (!std::exchange(loads, true)) progress.emplace(context, "rows and changes written");
    progress->Show(done, total);
  };
  backup::Restored restored;
  const absl::Status status = backup::Restore(context.options, options, &restored);
  progress.reset();
  if (!status.ok()) {
    const int code = Fail(context, status);
    if (!restored.begun) return code;
    context.Note(absl::StrCat(
        "the restore is unfinished while its collections have the key ", backup::kUnfinishedKey,
        ", or `collection describe` says 'restoring'; the same command finishes it"));
    return kOutcomeUnknown;
  }
  Json json = {{"collections", restored.collections},
               {"written", restored.written},
               {"expired", restored.expired},
               {"leased", restored.leased}};
  SetMark(&json, "", restored.mark);
  json["dropped"] = Json::array();
  for (const auto& [name, last_mark] : restored.dropped) {
    json["dropped"].push_back(name);
    context.Note(backup::DroppedText(name, last_mark));
  }
  context.Write(json, absl::StrCat("restored ", absl::StrJoin(restored.collections, ", "),
                                   " at mark ", MarkText(restored.mark), "\n", restored.written,
                                   " rows and changes written; left out: ", restored.expired,
                                   " expired, ", restored.leased, " with a client lease\n"));
  return kDone;
}

}  // namespace rasputin::client
