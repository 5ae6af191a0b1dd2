// See backup_commands.h.

#include "client/cli/backup/backup_commands.h"

#include <signal.h>

#include <algorithm>
#include <chrono>
#include <initializer_list>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/backup/backup.h"
#include "client/backup/fill.h"
#include "client/backup/restore.h"
#include "client/backup/series.h"
#include "client/cli/backup/backup_rights.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/interrupt.h"
#include "client/cli/context/progress.h"
#include "client/cli/context/time_flags.h"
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
  if (line.Has("with-rights") && line.Has("without-rights")) {
    return absl::InvalidArgumentError("leave out --with-rights or --without-rights");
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

int Describe(const Context& context, const std::string& folder, const Manifest& manifest) {
  Json json;
  SetMark(&json, "first_", manifest.first_mark);
  SetMark(&json, "last_", manifest.last_mark);
  std::vector<std::vector<std::string>> table = {{"COLLECTION", "ROWS", "CHANGES", "BYTES"}};
  std::string marks = absl::StrCat("first restore point ", MarkText(manifest.first_mark),
                                   "\nlast restore point  ", MarkText(manifest.last_mark), "\n");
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
  const absl::StatusOr<std::string> rights = DescribeSavedRights(folder, &json);
  if (!rights.ok()) return Fail(context, rights.status());
  context.Write(json, AlignedTable(table) + marks + *rights);
  return kDone;
}

absl::Status ReadRestoreOptions(const CommandLine& line, backup::RestoreOptions* options) {
  const absl::StatusOr<uint64_t> at = VersionFlag(line, "at", Context::NowMs());
  absl::Status usage = at.status();
  usage.Update(ReadNames(line, &options->collections));
  options->into = line.Text("into");
  if (line.Has("into") && (options->into.empty() || !IsUtf8(options->into))) {
    usage.Update(absl::InvalidArgumentError("flag --into must be the name of a collection"));
  }
  const auto excludes = [&](const char* flag, std::initializer_list<const char*> others) {
    for (const char* other : others) {
      if (!line.Has(flag) || !line.Has(other)) continue;
      usage.Update(absl::InvalidArgumentError(absl::StrCat("leave out --", flag, " or --", other)));
    }
  };
  excludes("lost", {"into", "without-options", "without-retention"});
  excludes("only-rights", {"at", "collection", "into", "lost", "with-leased-keys", "with-leases",
                           "without-keyspace-users", "without-options", "without-retention"});
  if (!usage.ok()) return usage;
  options->folder = line.Operand(0);
  options->at = *at;
  options->with_leased_keys = line.Has("with-leased-keys");
  options->with_leases = line.Has("with-leases");
  options->with_keyspace_users = !line.Has("without-keyspace-users");
  options->with_options = !line.Has("without-options");
  options->with_retention = !line.Has("without-retention");
  options->dry_run = line.Has("dry-run");
  options->now_ms = Context::NowMs();
  return usage;
}

// Adds the result to `json`, and returns it as text.
std::string DescribeRestored(const Context& context, const backup::Restored& restored, Json* json) {
  const bool fills = context.line.Has("lost");
  const bool dry_run = context.line.Has("dry-run");
  json->update({{"collections", restored.collections},
                {"written", restored.written},
                {"expired", restored.expired},
                {"leased", restored.leased},
                {"leases", restored.leases},
                {"authenticating", restored.authenticating},
                {"dropped", Json::array()}});
  SetMark(json, "", restored.mark);
  for (const auto& [name, last_mark] : restored.dropped) {
    (*json)["dropped"].push_back(name);
    context.Note(backup::DroppedText(name, last_mark));
  }
  std::string text = absl::StrCat(dry_run ? "nothing was changed; would restore " : "restored ",
                                  fills ? "the lost ranges of " : "",
                                  restored.collections.empty() ? "no collection" : "",
                                  absl::StrJoin(restored.collections, ", "), " at restore point ",
                                  MarkText(restored.mark), "\n");
  if (!dry_run) {
    absl::StrAppend(&text, restored.written,
                    " rows and changes written; left out: ", restored.expired, " expired, ",
                    restored.leased, " with a client lease\n");
  }
  if (restored.leases > 0) absl::StrAppend(&text, "leases of keyspaces: ", restored.leases, "\n");
  for (const std::string& name : restored.authenticating) {
    absl::StrAppend(&text, "the keyspace ", name, " has its users, and authentication enabled\n");
  }
  return text;
}

// Adds its result to `json` and `text`, and returns an exit code. With kNo there is a result too if
// `text` is not empty.
int RestoreCollections(const Context& context, backup::RestoreOptions options, Json* json,
                       std::string* text) {
  const bool fills = context.line.Has("lost");
  std::optional<Progress> progress(std::in_place, context, "rows and changes checked");
  bool loads = false;
  options.on_checked = [&](uint64_t done, uint64_t total) { progress->Show(done, total); };
  options.on_aged = [&](const std::string& name, const std::string& what) {
    (*json)["aged"][name] = what;
    context.Note(absl::StrCat("the collection '", name, "' will lose ", what, "; to keep all, ",
                              fills ? "restore it with --into and" : "restore with",
                              " --without-retention"));
  };
  options.on_loaded = [&](uint64_t done, uint64_t total) {
    if (!std::exchange(loads, true)) progress.emplace(context, "rows and changes written");
    progress->Show(done, total);
  };
  backup::Restored restored;
  const absl::Status status =
      fills ? backup::Fill(context.options, options, context.line.Text("lost"), &restored)
            : backup::Restore(context.options, options, &restored);
  progress.reset();
  for (const std::string& sentence : restored.left_out) context.Note(sentence);
  if (!status.ok()) {
    const int code = Fail(context, status);
    if (!restored.begun) return code;
    context.Note(fills
                     ? "the restore is unfinished; the same command finishes it"
                     : absl::StrCat("the restore is unfinished while its collections have the key ",
                                    backup::kUnfinishedKey,
                                    ", or `collection describe` says 'restoring'; the same "
                                    "command finishes it"));
    return kOutcomeUnknown;
  }
  *text = DescribeRestored(context, restored, json);
  return restored.incomplete ? kNo : kDone;
}

}  // namespace

int Backup(const Context& context) {
  backup::BackupOptions options;
  if (absl::Status read = ReadOptions(context.line, &options); !read.ok())
    return context.FailUsage(read);
  const absl::StatusOr<uint64_t> keep = ReadKeep(context.line);
  if (!keep.ok()) return context.FailUsage(keep.status());
  RightsBackup rights(&context);
  if (absl::Status begun = rights.Begin(); !begun.ok()) return Fail(context, begun);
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
    rights.Follow(options.folder, manifest.cluster_id);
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
  const absl::Status saved = rights.Save(options.folder, manifest->cluster_id);
  if (!saved.ok()) return Fail(context, saved);
  if (*keep > 0) {
    Progress checked(context, "rows checked");
    const absl::StatusOr<std::string> folder =
        series.Finish(*keep, [&](uint64_t done, uint64_t total) { checked.Show(done, total); });
    if (!folder.ok()) return Fail(context, folder.status());
    context.Note("the backup is in " + *folder);
    options.folder = *folder;
  }
  return options.follow ? kDone : Describe(context, options.folder, *manifest);
}

int VerifyBackup(const Context& context) {
  Progress progress(context, "rows and changes checked");
  const absl::StatusOr<Manifest> manifest = backup::Verify(
      context.line.Operand(0), [&](uint64_t done, uint64_t total) { progress.Show(done, total); });
  progress.End();
  if (!manifest.ok()) return Fail(context, manifest.status());
  return Describe(context, context.line.Operand(0), *manifest);
}

// The rights come last, so that no program gets in before its data is there.
int Restore(const Context& context) {
  backup::RestoreOptions options;
  const absl::Status usage = ReadRestoreOptions(context.line, &options);
  if (!usage.ok()) return context.FailUsage(usage);
  RightsRestore rights(&context);
  if (absl::Status fit = rights.Check(options.folder); !fit.ok()) return Fail(context, fit);
  Json json = Json::object();
  std::string text;
  int code = kDone;
  if (!context.line.Has("only-rights")) {
    code = RestoreCollections(context, options, &json, &text);
    if (text.empty()) return code;
  }
  const absl::StatusOr<std::string> line = rights.Run(&json);
  if (!line.ok()) {
    Fail(context, line.status());
    context.Note("the restore of the rights is unfinished; --only-rights finishes it");
    return kOutcomeUnknown;
  }
  context.Write(json, text + *line);
  return code;
}

}  // namespace rasputin::client
