// The commands `backup` and `verify-backup`.
//
// They read the flags and word the result. client/cli/backup does the work.

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/auth.h"
#include "client/cli/archive/pruning.h"
#include "client/cli/backup/backup.h"
#include "client/cli/backup/holes.h"
#include "client/cli/backup/reporter.h"
#include "client/cli/backup/series.h"
#include "client/cli/commands/backup/backup_flags.h"
#include "client/cli/commands/backup/backup_permissions.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/admin_permission.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/interrupt.h"
#include "client/cli/context/progress.h"
#include "client/cli/context/time_flags.h"

namespace rasputin::client {
namespace {

using backup::CheckpointText;
using backup::Manifest;

constexpr uint64_t kWindowMsMin = 1000;
constexpr char kOverdueVariable[] = "RASPUTIN_BACKUP_OVERDUE_AFTER";
constexpr size_t kReportBytesMax = 60 << 10;
constexpr uint64_t kOverdueMsMin = 1000;
constexpr uint64_t kFollowerOverdueMs = 300'000;
constexpr size_t kBackupNameBytesMax = 1024;
constexpr std::chrono::milliseconds kFollowerPatience = std::chrono::years(100);
constexpr std::chrono::seconds kFollowerFirstPatience{30};

absl::Status ReadBackupOptions(const CommandLine& line, backup::BackupOptions* options) {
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
  const absl::StatusOr<uint64_t> window_ms = MillisecondsFlag(line, "window");
  if (!window_ms.ok()) return window_ms.status();
  if (line.Has("window") && *window_ms < kWindowMsMin) {
    return absl::InvalidArgumentError("flag --window must be a time like 7d, and at least 1s");
  }
  if (line.Has("shorten-window") && !line.Has("window"))
    return absl::InvalidArgumentError("flag --shorten-window needs --window");
  if (line.Has("with-rights") && line.Has("without-rights")) {
    return absl::InvalidArgumentError("leave out --with-rights or --without-rights");
  }
  options->follow = line.Has("follow") || line.Has("window");
  options->window_ms = *window_ms;
  options->shortens_window = line.Has("shorten-window");
  options->checkpoint_interval = *interval;
  options->hold = *hold;
  options->bytes_per_second_max = *rate;
  return ReadCollectionNames(line, &options->collections);
}

// A bucket is in the hands of others, so its data is in the clear only by an explicit choice.
absl::Status CheckEncryption(const CommandLine& line, const backup::Archive& place) {
  const bool encrypts = place.codec().encrypts();
  if (encrypts && line.Has("unencrypted"))
    return absl::InvalidArgumentError("leave out --key-file or --unencrypted");
  if (encrypts || line.Has("unencrypted") || place.storage()->is_folder()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "a backup to a bucket needs a key, or else whoever can read the bucket can read all data: "
      "make one with `(umask 077; openssl rand -hex 32 > backup.key)`, keep a copy of it, and add "
      "--key-file=backup.key; to write without a key, or to continue a backup that has none, add "
      "--unencrypted");
}

// Returns 0 without the flag.
absl::StatusOr<uint64_t> ReadKeep(const CommandLine& line) {
  if (!line.Has("keep")) return 0;
  if (line.Has("window")) return absl::InvalidArgumentError("leave out --keep or --window");
  if (!line.Has("follow")) return line.Number("keep", 1, 100'000);
  return absl::InvalidArgumentError("a followed backup never ends; leave out --keep or --follow");
}

std::optional<std::string> OverdueText(const CommandLine& line) {
  if (line.Has("overdue-after")) return line.Text("overdue-after");
  const char* const variable = std::getenv(kOverdueVariable);
  if (variable == nullptr || *variable == '\0') return std::nullopt;
  return variable;
}

// Returns what the cluster is told about the backup.
absl::StatusOr<backup::service::Backup> ReadReport(const CommandLine& line,
                                                   const backup::BackupOptions& options,
                                                   const storage::Storage& place) {
  const std::optional<std::string> overdue = OverdueText(line);
  std::optional<uint64_t> overdue_ms = options.follow ? kFollowerOverdueMs : 0;
  if (overdue.has_value()) overdue_ms = *overdue == "0" ? 0 : ParseMilliseconds(*overdue);
  if (!overdue_ms.has_value() || (*overdue_ms != 0 && *overdue_ms < kOverdueMsMin)) {
    return absl::InvalidArgumentError(
        absl::StrCat(line.Has("overdue-after") ? "flag --overdue-after" : kOverdueVariable,
                     " must be 0, or a time like 26h of at least 1s"));
  }
  std::string name = line.Text("name");
  if (!line.Has("name")) {
    std::error_code ignored;
    name = place.location();
    if (!place.server().empty()) absl::StrAppend(&name, "@", place.server());
    if (place.is_folder()) name = std::filesystem::absolute(name, ignored).lexically_normal();
    if (!IsUtf8(name) || name.size() > kBackupNameBytesMax)
      name = absl::CEscape(name).substr(0, kBackupNameBytesMax);
  } else if (name.empty() || name.size() > kBackupNameBytesMax || !IsUtf8(name)) {
    return absl::InvalidArgumentError("flag --name must be a text of 1 to 1,024 bytes in UTF-8");
  }
  backup::service::Backup report;
  report.set_name(name);
  report.mutable_collections()->Add(options.collections.begin(), options.collections.end());
  if (report.ByteSizeLong() > kReportBytesMax) report.clear_collections();
  report.set_follows(options.follow);
  report.set_overdue_after_ms(*overdue_ms);
  return report;
}

Columns SavedColumns(const backup::SavedCollection& saved, const backup::Amount& amount) {
  return Columns()
      .Add("COLLECTION", "name", saved.collection().name())
      .Add("ROWS", "rows", amount.rows)
      .Add("CHANGES", "changes", amount.changes)
      .Add("BYTES", "bytes", amount.bytes)
      .Field("dropped", saved.dropped())
      .Field("interrupted", saved.interrupted());
}

// Names what the last restore point lacks.
std::string DescribeLacks(const Manifest& manifest, Json* json) {
  std::string text;
  for (const std::string& name : backup::ClosedAt(manifest, manifest.last_mark())) {
    (*json)["closed"].push_back(name);
    absl::StrAppend(&text, name, " was closed, and is not saved\n");
  }
  for (const backup::SavedCollection& saved : manifest.collections()) {
    for (const backup::Hole& hole : saved.holes()) {
      if (backup::HasEnded(saved)) break;
      const std::string clause = backup::HoleText(saved.collection().name(), hole);
      (*json)["broken"].push_back(clause);
      absl::StrAppend(&text, clause, "\n");
    }
  }
  return text;
}

int FailUnlessWhole(const Context& context, const Manifest& manifest) {
  const absl::Status whole = backup::CheckWhole(manifest);
  return whole.ok() ? kDone : context.FailTransfer(whole);
}

int Describe(const Context& context, backup::Archive* archive, const Manifest& manifest,
             backup::Amounts amounts) {
  Json json = {{"encrypted", archive->codec().encrypts()}, {"bases", manifest.bases_size()}};
  SetCheckpointFields(&json, "first_", manifest.first_mark());
  SetCheckpointFields(&json, "last_", manifest.last_mark());
  std::vector<Columns> rows;
  std::string checkpoints =
      absl::StrCat("first restore point ", CheckpointText(manifest.first_mark()),
                   "\nlast restore point  ", CheckpointText(manifest.last_mark()), "\n");
  const uint64_t latest = std::max(manifest.last_mark(), manifest.partial_mark());
  if (latest > manifest.last_mark())
    absl::StrAppend(&checkpoints, "some collections reach to ", CheckpointText(latest), "\n");
  for (const backup::SavedCollection& saved : manifest.collections()) {
    const uint64_t first =
        std::max({saved.version(), saved.absent_at() + 1, manifest.first_mark()});
    const uint64_t last = std::min(saved.complete_to(), latest);
    if (last < first) continue;
    const std::string& name = saved.collection().name();
    rows.push_back(SavedColumns(saved, amounts[saved.number()]));
    SetCheckpointFields(&rows.back().json(), "first_", first);
    SetCheckpointFields(&rows.back().json(), "last_", last);
    if (first > manifest.first_mark())
      absl::StrAppend(&checkpoints, name, " is saved from ", CheckpointText(first), "\n");
    if (saved.dropped())
      absl::StrAppend(&checkpoints, name, " was dropped after ", CheckpointText(last), "\n");
    const auto follows_on = [&saved](const backup::SavedCollection& next) {
      return next.collection().id() == saved.collection().id() &&
             next.version() == saved.complete_to() + 1;
    };
    if (saved.interrupted() &&
        std::none_of(manifest.collections().begin(), manifest.collections().end(), follows_on))
      absl::StrAppend(&checkpoints, name, " has a gap after ", CheckpointText(last), "\n");
  }
  const Printout table = TableOf(std::move(rows), SavedColumns({}, {}));
  if (!table.json.empty()) json["collections"] = table.json;
  checkpoints += DescribeLacks(manifest, &json);
  const absl::StatusOr<std::string> permissions =
      DescribeSavedPermissions(archive, manifest, &json);
  if (!permissions.ok()) return context.FailTransfer(permissions.status());
  const int code = context.Print({json, table.text + checkpoints + *permissions});
  return code == kDone ? FailUnlessWhole(context, manifest) : code;
}

// One run of `rasputin backup`.
class BackupCommand {
 public:
  explicit BackupCommand(const Context* context) : context_(*context), permissions_(context) {}

  int Run() {
    if (absl::Status usage = ReadFlags(); !usage.ok()) {
      ReportFailedStart(usage);
      return context_.FailUsage(usage);
    }
    signal(SIGXFSZ, SIG_IGN);  // A limit on file sizes is then reported like a full disk.
    Interrupt interrupt;
    if (absl::Status up = backup::AwaitCluster(context_.options, options_); !up.ok())
      return context_.FailTransfer(up);
    absl::StatusOr<backup::BackedUp> done = Save();
    if (reporter_.has_value()) {
      ReportEnd(done);
    } else if (!options_.should_stop()) {
      ReportFailedStart(done.status());
    }
    if (!done.ok()) return context_.FailTransfer(done.status());
    if (options_.follow) return FailUnlessWhole(context_, done->manifest);
    const int code = Describe(context_, archive(), done->manifest, std::move(done->amounts));
    const bool lacks_named = !options_.collections.empty() && !done->manifest.closures().empty();
    return code == kDone && lacks_named ? kNo : code;
  }

 private:
  backup::Archive* archive() const { return child_ != nullptr ? child_.get() : place_.get(); }

  // Returns whether a later run will take a problem back.
  bool IsRepeated() const {
    return report_.overdue_after_ms() != 0 ||
           (keep_ != 0 && !OverdueText(context_.line).has_value());
  }

  // [T-106] A typing mistake at a terminal is seen there, and must not leave a warning behind.
  void ReportFailedStart(const absl::Status& failure) const {
    if (!report_.name().empty() && IsRepeated() && isatty(STDERR_FILENO) == 0)
      backup::ReportFailedStart(context_.options, report_, failure);
  }

  void ReportEnd(const absl::StatusOr<backup::BackedUp>& done) {
    // Without a window, a followed backup is stopped when the next one has begun.
    const bool is_over = done.ok() && options_.follow && options_.window_ms == 0 &&
                         !OverdueText(context_.line).has_value();
    const bool is_repeated = IsRepeated() && !is_over;
    absl::Status problem = is_repeated ? done.status() : absl::OkStatus();
    if (done.ok()) {
      reporter_->SetCheckpoints(done->manifest);
      // The cluster knows of a damaged collection, but only a backup finds a broken item.
      problem = (is_repeated ? backup::CheckWhole : backup::CheckNoHoles)(done->manifest);
      if (is_repeated) problem.Update(series_problem_);
      if (is_repeated) problem.Update(permissions_.problem());
    }
    reporter_->End(problem, !is_over);
  }

  // [T-106] The disk of the backup may not be mounted, or two backups may have one name.
  absl::Status CheckMayBeEmpty() const {
    const auto found = backup::FindListed(context_.options, report_.name());
    // A node of an earlier release lists backups only for a user with the permission `inspect`.
    if (absl::IsPermissionDenied(found.status())) return absl::OkStatus();
    if (!found.ok() || !found->has_value()) return found.status();
    const backup::service::Backup& listed = **found;
    if (listed.last_mark() == 0 || (listed.overdue_after_ms() == 0 && options_.follow))
      return absl::OkStatus();
    return absl::FailedPreconditionError(absl::StrCat(
        absl::Utf8SafeCEscape(place_->storage()->location()),
        " holds no backup, but the cluster lists one of this name up to ",
        backup::DateOf(listed.last_mark()),
        "; mount its disk, or choose another --name, or give it up with `rasputin backups forget ",
        absl::Utf8SafeCEscape(listed.name()), "`"));
  }

  absl::Status ReadFlags() {
    if (absl::Status read = ReadBackupOptions(context_.line, &options_); !read.ok()) return read;
    const absl::StatusOr<uint64_t> keep = ReadKeep(context_.line);
    if (!keep.ok()) return keep.status();
    keep_ = *keep;
    options_.should_stop = [] { return Interrupt::signal().load() != 0; };
    options_.on_note = [this](const std::string& sentence) { NoteUnderLock(context_, sentence); };
    backup::Archive::Options patience;
    patience.patience = options_.follow ? kFollowerPatience : options_.hold;
    if (options_.follow) patience.first_patience = kFollowerFirstPatience;
    patience.should_stop = options_.should_stop;
    patience.on_outage = [this](const absl::Status& outage) {
      if (reporter_.has_value()) reporter_->SetOutage(outage);
    };
    // The name comes first, so that the cluster hears of a key that cannot be read.
    const auto named = storage::Open(context_.line.Operand(0));
    if (!named.ok()) return named.status();
    const auto report = ReadReport(context_.line, options_, **named);
    if (!report.ok()) return report.status();
    report_ = *report;
    auto place = OpenArchive(context_, patience);
    if (!place.ok()) return place.status();
    place_ = *std::move(place);
    return CheckEncryption(context_.line, *place_);
  }

  absl::StatusOr<backup::BackedUp> Save() {
    if (absl::Status begun = permissions_.Begin(); !begun.ok()) return begun;
    if (keep_ == 0) return Copy();
    if (!OverdueText(context_.line).has_value()) InheritOverdueTime();
    backup::Source source(context_.options, &options_);
    backup::Series::Taker taker;
    if (context_.options.uses_tls()) {
      const auto me = Auth(context_.options).WhoAmI();
      if (!me.ok()) return me.status();
      taker = {me->user(), HasAdminPermission(*me)};
    }
    backup::Series series(place_.get(), &source, taker, context_.line.Has("without-rights"));
    absl::StatusOr<std::unique_ptr<backup::Archive>> child = series.Begin();
    if (!child.ok()) return child.status();
    child_ = *std::move(child);
    const absl::StatusOr<std::vector<std::string>> earlier = place_->List("backup-");
    if (!earlier.ok()) return earlier.status();
    if (earlier->empty()) {
      if (absl::Status fit = CheckMayBeEmpty(); !fit.ok()) return fit;
    }
    absl::StatusOr<backup::BackedUp> done = Copy();
    if (!done.ok()) return done;
    Progress checked(context_, "rows checked");
    child = series.Finish(std::move(child_), keep_,
                          [&](uint64_t read, uint64_t total) { checked.Show(read, total); });
    if (!child.ok()) return child.status();
    child_ = *std::move(child);
    series_problem_ = series.problem();
    context_.Note("the backup is in " + child_->storage()->location());
    return done;
  }

  // A run by hand must not end the watch over the nightly ones.
  void InheritOverdueTime() {
    const auto listed = backup::FindListed(context_.options, report_.name()).value_or(std::nullopt);
    if (listed.has_value()) report_.set_overdue_after_ms(listed->overdue_after_ms());
  }

  absl::StatusOr<backup::BackedUp> Copy() {
    Progress progress(context_, "rows saved");
    std::atomic<uint64_t> rows = 0;
    backup::BackupOptions options = options_;
    options.on_row = [&] { progress.Show(++rows); };
    options.on_empty = [this] { return CheckMayBeEmpty(); };
    options.on_begin = [&](uint64_t cluster_id) {
      ClientOptions bound = context_.options;
      bound.cluster_id = cluster_id;
      reporter_.emplace(bound, report_, options.on_note);
    };
    options.save_permissions = [&](Manifest* manifest) {
      permissions_.Follow(archive(), manifest);
    };
    options.on_problem = [&](const absl::Status& problem) {
      reporter_->SetProblem(problem.ok() ? permissions_.problem() : problem);
    };
    options.on_checkpoint = [&](const Manifest& manifest) {
      if (!options.follow) return;
      if (manifest.has_rights()) permissions_.KeepUpToDate();
      reporter_->SetCheckpoints(manifest);
      progress.End();
      context_.status_line->ExpectSilence();
      Json json;
      SetCheckpointFields(&json, "", manifest.last_mark());
      *context_.streams.out << (context_.json ? json.dump()
                                              : "mark " + CheckpointText(manifest.last_mark()))
                            << std::endl;
      permissions_.WatchKeyspaces(manifest);
    };
    absl::StatusOr<backup::BackedUp> done = backup::BackUp(context_.options, options, archive());
    progress.End();
    if (!done.ok()) return done;
    if (absl::Status saved = permissions_.Save(archive(), done->manifest.cluster_id()); !saved.ok())
      return saved;
    return done;
  }

  const Context& context_;
  backup::BackupOptions options_;
  uint64_t keep_ = 0;
  absl::Status series_problem_;
  backup::service::Backup report_;
  std::optional<backup::Reporter> reporter_;
  PermissionsBackup permissions_;
  std::unique_ptr<backup::Archive> place_;
  std::unique_ptr<backup::Archive> child_;  // With --keep, it holds the backup.
};

}  // namespace

int Backup(const Context& context) { return BackupCommand(&context).Run(); }

int VerifyBackup(const Context& context) {
  const auto archive = OpenForReading(context);
  if (!archive.ok()) return context.FailUsage(archive.status());
  const absl::StatusOr<backup::BackupReader> reader = backup::BackupReader::Open(archive->get());
  if (!reader.ok()) return context.FailTransfer(reader.status());
  Progress progress(context, "rows and changes checked");
  absl::StatusOr<backup::Amounts> amounts =
      reader->Verify([&](uint64_t done, uint64_t total) { progress.Show(done, total); });
  progress.End();
  if (!amounts.ok()) return context.FailTransfer(amounts.status());
  if (!reader->spare().ok()) context.Note(std::string(reader->spare().message()));
  return Describe(context, archive->get(), reader->manifest(), *std::move(amounts));
}

}  // namespace rasputin::client
