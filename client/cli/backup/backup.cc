// See backup.h.

#include "client/cli/backup/backup.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/restores/idempotency_name.h"
#include "client/cli/archive/file_name.h"
#include "client/cli/archive/manifest.h"
#include "client/cli/archive/pruning.h"
#include "client/cli/archive/publisher.h"
#include "client/cli/backup/base_copy.h"
#include "client/cli/backup/follower.h"
#include "client/cli/backup/legacy_manifest.h"
#include "client/cli/backup/saved_permissions.h"
#include "client/cli/backup/source.h"
#include "client/cli/backup/window_keeper.h"

namespace rasputin::client::backup {
namespace {

absl::Status Unusable(const Archive& archive, absl::string_view reason) {
  return absl::FailedPreconditionError(
      absl::StrCat(absl::Utf8SafeCEscape(archive.storage()->location()), " ", reason));
}

bool IsDraft(const std::string& name) {
  return name == kDraftName || absl::StartsWith(name, kCommitPrefix);
}

// Returns whether a backup writes such a file before its first manifest.
bool ComesBeforeManifest(const std::string& name) {
  const std::optional<FileName> file = FileName::Parse(name);
  if (file.has_value()) return file->kind == FileName::Kind::kBase;
  return IsDraft(name) || absl::StartsWith(name, kPermissionsName);
}

// Removes what an interrupted backup has left, and writes the marker that the new one is
// unfinished. It refuses a place that holds anything else.
absl::Status Clear(Archive* archive, Publisher* publisher) {
  absl::StatusOr<std::vector<std::string>> names = archive->List();
  if (!names.ok()) return names.status();
  const bool interrupted = std::any_of(names->begin(), names->end(), IsDraft) &&
                           std::all_of(names->begin(), names->end(), ComesBeforeManifest);
  if (!names->empty() && !interrupted) {
    return Unusable(*archive, "is not empty; name a new or an empty folder");
  }
  std::erase_if(*names, IsDraft);
  absl::Status status = archive->Put(kDraftName, "");
  // This proves that the listed files are no successor's.
  if (status.ok()) status = publisher->Begin();
  return status.ok() ? archive->Remove(*names) : status;
}

absl::Status CheckNames(Source* source) {
  for (const std::string& name : source->options().collections) {
    // The first write with an idempotency key creates it, which may come after the backup's start.
    if (name == api::kIdempotencyCollection) continue;
    std::set<std::string> closed;
    const absl::StatusOr<Source::Collections> found = source->List({name}, &closed);
    if (!found.ok()) return found.status();
    if (!found->empty() || !closed.empty()) continue;
    return absl::FailedPreconditionError(absl::StrCat("there is no collection to save named '",
                                                      absl::CEscape(name),
                                                      "'; see `rasputin collection ls`"));
  }
  return absl::OkStatus();
}

// Without this, --keep would delete the last copy of a named collection that was just dropped.
absl::Status CheckNamedAreSaved(const BackupOptions& options, const Manifest& manifest,
                                std::set<std::string> closed) {
  std::set<std::string> known = std::move(closed);
  known.insert(std::string(api::kIdempotencyCollection));
  for (const SavedCollection& saved : manifest.collections())
    known.insert(saved.collection().name());
  for (const std::string& name : options.collections) {
    if (options.follow || known.contains(name)) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("no backup was made, because the collection '", absl::CEscape(name),
                     "' was dropped meanwhile; restore it, or leave it out of --collection"));
  }
  return absl::OkStatus();
}

absl::StatusOr<BackedUp> CopyFirstBase(Source* source, Archive* archive) {
  const BackupOptions& options = source->options();
  absl::StatusOr<Moment> chosen = ChooseMoment(source);
  if (!chosen.ok()) return chosen.status();
  Moment& moment = *chosen;
  Manifest manifest;
  ListedIds ids = source->listed_ids();
  // The list may also have collections that are newer than the moment.
  for (const SavedCollection& saved : moment.collections) ids.living.erase(saved.collection().id());
  ids.unready.assign(ids.living.begin(), ids.living.end());
  ids.NoteIn(&manifest);
  manifest.set_history(moment.history);
  manifest.set_last_mark(moment.version);
  absl::StatusOr<BaseCopy> copy = CopyBase(source, archive, moment, options.should_stop);
  if (!copy.ok()) return copy.status();
  std::set<std::string> closed = moment.closed;
  for (SavedCollection& saved : moment.collections) {
    if (!copy->amounts.contains(saved.number())) {
      options.on_note(
          absl::StrCat("the collection '", saved.collection().name(),
                       "' is left out, because it was dropped before it could be saved"));
      NotePause(moment.version - 1, 0, /*lacks_collection=*/true, &manifest);
      continue;
    }
    saved.set_version(moment.version);
    saved.set_complete_to(moment.version);
    saved.set_revision(copy->revisions.at(saved.number()));
    for (const Hole& hole : copy->holes.at(saved.number())) *saved.add_holes() = hole;
    *manifest.add_collections() = std::move(saved);
  }
  if (manifest.collections().empty())
    return absl::FailedPreconditionError(closed.empty()
                                             ? "you may see no collection; see `rasputin whoami`"
                                             : "all collections are closed; see `rasputin doctor`");
  manifest.mutable_names()->Add(options.collections.begin(), options.collections.end());
  manifest.set_first_mark(moment.version);
  manifest.set_next_number(moment.next_number);
  manifest.set_window_ms(options.window_ms);
  closed.insert(copy->closed.begin(), copy->closed.end());
  if (absl::Status named = CheckNamedAreSaved(options, manifest, closed); !named.ok()) return named;
  source->NoteClosures(closed, moment.version - 1, &manifest);
  manifest.set_is_followed(options.follow);
  *manifest.add_bases() = copy->base;
  return BackedUp{std::move(manifest), std::move(copy->amounts)};
}

// [T-105] A swap ends the history of the moment, so the copy needs another one.
absl::StatusOr<BackedUp> CopyBetweenSwaps(Source* source, Archive* archive) {
  constexpr int kCopiesMax = 10;
  for (int copies = 1;; ++copies) {
    absl::StatusOr<BackedUp> copied = CopyFirstBase(source, archive);
    if (!IsOfSwap(copied.status()) || copies == kCopiesMax) return copied;
    source->options().on_note("the copy begins anew, because collections were swapped");
  }
}

absl::StatusOr<BackedUp> Begin(Source* source, Archive* archive, Publisher* publisher,
                               uint64_t cluster_id) {
  absl::Status status = CheckNames(source);
  if (status.ok() && source->options().follow) status = source->options().on_empty();
  if (status.ok()) status = Clear(archive, publisher);
  if (!status.ok()) return status;
  source->options().on_begin(cluster_id);
  absl::StatusOr<BackedUp> begun = CopyBetweenSwaps(source, archive);
  if (!begun.ok()) {
    const bool is_owner = publisher->End().ok();
    const auto left = archive->storage()->List("");
    if (is_owner && left.ok() && left->size() == 2 &&
        std::all_of(left->begin(), left->end(), IsDraft))
      archive->storage()->Remove(*left).IgnoreError();
    return begun;
  }
  begun->manifest.set_cluster_id(cluster_id);
  source->options().save_permissions(&begun->manifest);
  status = publisher->Publish(begun->manifest);
  if (!status.ok()) return status;
  archive->Remove({kDraftName}).IgnoreError();
  source->options().on_checkpoint(begun->manifest);
  return begun;
}

// Returns the archive's backup, if that is of the same cluster and collections.
absl::StatusOr<BackedUp> Continue(Source* source, Archive* archive, Manifest* found,
                                  uint64_t cluster_id) {
  const BackupOptions& options = source->options();
  if (!options.follow) {
    return Unusable(
        *archive,
        "already holds a backup; name another folder, or continue this one with --follow");
  }

  if (found->cluster_id() != 0 && cluster_id != 0 && found->cluster_id() != cluster_id) {
    return Unusable(*archive,
                    "holds a backup of another cluster; check --endpoints, or name another folder");
  }
  if (!std::equal(found->names().begin(), found->names().end(), options.collections.begin(),
                  options.collections.end())) {
    return Unusable(*archive, absl::StrCat("holds a backup of other collections; continue it ",
                                           found->names().empty() ? "without --collection"
                                                                  : "with --collection ",
                                           absl::CEscape(absl::StrJoin(found->names(), ","))));
  }
  if (absl::Status fit = AdoptLegacyManifest(source, archive, found); !fit.ok()) return fit;
  found->set_is_followed(true);
  options.on_begin(cluster_id);
  // A backup without an id takes that of this cluster. Nothing is reported or written under it
  // before the cluster has accepted the checkpoints.
  if (found->cluster_id() == 0 && cluster_id != 0) {
    found->set_cluster_id(cluster_id);
  } else {
    options.on_checkpoint(*found);
  }
  return BackedUp{std::move(*found), {}};
}

}  // namespace

absl::Status AwaitCluster(const ClientOptions& cluster, const BackupOptions& options) {
  Source source(cluster, &options);
  for (bool noted = false;; std::this_thread::sleep_for(std::chrono::seconds(1))) {
    absl::Status status = source.backups()->CheckClusterVersion();
    if (options.window_ms == 0) return status;
    if (status.ok()) status = source.ClusterId().status();
    if (!MayPassWithTime(status) || options.should_stop()) return status;
    if (!std::exchange(noted, true))
      options.on_note(absl::StrCat("waiting for the cluster: ", status.message()));
  }
}

absl::StatusOr<BackedUp> BackUp(const ClientOptions& cluster, const BackupOptions& options,
                                Archive* archive) {
  const absl::StatusOr<uint64_t> cluster_id = Source(cluster, &options).ClusterId();
  if (!cluster_id.ok()) return cluster_id.status();
  // [T-41] Another cluster may take these addresses between any two calls.
  ClientOptions bound = cluster;
  bound.cluster_id = *cluster_id;
  Source source(bound, &options);
  if (absl::Status vacant = AwaitVacantPlace(archive); !vacant.ok()) return vacant;
  absl::StatusOr<Index> found = ReadIndex(archive);
  if (!found.ok()) return found.status();
  std::optional<Manifest>& manifest = found->manifest;
  if (!found->damage.ok())
    options.on_note(
        absl::StrCat(found->damage.message(),
                     "; the changes behind it are saved again, as far as the cluster has them"));
  Publisher publisher(archive, *found);
  absl::StatusOr<BackedUp> backup = manifest.has_value()
                                        ? Continue(&source, archive, &*manifest, *cluster_id)
                                        : Begin(&source, archive, &publisher, *cluster_id);
  if (!backup.ok() || !options.follow) return backup;
  // The files behind a damage, and those of a history that the cluster has lost, may be the only
  // copy of some writes. The follower reports both.
  if (found->damage.ok() && source.CheckHistory(backup->manifest.history()).ok()) {
    const absl::Status pruned = PruneAtStart(options, archive, &publisher, &backup->manifest);
    if (!pruned.ok()) return pruned;
  }
  absl::StatusOr<Manifest> followed =
      Follower::Run(&source, archive, &publisher, std::move(backup->manifest));
  if (!followed.ok()) return followed.status();
  return BackedUp{*std::move(followed), {}};
}

}  // namespace rasputin::client::backup
