// The command `restore`.
//
// It reads the flags and words the result. client/cli/backup/restore.h does the work.

#include <algorithm>
#include <initializer_list>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/restores/revision_rule.h"
#include "client/cli/backup/backup_client.h"
#include "client/cli/backup/lost_restore.h"
#include "client/cli/backup/restore.h"
#include "client/cli/backup/restore_point.h"
#include "client/cli/commands/backup/backup_flags.h"
#include "client/cli/commands/backup/backup_permissions.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/load_text.h"
#include "client/cli/context/progress.h"
#include "client/cli/context/time_flags.h"
#include "client/versions.h"

namespace rasputin::client {
namespace {

using backup::CheckpointText;

// Where tenants come and go, a restore would otherwise name thousands.
constexpr size_t kLeftOutNotesMax = 10;

absl::Status ReadRestoreOptions(const CommandLine& line, backup::RestoreOptions* options) {
  const absl::StatusOr<uint64_t> at = VersionFlag(line, "at", Context::NowMs());
  absl::Status usage = at.status();
  usage.Update(ReadCollectionNames(line, &options->collections));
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
  excludes("lost", {"into", "without-options"});
  excludes("only-rights", {"at", "collection", "into", "lost", "with-leased-keys", "with-retention",
                           "without-keyspace-users", "without-options", "without-retention"});
  excludes("with-retention", {"without-retention"});
  const absl::StatusOr<uint64_t> revision_min =
      line.Number("revision-min", 0, api::kNamedRevisionMax);
  usage.Update(revision_min.status());
  if (!usage.ok()) return usage;
  options->revision_min = *revision_min;
  options->at = *at;
  options->with_leased_keys = line.Has("with-leased-keys");
  options->with_keyspace_users = !line.Has("without-keyspace-users");
  options->with_options = !line.Has("without-options");
  options->with_retention = !line.Has("without-retention");
  options->accepts_aging = line.Has("with-retention");
  options->dry_run = line.Has("dry-run");
  options->now_ms = Context::NowMs();
  return usage;
}

// Notes the collections with the latest checkpoints, and returns the names of all.
Json NoteLeftOut(const Context& context, const std::map<std::string, uint64_t>& checkpoints,
                 decltype(&backup::DroppedText) text_of) {
  Json names = Json::array();
  std::multimap<uint64_t, std::string> latest;
  for (const auto& [name, checkpoint] : checkpoints) {
    names.push_back(name);
    latest.emplace(checkpoint, name);
    if (latest.size() > kLeftOutNotesMax) latest.erase(latest.begin());
  }
  for (const auto& [checkpoint, name] : latest) context.Note(text_of(name, checkpoint));
  if (checkpoints.size() > latest.size()) {
    context.Note(absl::StrCat("the same is true of ", checkpoints.size() - latest.size(),
                              " more collections; `rasputin verify-backup` lists them"));
  }
  return names;
}

// Adds the collections to `json`, and returns them as text.
std::string DescribeLosses(const backup::RestoredLosses& losses, bool dry_run, Json* json) {
  json->update({{"lost", Json::array()}, {"leases_revoked", losses.leases_revoked}});
  std::string text = dry_run ? "nothing was changed\n" : "";
  for (const backup::RestoredLoss& one : losses.collections) {
    const uint64_t age_ms = MsOfVersion(one.lost_at - std::min(one.checkpoint, one.lost_at));
    Json entry = {{"name", one.name}, {"age_ms", age_ms}, {"set_aside", one.set_aside}};
    SetCheckpointFields(&entry, "", one.checkpoint);
    (*json)["lost"].push_back(std::move(entry));
    absl::StrAppend(&text, dry_run ? "would restore" : "restored", " the lost ranges of ", one.name,
                    " as of ", CheckpointText(one.checkpoint), ", ", TimeText(age_ms / 1000),
                    " before the recovery\n");
    if (dry_run || one.set_aside.empty()) continue;
    absl::StrAppend(&text, "  the damaged collection stays until `rasputin collection drop ",
                    one.set_aside, "`\n");
  }
  if (losses.leases_revoked > 0)
    absl::StrAppend(&text, "client leases ended: ", losses.leases_revoked, "\n");
  return text;
}

// Adds the result to `json`, and returns it as text.
std::string DescribeRestored(const Context& context, const backup::RestoredLosses& losses,
                             Json* json) {
  const backup::Restored& restored = losses.all;
  const bool dry_run = context.line.Has("dry-run");
  json->update({{"collections", restored.collections},
                {"written", restored.written},
                {"expired", restored.expired},
                {"leased", restored.leased},
                {"leases", restored.leases},
                {"authenticating", restored.authenticating},
                {"dropped", NoteLeftOut(context, restored.dropped, backup::DroppedText)},
                {"behind", NoteLeftOut(context, restored.behind, backup::BehindText)}});
  std::string text;
  if (context.line.Has("lost")) {
    text = DescribeLosses(losses, dry_run, json);
    if (losses.collections.empty() && context.line.Has("collection"))
      return "no named collection waits for its lost ranges, so nothing was changed\n";
    if (losses.collections.empty()) return "no collection is damaged, so nothing was changed\n";
  } else {
    text = absl::StrCat(dry_run ? "nothing was changed; would restore " : "restored ",
                        absl::StrJoin(restored.collections, ", "), " at restore point ",
                        CheckpointText(restored.checkpoint), "\n");
  }
  SetCheckpointFields(json, "", restored.checkpoint);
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
int RestoreCollections(const Context& context, backup::Archive* archive,
                       backup::RestoreOptions options, Json* json, std::string* text) {
  const bool only_lost = context.line.Has("lost");
  const absl::StatusOr<backup::BackupReader> reader = backup::BackupReader::Open(archive);
  if (!reader.ok()) return context.FailTransfer(reader.status());
  std::optional<Progress> progress(std::in_place, context, "rows and changes checked");
  bool loads = false;
  options.on_checked = [&](uint64_t done, uint64_t total) { progress->Show(done, total); };
  options.on_note = [&](const std::string& sentence) { context.Note(sentence); };
  options.on_aged = [&](const std::string& name, const std::string& what) {
    (*json)["aged"][name] = what;
    context.Note(absl::StrCat("the collection '", name, "' will lose ", what));
  };
  options.on_loaded = [&](uint64_t done, uint64_t total) {
    if (!std::exchange(loads, true)) progress.emplace(context, "rows and changes written");
    progress->Show(done, total);
  };
  backup::RestoredLosses losses;
  backup::Restored& restored = losses.all;
  const absl::Status status = only_lost
                                  ? backup::RestoreLost(context.options, *reader, options, &losses)
                                  : backup::Restore(context.options, *reader, options, &restored);
  progress.reset();
  for (const std::string& sentence : restored.left_out) context.Note(sentence);
  if (!status.ok()) {
    const int code = context.FailTransfer(status);
    if (!restored.begun) return code;
    context.Note(
        "the restore is unfinished, and `rasputin doctor` names its collections; the same command "
        "begins it anew");
    return kOutcomeUnknown;
  }
  if (const uint64_t later = reader->manifest().partial_mark();
      !only_lost && options.at == 0 && options.collections.empty() && later > restored.checkpoint) {
    context.Note(absl::StrCat("some collections are saved up to ", CheckpointText(later),
                              "; --collection or --at restores them that far"));
  }
  *text = DescribeRestored(context, losses, json);
  return restored.incomplete ? kNo : kDone;
}

}  // namespace

// The permissions come last, so that no program gets in before its data is there.
int Restore(const Context& context) {
  backup::RestoreOptions options;
  const absl::Status usage = ReadRestoreOptions(context.line, &options);
  if (!usage.ok()) return context.FailUsage(usage);
  const auto archive = OpenForReading(context);
  if (!archive.ok()) return context.FailUsage(archive.status());
  PermissionsRestore permissions(&context);
  if (absl::Status fit = permissions.Check(archive->get()); !fit.ok())
    return context.FailTransfer(fit);
  Json json = Json::object();
  std::string text;
  int code = kDone;
  if (!context.line.Has("only-rights")) {
    code = RestoreCollections(context, archive->get(), options, &json, &text);
    if (text.empty()) return code;
  } else if (const absl::Status recent =
                 backup::BackupClient(context.options).CheckClusterVersion();
             !recent.ok()) {
    return context.FailTransfer(recent);
  }
  const absl::StatusOr<std::string> line = permissions.Run(&json);
  if (!line.ok()) {
    context.FailTransfer(line.status());
    context.Note("the restore of the rights is unfinished; --only-rights finishes it");
    return kOutcomeUnknown;
  }
  context.Write(json, text + *line);
  return code;
}

}  // namespace rasputin::client
