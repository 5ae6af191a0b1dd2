// See series.h.

#include "client/cli/backup/series.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <functional>
#include <map>
#include <random>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "client/cli/archive/file_name.h"
#include "client/cli/archive/pruning.h"
#include "client/cli/archive/publisher.h"
#include "client/cli/archive/reader_lease.h"
#include "client/cli/archive/record.h"
#include "client/cli/backup/holes.h"
#include "client/cli/backup/saved_permissions.h"
#include "client/cli/storage/file_error.h"
#include "client/versions.h"

namespace rasputin::client::backup {
namespace {

constexpr char kUnfinishedName[] = "unfinished-backup-2";
// A folder gets this prefix and a number before its files are removed.
constexpr char kDeletedPrefix[] = "half-deleted-backup-";

// A colon would confuse `scp` and `kubectl cp`. The names sort by time.
std::string NameInSeries(uint64_t version) {
  return "backup-" + absl::StrReplaceAll(DateOf(version), {{":", ""}, {"-", ""}});
}

// Returns the children whose names have the form of NameInSeries.
absl::StatusOr<std::vector<std::string>> ListSeries(Archive* place) {
  absl::StatusOr<std::vector<std::string>> names = place->List("backup-");
  if (!names.ok()) return names;
  const std::string form = NameInSeries(0) + "/";
  std::erase_if(*names, [&](const std::string& name) {
    return !std::equal(name.begin(), name.end(), form.begin(), form.end(), [](char a, char b) {
      return a == b || (absl::ascii_isdigit(a) && absl::ascii_isdigit(b));
    });
  });
  for (std::string& name : *names) name.pop_back();
  return names;
}

// An empty file with this prefix and a version says until when an old backup stays.
constexpr char kKeptUntilPrefix[] = "kept-until-";

// This file has `a` for an admin or `u` for another user, and then the name.
constexpr char kTakerName[] = "taken-by";

absl::StatusOr<Series::Taker> ReadTaker(Archive* archive) {
  const absl::StatusOr<std::vector<std::string>> names = archive->List(kTakerName);
  if (!names.ok()) return names.status();
  if (names->empty()) return Series::Taker();
  const absl::StatusOr<std::string> text = archive->Get(kTakerName);
  if (!text.ok()) return text.status();
  return Series::Taker{text->substr(text->empty() ? 0 : 1), text->starts_with('a')};
}

// Only an admin saves the users of the cluster, and those of a keyspace.
bool MayHaveUsers(const Manifest& manifest, const Series::Taker& taker) {
  const auto& all = manifest.collections();
  return manifest.has_rights() ||
         (taker.is_admin && std::any_of(all.begin(), all.end(), [](const SavedCollection& saved) {
            return saved.collection().type() == type::v1::COLLECTION_TYPE_ETCD;
          }));
}

bool WasClosed(const Manifest& manifest, const std::string& name) {
  return ClosedAt(manifest, manifest.first_mark()).contains(name);
}

void AddCopied(const Manifest& manifest, std::set<std::string>* copied) {
  for (const SavedCollection& saved : manifest.collections()) {
    if (saved.holes().empty() && !WasClosed(manifest, saved.collection().name()))
      copied->insert(saved.collection().name());
  }
}

bool HasHolesIn(const Manifest& manifest, const std::string& name) {
  return std::ranges::any_of(manifest.collections(), [&name](const SavedCollection& saved) {
    return !saved.holes().empty() && saved.collection().name() == name;
  });
}

// The first call for a backup begins its time of grace.
absl::StatusOr<uint64_t> KeptUntil(Archive* archive, uint64_t now) {
  const absl::StatusOr<std::vector<std::string>> names = archive->List(kKeptUntilPrefix);
  if (!names.ok()) return names.status();
  if (uint64_t until = 0;
      !names->empty() &&
      absl::SimpleAtoi(absl::StripPrefix(names->front(), kKeptUntilPrefix), &until))
    return until;
  const uint64_t until = now + VersionAtMs(kGraceMs);
  if (absl::Status status = archive->Put(absl::StrCat(kKeptUntilPrefix, until), ""); !status.ok())
    return status;
  return until;
}

// Returns whether the cluster was put back or recovered since `old`, and so may lack its writes.
absl::StatusOr<bool> IsOfLostHistory(Source* source, const Manifest& old, const Manifest& newest) {
  absl::Status status = source->CheckHistory(old.history());
  if (absl::IsOutOfRange(status)) return true;
  if (!status.ok()) return status;
  std::set<uint64_t> present;
  for (const SavedCollection& saved : newest.collections()) present.insert(saved.collection().id());
  Cursors cursors;
  for (const SavedCollection& saved : old.collections()) {
    if (present.contains(saved.collection().id()))
      cursors.push_back(CursorOf(saved.collection(), saved.complete_to()));
  }
  bool is_lost = false;
  const auto take = [&](size_t, uint64_t, const service::CursorResult* result) {
    is_lost |= result->disowned();
    const absl::Status polled = StatusOfResult(*result);
    return absl::IsOutOfRange(polled) || absl::IsNotFound(polled) ? absl::OkStatus() : polled;
  };
  status = source->Persist(source->options().should_stop, [&] {
    return source->Poll(cursors, 0, std::chrono::milliseconds(1), take).status();
  });
  if (!status.ok()) return status;
  return is_lost;
}

// Gives an error if a restore or a follower uses the backup. A reader's clock may be a day behind.
absl::Status CheckUnused(Archive* archive, uint64_t now) {
  if (absl::Status vacant = AwaitVacantPlace(archive); !vacant.ok()) return vacant;
  const absl::StatusOr<std::vector<std::string>> names = archive->List();
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    const FileName file = FileName::Parse(name).value_or(FileName());
    if (file.kind == FileName::Kind::kReader && file.version + VersionAtMs(kGraceMs) > now)
      return absl::AbortedError("a restore is reading it, and a later run deletes it");
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> IsUnfinished(Archive* archive) {
  const absl::StatusOr<std::vector<std::string>> manifests = archive->List(kManifestName);
  if (!manifests.ok()) return manifests.status();
  return manifests->size() == 1 && manifests->front() == kDraftName;
}

// The caller has called AwaitVacantPlace.
absl::Status DeleteFilesOf(Archive* archive) {
  absl::StatusOr<std::vector<std::string>> names = archive->List();
  if (!names.ok()) return names.status();
  absl::Status status =
      std::erase(*names, kDraftName) > 0 ? absl::OkStatus() : archive->Put(kDraftName, "");
  std::vector<std::string> index = {kManifestName};
  for (const uint64_t number : CommitsAmong(*names)) index.push_back(NameOfCommit(number));
  if (status.ok()) status = archive->Remove(index);
  if (status.ok()) status = archive->Remove(*names);
  return status.ok() ? archive->Remove({kDraftName}) : status;
}

// The rename decides against a command on another machine that is about to name the same folder.
// It also removes what interrupted deletions have left.
absl::Status DeleteFolder(Archive* place, const std::string& name) {
  const std::string from = place->PathOf(name);
  const std::string to = place->PathOf(absl::StrCat(kDeletedPrefix, std::random_device()()));
  if (std::rename(from.c_str(), to.c_str()) != 0 && errno != ENOENT)
    return storage::FileError("remove", from);
  const absl::StatusOr<std::vector<std::string>> names = place->List(kDeletedPrefix);
  if (!names.ok()) return names.status();
  for (const std::string& child : *names) {
    const absl::string_view bare = absl::StripSuffix(child, "/");
    if (uint32_t number = 0; !absl::SimpleAtoi(absl::StripPrefix(bare, kDeletedPrefix), &number))
      continue;
    const std::string path = place->PathOf(std::string(bare));
    std::error_code error;
    std::filesystem::remove_all(path, error);
    errno = error.value();
    // With these errors, another command is removing it too.
    if (error && errno != ENOENT && errno != ESTALE) return storage::FileError("remove", path);
  }
  return absl::OkStatus();
}

absl::Status VanishedError(const Archive& place) {
  return absl::FailedPreconditionError(
      absl::StrCat("no backup was made, because it vanished from ", place.storage()->location(),
                   "; check the disk, and give each job a folder of its own"));
}

}  // namespace

absl::StatusOr<std::unique_ptr<Archive>> Series::Begin() {
  absl::Status status = place_->Lock();
  if (status.ok() && can_rename()) status = AwaitVacantPlace(place_->Child(kUnfinishedName).get());
  if (status.ok()) status = DeleteUnfinished();
  if (!status.ok()) return status;
  name_ = can_rename() ? kUnfinishedName : NameInSeries(LocalVersion());
  return place_->Child(name_);
}

absl::StatusOr<std::unique_ptr<Archive>> Series::Finish(std::unique_ptr<Archive> archive,
                                                        size_t keep, const OnRecord& on_checked) {
  absl::StatusOr<BackupReader> reader = BackupReader::Open(archive.get());
  absl::Status status = reader.ok() ? reader->Verify(on_checked).status() : reader.status();
  if (status.ok()) status = ReadPermissionsOf(archive.get(), reader->manifest()).status();
  if (status.ok() && !taker_.user.empty())
    status = archive->Put(kTakerName, (taker_.is_admin ? "a" : "u") + taker_.user);
  // A command on another machine may have put its own folder there.
  if (can_rename()) {
    if (absl::Status same = archive->Lock(); !same.ok()) status = same;
  }
  if (!status.ok()) {
    reader = status;  // Its lease uses the archive until it ends.
    archive.reset();
    if (absl::IsDataLoss(status)) Delete(name_).IgnoreError();
    return status;
  }
  if (can_rename()) {
    name_ = NameInSeries(reader->manifest().first_mark());
    const std::string path = place_->PathOf(name_);
    if (std::rename(place_->PathOf(kUnfinishedName).c_str(), path.c_str()) != 0)
      return errno == ENOENT ? VanishedError(*place_) : storage::FileError("create", path);
    // It may also have done so just before the rename.
    const absl::StatusOr<Manifest> named = ReadManifest(place_->Child(name_).get());
    if (!named.ok() || named->first_mark() != reader->manifest().first_mark()) {
      Delete(name_).IgnoreError();
      return VanishedError(*place_);
    }
    status = storage::SyncFolder(place_->storage()->location());
  }
  if (status.ok()) status = DeleteOlder(reader->manifest(), keep);
  if (!status.ok()) return status;
  return place_->Child(name_);
}

std::unique_ptr<Archive> Series::OpenChild(const std::string& name, bool without_key) const {
  std::unique_ptr<Archive> archive = place_->Child(name);
  if (without_key) *archive->mutable_codec() = Codec();
  return archive;
}

absl::StatusOr<std::vector<std::pair<std::string, bool>>> Series::ListAlike(
    const Manifest& manifest) {
  const absl::StatusOr<std::vector<std::string>> names = ListSeries(place_);
  if (!names.ok()) return names.status();
  // Anybody could have written a backup without a key, so those come behind all others.
  std::multimap<std::pair<bool, uint64_t>, std::string, std::greater<>> ranked;
  for (const std::string& name : *names) {
    absl::StatusOr<Manifest> other = ReadManifest(place_->Child(name).get());
    const bool without_key = absl::IsFailedPrecondition(other.status()) &&
                             place_->codec().encrypts() && !place_->storage()->is_folder();
    if (without_key) other = ReadManifest(OpenChild(name, without_key).get());
    // A backup that somebody has renamed is meant to stay. The backups of an empty new cluster, or
    // of fewer collections, must not push out those that have the data.
    if (name != name_ && other.ok() &&
        (!can_rename() || name == NameInSeries(other->first_mark())) &&
        other->cluster_id() == manifest.cluster_id() &&
        std::equal(other->names().begin(), other->names().end(), manifest.names().begin(),
                   manifest.names().end())) {
      ranked.emplace(std::pair(!without_key, other->first_mark()), name);
    }
  }
  std::vector<std::pair<std::string, bool>> alike;
  alike.reserve(ranked.size());
  for (const auto& [rank, name] : ranked) alike.emplace_back(name, !rank.first);
  return alike;
}

absl::Status Series::DeleteOlder(const Manifest& manifest, size_t keep) {
  if (manifest.cluster_id() == 0) {
    return absl::PermissionDeniedError(
        "the backup is saved, but no older one was deleted, because it does not name its cluster; "
        "give the user the right `inspect`");
  }
  const auto others = ListAlike(manifest);
  if (!others.ok()) return others.status();
  std::set<std::string> copied;
  AddCopied(manifest, &copied);
  bool lacks_users = !taker_.user.empty() && !taker_.is_admin && !gives_up_users_;
  size_t count = 1;
  for (const auto& [name, without_key] : *others) {
    const std::unique_ptr<Archive> archive = OpenChild(name, without_key);
    const absl::StatusOr<Manifest> old = ReadManifest(archive.get());
    if (!old.ok()) return old.status();
    // Another user may see other collections.
    const absl::StatusOr<Taker> taker = ReadTaker(archive.get());
    if (!taker.ok() && !absl::IsDataLoss(taker.status())) return taker.status();
    if (!taker.ok() || (!taker->user.empty() && taker->user != taker_.user)) continue;
    // A newer one does not count. A command has overtaken this one, or the versions were rewound.
    if (old->first_mark() > manifest.first_mark()) {
      if (old->first_mark() > LocalVersion())
        Spare(*archive, "is dated in the future, and only looks like the newest; move it away");
      continue;
    }
    const bool has_last_users = MayHaveUsers(*old, *taker) && std::exchange(lacks_users, false);
    absl::StatusOr<bool> stays = ++count <= keep;
    if (!*stays) {
      stays = has_last_users ? Spare(*archive,
                                     "may have the last copy of users, roles and tokens; give the "
                                     "user of the backup the right admin again, or give them up "
                                     "with --without-rights")
                             : HasLastCopy(archive.get(), *old, manifest, copied);
    }
    if (!stays.ok()) return stays.status();
    if (*stays) {
      AddCopied(*old, &copied);
      continue;
    }
    absl::Status status = CheckUnused(archive.get(), manifest.first_mark());
    if (status.ok()) status = Delete(name);
    if (absl::IsAborted(status)) {
      source_->options().on_note(absl::StrCat(name, " stays for now: ", status.message()));
    } else if (!status.ok()) {
      return status;
    }
  }
  return absl::OkStatus();
}

bool Series::Spare(const Archive& archive, const std::string& reason) {
  problem_ = absl::FailedPreconditionError(
      absl::StrCat(archive.storage()->location(), " stays, because it ", reason));
  source_->options().on_note(std::string(problem_.message()));
  return true;
}

absl::StatusOr<bool> Series::HasLastCopy(Archive* archive, const Manifest& old,
                                         const Manifest& newest,
                                         const std::set<std::string>& copied) {
  const absl::StatusOr<bool> is_lost = IsOfLostHistory(source_, old, newest);
  if (!is_lost.ok()) return is_lost.status();
  if (*is_lost)
    return Spare(
        *archive,
        "may have the last copy of writes that the cluster lost when it was put back or recovered; "
        "move it away, or delete it");

  for (const SavedCollection& saved : old.collections()) {
    const std::string& name = saved.collection().name();
    if (copied.contains(name) || WasClosed(old, name)) continue;
    std::string why = "is closed; restore it, or drop it";
    if (HasHolesIn(newest, name)) {
      const auto is_worse = [&](const SavedCollection& now) {
        return now.collection().name() == name && HasNewHole(now.holes(), saved.holes());
      };
      if (std::ranges::none_of(newest.collections(), is_worse)) continue;
      why = "has broken items now; restore or delete them";
    } else if (!WasClosed(newest, name)) {
      const absl::StatusOr<Source::Collections> found = source_->List({name});
      if (found.ok() && !found->contains(saved.collection().id())) continue;
      if (!found.ok() && !absl::IsPermissionDenied(found.status())) return found.status();
      const absl::StatusOr<uint64_t> until = KeptUntil(archive, newest.first_mark());
      if (!until.ok()) return until.status();
      if (*until < newest.first_mark()) continue;
      why = absl::StrCat(
          "the user of the backup may not read; grant that right again or move this backup away, "
          "because it is deleted after ",
          DateOf(*until));
    }
    return Spare(*archive,
                 absl::StrCat("has the last copy of the collection '", name, "', which ", why));
  }
  if (!old.history().empty()) return false;
  const absl::StatusOr<uint64_t> until = KeptUntil(archive, newest.first_mark());
  if (!until.ok()) return until.status();
  if (*until < newest.first_mark()) return false;
  source_->options().on_note(absl::StrCat(
      archive->storage()->location(), " stays until ", DateOf(*until),
      ", because it cannot tell whether the nodes were put back on older disks; if they were, "
      "move it away"));
  return true;
}

absl::Status Series::DeleteUnfinished() const {
  if (can_rename()) return DeleteFolder(place_, kUnfinishedName);
  const absl::StatusOr<std::vector<std::string>> names = ListSeries(place_);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    const std::unique_ptr<Archive> archive = place_->Child(name);
    absl::StatusOr<bool> is_unfinished = IsUnfinished(archive.get());
    if (is_unfinished.value_or(false)) {
      if (absl::Status vacant = AwaitVacantPlace(archive.get()); !vacant.ok()) return vacant;
      // Its writer may have finished it meanwhile, and deleted the older ones.
      is_unfinished = IsUnfinished(archive.get());
    }
    if (!is_unfinished.ok()) return is_unfinished.status();
    if (!*is_unfinished) continue;
    if (absl::Status deleted = DeleteFilesOf(archive.get()); !deleted.ok()) return deleted;
  }
  return absl::OkStatus();
}

// The backup is first renamed or marked as unfinished, so that no half-deleted backup looks like a
// whole one.
absl::Status Series::Delete(const std::string& name) const {
  if (can_rename()) return DeleteFolder(place_, name);
  const std::unique_ptr<Archive> archive = place_->Child(name);
  if (absl::Status locked = AwaitVacantPlace(archive.get()); !locked.ok()) return locked;
  return DeleteFilesOf(archive.get());
}

}  // namespace rasputin::client::backup
