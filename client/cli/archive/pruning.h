// Decides when a backup with a window needs a new base, and which files it needs no more.
//
// The functions touch no storage. Times are versions.

#ifndef RASPUTIN_CLIENT_CLI_ARCHIVE_PRUNING_H_
#define RASPUTIN_CLIENT_CLI_ARCHIVE_PRUNING_H_

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "client/cli/archive/manifest.h"

namespace rasputin::client::backup {

// Returns whether the backup's user has lost the permission to the collection, and so cannot tell
// if it still exists. Such a collection stays in the manifest, so that the warning stays too.
inline bool IsHidden(const SavedCollection& saved) {
  return saved.dropped() && saved.interrupted();
}

// Brings the closures up to date with the names that are `closed` at some time above `after`.
void NoteClosed(std::set<std::string> closed, uint64_t after, Manifest* manifest);
// Returns the collections that were closed at the restore point.
std::set<std::string> ClosedAt(const Manifest& manifest, uint64_t at);
// Returns the oldest closure that goes on while the backup has an earlier copy of that name, or
// null. The window stands still for it.
const archive::v1::Closure* FindClosedWithCopy(const Manifest& manifest);

// What a list of all collections shows of their ids, which the cluster gives out one by one.
struct ListedIds {
  // Returns whether the list lacks a collection that the manifest's last one did not have ready.
  bool HasGapSince(const Manifest& manifest) const;
  // Makes it the manifest's last list.
  void NoteIn(Manifest* manifest) const;

  uint64_t next = 0;  // It is 0 before the first list.
  std::set<uint64_t> living;
  std::vector<uint64_t> unready;  // These are closed, or still being created.
};
// Notes that a collection may have lived unseen above `after`, up to `until`.
void NotePause(uint64_t after, uint64_t until, bool lacks_collection, Manifest* manifest);

// What may be a mistake costs no file for this long, while the command warns.
inline constexpr uint64_t kGraceMs = uint64_t{24} * 3'600'000;

// Puts the window of a command into force. One that is shorter than before waits for kGraceMs,
// unless it is `confirmed`. Call it before each commit.
void SettleWindow(uint64_t window_ms, bool confirmed, uint64_t now, Manifest* manifest);

// Returns the version of the rows with which a restore from the base begins. Later records are
// changes. Those of a collection that has joined the backup since can be older than the base.
uint64_t VersionOfRows(const SavedCollection& saved, const Base& base);
// Returns true if the newest base is as old as the window, or its changes outweigh it.
bool IsBaseDue(const Manifest& manifest);
// Takes out what no restore point of the window before `now` needs. Returns whether there was any.
bool ForgetBeforeWindow(uint64_t now, Manifest* manifest);

struct Expired {
  std::vector<std::string> names;
  bool awaits_reader = false;  // More files expire when a reader has finished.
};
// Chooses the files that only older bases than `oldest` need. The manifest that begins with this
// base must have been durable before `names` were listed, or a new reader could be overlooked.
Expired FindExpired(const std::vector<std::string>& names, const Base& oldest, uint64_t now);

// Chooses the files that a killed command has written in vain. They may be removed once the caller
// has written a manifest after listing `names`, which proves that none of them is a successor's.
std::vector<std::string> FindOrphans(const std::vector<std::string>& names,
                                     const Manifest& manifest);
// Returns a file of the newest base or of its journals that the sorted `names` lack, or "".
std::string FindMissing(const std::vector<std::string>& names, const Manifest& manifest);

// The remaining elements keep their order and their addresses.
template <typename Element, typename Predicate>
void EraseIf(google::protobuf::RepeatedPtrField<Element>* field, Predicate erases) {
  int kept = 0;
  for (int i = 0; i < field->size(); ++i) {
    if (!erases(field->Get(i))) field->SwapElements(i, kept++);
  }
  field->DeleteSubrange(kept, field->size() - kept);
}

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_ARCHIVE_PRUNING_H_
