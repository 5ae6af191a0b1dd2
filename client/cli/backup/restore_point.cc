// See restore_point.h.

#include "client/cli/backup/restore_point.h"

#include <algorithm>
#include <set>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "api/restores/idempotency_name.h"
#include "client/cli/archive/pruning.h"
#include "client/versions.h"

namespace rasputin::client::backup {
namespace {

void NoteIfInPause(const Manifest& manifest, Restored* result) {
  // Pauses that adjoin count as one.
  uint64_t after = 0;
  uint64_t until = 0;
  bool lacks_collection = false;
  for (const archive::v1::Pause& pause : manifest.pauses()) {
    if (pause.after() > until) {
      if (result->checkpoint <= until) break;
      after = pause.after();
      lacks_collection = false;
    }
    until = std::max(until, pause.until() == 0 ? UINT64_MAX : pause.until());
    lacks_collection |= pause.lacks_collection();
  }
  if (result->checkpoint <= after || result->checkpoint > until) return;
  std::string text =
      absl::StrCat("a collection may be missing that was dropped before the backup could save it",
                   lacks_collection ? "" : ", unless it was one that the backup's user may not see",
                   "; name the collections with --collection");
  if (after >= manifest.first_mark())
    absl::StrAppend(&text, ", or choose the earlier restore point ", CheckpointText(after));
  if (until < manifest.last_mark())
    absl::StrAppend(&text, ", or choose the later one ", CheckpointText(until + 1));
  result->left_out.push_back(std::move(text));
  result->incomplete |= lacks_collection;
}

using Chosen = std::map<std::string, const SavedCollection*>;

// Two kinds of collections are copied only if they are named. No swap takes them, and a copy is not
// guarded as they are: by the certificates of a port, or by the grants for the idempotency keys.
absl::StatusOr<Chosen> NameCopies(const Chosen& chosen, const RestoreOptions& options,
                                  Restored* result) {
  Chosen copies;
  for (const auto& [name, saved] : chosen) {
    const bool is_keyspace = saved->collection().type() == type::v1::COLLECTION_TYPE_ETCD;
    if (options.collections.empty() && (is_keyspace || name == api::kIdempotencyCollection)) {
      result->left_out.push_back(
          absl::StrCat("'", name, "' is not copied, because it cannot be swapped; to copy it all ",
                       "the same, name it with --collection"));
      continue;
    }
    copies[absl::StrReplaceAll(options.into, {{"*", name}})] = saved;
  }
  if (!copies.empty()) return copies;
  return absl::FailedPreconditionError("nothing is restored; name a collection with --collection");
}

}  // namespace

absl::StatusOr<uint64_t> ChooseCheckpoint(const BackupReader& reader,
                                          const RestoreOptions& options) {
  const Manifest& manifest = reader.manifest();
  const uint64_t last = manifest.last_mark();
  const uint64_t at = options.at;
  if (!reader.damage().ok() && (at == 0 || at > last))
    return absl::DataLossError(absl::StrCat(
        reader.damage().message(), ", or do without the latest changes and give --at ", last));
  if (at == 0) {
    // Named collections need not wait for others that lag.
    const std::set<std::string> names(options.collections.begin(), options.collections.end());
    uint64_t checkpoint = names.empty() ? last : manifest.partial_mark();
    std::map<std::string, const SavedCollection*> newest;
    for (const SavedCollection& saved : manifest.collections()) {
      if (!names.contains(saved.collection().name()) || ReachOf(saved) < last) continue;
      const SavedCollection*& entry = newest[saved.collection().name()];
      // A second copy of the rows goes on where the first has ended.
      if (entry == nullptr || (entry->interrupted() && saved.version() != 0)) entry = &saved;
    }
    for (const auto& [name, saved] : newest)
      checkpoint = std::min(checkpoint, saved->complete_to());
    for (const auto& [name, saved] : newest) {
      if (saved->version() > checkpoint) return last;
    }
    return std::max(checkpoint, last);
  }
  // A date names the start of a millisecond. If the first or the last checkpoint lies within that
  // millisecond, the date means that checkpoint.
  for (const uint64_t checkpoint : {last, manifest.first_mark()}) {
    if (at == VersionAtMs(MsOfVersion(checkpoint))) return checkpoint;
  }
  if (at >= manifest.first_mark() && at <= std::max(last, manifest.partial_mark())) return at;
  return absl::FailedPreconditionError(absl::StrCat(
      "the backup does not reach to ", CheckpointText(at), "; choose a restore point from ",
      CheckpointText(manifest.first_mark()), " to ", CheckpointText(last)));
}

absl::StatusOr<std::map<std::string, const SavedCollection*>> ChooseCollections(
    const Manifest& manifest, const RestoreOptions& options, Restored* result) {
  const uint64_t at = result->checkpoint;
  const std::set<std::string> names(options.collections.begin(), options.collections.end());
  std::map<std::string, const SavedCollection*> chosen;
  std::set<std::string> missed;  // These may have existed at the restore point.
  for (const SavedCollection& saved : manifest.collections()) {
    const std::string& name = saved.collection().name();
    if ((!names.empty() && !names.contains(name)) || at <= saved.absent_at()) continue;
    if (IsInGap(saved, at)) {
      return absl::FailedPreconditionError(absl::StrCat(
          "the collection '", name,
          "' was not saved yet, because it was new or the backup had paused; choose a "
          "restore point up to ",
          CheckpointText(saved.absent_at()), " or from ", CheckpointText(saved.version()),
          ", or other collections with --collection"));
    }
    // A later entry of the same name says more than an earlier one.
    result->dropped.erase(name);
    result->behind.erase(name);
    missed.erase(name);
    if (at <= saved.complete_to()) {
      chosen[name] = &saved;
    } else if (saved.dropped() && !IsHidden(saved)) {
      result->dropped[name] = ReachOf(saved);
      if (at <= saved.hidden_until()) missed.insert(name);
    } else {
      result->behind[name] = ReachOf(saved);
    }
  }
  for (const std::string& name : names) {
    if (chosen.contains(name)) continue;
    if (result->behind.contains(name))
      return absl::FailedPreconditionError(BehindText(name, result->behind.at(name)));
    if (result->dropped.contains(name))
      return absl::FailedPreconditionError(DroppedText(name, result->dropped.at(name)));
    return absl::FailedPreconditionError(
        absl::StrCat("the backup has no collection '", absl::CEscape(name), "' at restore point ",
                     CheckpointText(at), "; `rasputin verify-backup` lists what it has"));
  }
  if (chosen.empty()) {
    return absl::FailedPreconditionError(
        "all collections were dropped by then; choose an earlier restore point with --at");
  }
  result->incomplete = !result->behind.empty() || !missed.empty();
  const bool copies_each = options.into.find('*') != std::string::npos;
  const bool wants_all = names.empty() && (options.into.empty() || copies_each);
  for (const std::string& name : ClosedAt(manifest, at)) {
    if (!wants_all || chosen.contains(name)) continue;
    result->left_out.push_back(WasClosedText(name));
    result->incomplete = true;
  }
  // The newest state has no collection that is known to be dropped.
  if (wants_all && options.at != 0) NoteIfInPause(manifest, result);
  if (options.into.empty()) return chosen;
  if (copies_each) return NameCopies(chosen, options, result);
  if (chosen.size() == 1 && result->dropped.empty() && result->behind.empty()) {
    return decltype(chosen){{options.into, chosen.begin()->second}};
  }
  return absl::FailedPreconditionError(
      "--into renames one collection; choose it with --collection, or give each a copy with a "
      "name like '*-before'");
}

std::string WasClosedText(const std::string& name) {
  return absl::StrCat(
      "the collection '", name,
      "' is not restored, because the backup has no state of it at this restore point: it was "
      "lost, or being restored or imported; choose another restore point");
}

std::string DroppedText(const std::string& name, uint64_t last_checkpoint) {
  return absl::StrCat("the collection '", name,
                      "' is not restored, because it was dropped at some time after ",
                      DateOf(last_checkpoint), "; to get its state of then, use --collection ",
                      name, " --at ", last_checkpoint);
}

std::string BehindText(const std::string& name, uint64_t last_checkpoint) {
  return absl::StrCat("the collection '", name,
                      "' is not restored, because it is saved only up to ", DateOf(last_checkpoint),
                      "; to get its state of then, use --collection ", name, " --at ",
                      last_checkpoint);
}

}  // namespace rasputin::client::backup
