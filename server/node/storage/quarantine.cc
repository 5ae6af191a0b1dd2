// Implements quarantine.h with renames and small synced files.

#include "server/node/storage/quarantine.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>
#include <system_error>
#include <tuple>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "api/base/files/durable_file.h"
#include "api/text/reason.h"
#include "consensus/log/frame.h"
#include "server/node/storage/owner_markers.h"
#include "server/node/storage/store_files.h"

namespace rasputin::server {
namespace {

constexpr char kDamaged[] = "/DAMAGED";
constexpr char kReplaces[] = "/REPLACES";
constexpr char kPrefix[] = "quarantined-";
constexpr char kPartial[] = "/quarantined.partial";
constexpr char kReplacesTitle[] = "rasputin replaces 1";
constexpr char kNoStore[] = "unknown";
// These move with the store. STORES stays, because it says where the other nodes are.
constexpr const char* kStoreFiles[] = {"/log", "/state", "/INITIALIZED"};
constexpr const char* kPossibleVolumes[] = {"/log", "/state", "/state/bulk"};
constexpr mode_t kQuarantineMode = 0700;

absl::Status Failed(const std::string& what, int error) {
  const std::string text = absl::StrCat(what, ": ", strerror(error));
  if (error == ENOSPC || error == EDQUOT) return absl::ResourceExhaustedError(text);
  return absl::InternalError(text);
}

absl::Status SyncFolder(const std::string& path) {
  const int error = api::SyncFolder(path);
  return error == 0 ? absl::OkStatus() : Failed(absl::StrCat("sync ", path), error);
}

bool Exists(const std::string& path) { return access(path.c_str(), F_OK) == 0; }

absl::StatusOr<std::string> ReadAll(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::stringstream content;
  content << file.rdbuf();
  if (!file.is_open() || file.bad()) return Failed(absl::StrCat("read ", path), errno);
  return content.str();
}

absl::StatusOr<std::vector<std::string>> ListEntries(const std::string& folder) {
  std::vector<std::string> names;
  std::error_code error;
  std::filesystem::directory_iterator it(folder, error);
  for (; !error && it != std::filesystem::directory_iterator(); it.increment(error))
    names.push_back(it->path().filename().string());
  if (error) return Failed(absl::StrCat("list ", folder), error.value());
  return names;
}

std::vector<std::string> ListReadableEntries(const std::string& folder) {
  return ListEntries(folder).value_or(std::vector<std::string>());
}

// Moves the store's entries of a folder that cannot be renamed into a folder within it.
absl::Status SetEntriesAside(const std::string& folder, const std::vector<std::string>& fixed) {
  const std::string partial = folder + kPartial;
  if (mkdir(partial.c_str(), kQuarantineMode) != 0 && errno != EEXIST)
    return Failed(absl::StrCat("make ", partial), errno);
  // The new folder must be durable before any file leaves, because IsSetAside goes by it.
  if (absl::Status status = SyncFolder(folder); !status.ok()) return status;
  const absl::StatusOr<std::vector<std::string>> names = ListEntries(folder);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    const std::string from = absl::StrCat(folder, "/", name);
    if (!IsStoreFile(folder, name) || std::ranges::count(fixed, from) > 0) continue;
    if (rename(from.c_str(), absl::StrCat(partial, "/", name).c_str()) != 0)
      return Failed(absl::StrCat("rename ", from), errno);
  }
  const absl::Status status = SyncFolder(partial);
  return status.ok() ? SyncFolder(folder) : status;
}

// Computes the 64-bit FNV-1a hash.
uint64_t Checksum(absl::string_view bytes) {
  uint64_t hash = 0xcbf29ce484222325;
  for (const char byte : bytes) hash = (hash ^ static_cast<uint8_t>(byte)) * 0x100000001b3;
  return hash;
}

std::string ChecksumLine(absl::string_view text) {
  return absl::StrCat("checksum ", absl::Hex(Checksum(text), absl::kZeroPad16), "\n");
}

std::string TimeInName() {
  return absl::FormatTime("%Y%m%dT%H%M%SZ", absl::Now(), absl::UTCTimeZone());
}

std::string StoreName(uint64_t store) {
  return store == 0 ? std::string(kNoStore) : absl::StrCat(store);
}

// Returns whether the verdict only says that some file fails its checks. Any unknown one is final.
bool ChecksumsCanRefute(absl::string_view verdict) {
  using enum api::Reason;
  const auto has = [verdict](api::Reason reason) { return api::GivesReason(verdict, reason); };
  if (has(kRanWithoutLog)) return true;
  if (has(kRolledBack) || has(kIrrefutable)) return false;
  return has(kEngineCorrupt) || has(kEngineUnreadable) || has(kEngineFolder) ||
         has(kFormatDamaged) || has(kLogDamaged) || has(kManifestDamaged) || has(kLedgerDamaged) ||
         has(kBlobsDamaged);
}

}  // namespace

bool Replacement::Has(uint64_t store) const {
  return std::find(stores.begin(), stores.end(), store) != stores.end();
}

Quarantine::Quarantine(std::string storage_dir) : path_(std::move(storage_dir)) {}

std::optional<std::string> Quarantine::Damage() const {
  const std::string path = path_ + kDamaged;
  if (!Exists(path)) return std::nullopt;
  const absl::StatusOr<std::string> reason = ReadAll(path);
  if (reason.ok() && reason->empty()) return kNoReason;
  if (!reason.ok() || reason->front() == '\0')
    return absl::StrCat(kNoReason, ", but its reason is lost");
  return std::string(absl::StripSuffix(*reason, "\n"));
}

absl::Status Quarantine::MarkDamaged(const std::string& reason) const {
  const std::optional<std::string> earlier = Damage();
  if (earlier.has_value() && (!ChecksumsCanRefute(*earlier) || ChecksumsCanRefute(reason))) {
    return absl::OkStatus();
  }
  const std::string marker = path_ + kDamaged;
  // A crash must not leave the file empty, because that is an operator's order.
  if (api::ReplaceFileDurably(marker, absl::StrCat(reason, "\n")) == 0) return absl::OkStatus();
  const int error = api::WriteAndSyncFile(marker, O_CREAT | O_TRUNC, absl::StrCat(reason, "\n"));
  // A hole needs no space, and tells this mark from the empty one of an operator.
  if (error != 0) std::ignore = truncate(marker.c_str(), 1);
  if (error != 0 && !Exists(marker)) return Failed(absl::StrCat("write ", marker), error);
  return SyncFolder(path_);
}

absl::Status Quarantine::CheckMayClear() const {
  // An id that the token in REPLACES has obtained does no harm, as long as no store has opened with
  // it.
  if (Exists(path_ + kPartial) || errno != ENOENT) {
    return absl::FailedPreconditionError(
        absl::StrCat("a replacement has begun (", path_, kPartial,
                     "), and has moved files: start the node to finish it"));
  }
  const std::optional<std::string> reason = Damage();
  if (!reason.has_value() || ChecksumsCanRefute(*reason)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "sound files do not refute it: start the node to have the store replaced, or restore a "
      "backup; remove the file DAMAGED only if you have created it yourself");
}

absl::Status Quarantine::ClearDamage() const {
  if (absl::Status status = CheckMayClear(); !status.ok()) return status;
  const std::string path = path_ + kDamaged;
  if (unlink(path.c_str()) != 0) return Failed(absl::StrCat("remove ", path), errno);
  return SyncFolder(path_);
}

absl::StatusOr<std::optional<Replacement>> Quarantine::ReadReplacement() const {
  const std::string path = path_ + kReplaces;
  if (!Exists(path)) return std::optional<Replacement>();
  const absl::StatusOr<std::string> content = ReadAll(path);
  if (!content.ok()) return content.status();
  const absl::Status damaged = absl::DataLossError(absl::StrCat(path, " is damaged"));
  const size_t last = content->rfind("checksum ");
  if (last == std::string::npos ||
      content->substr(last) != ChecksumLine(content->substr(0, last))) {
    return damaged;
  }
  std::optional<Replacement> replacement(std::in_place);
  const std::vector<std::string> lines = absl::StrSplit(content->substr(0, last), '\n');
  if (lines.front() != kReplacesTitle) return damaged;
  bool known = true;
  for (size_t i = 1; i + 1 < lines.size(); ++i) {
    const std::pair<std::string, std::string> line = absl::StrSplit(lines[i], ' ');
    uint64_t number = 0;
    if (!absl::SimpleAtoi(line.second, &number)) return damaged;
    if (line.first == "cluster") {
      replacement->cluster_id = number;
    } else if (line.first == "token") {
      replacement->join_token = number;
    } else if (line.first == "store") {
      replacement->stores.push_back(number);
    } else {
      known = false;
    }
  }
  if (!known || replacement->stores.empty() || replacement->join_token == 0) return damaged;
  return replacement;
}

absl::Status Quarantine::WriteReplacement(const Replacement& replacement) const {
  std::string content = absl::StrCat(kReplacesTitle, "\ncluster ", replacement.cluster_id,
                                     "\ntoken ", replacement.join_token, "\n");
  for (const uint64_t store : replacement.stores) absl::StrAppend(&content, "store ", store, "\n");
  content += ChecksumLine(content);
  const std::string path = path_ + kReplaces;
  const int error = api::ReplaceFileDurably(path, content);
  return error == 0 ? absl::OkStatus() : Failed(absl::StrCat("write ", path), error);
}

absl::Status Quarantine::RemoveReplacement() const {
  const std::string path = path_ + kReplaces;
  if (unlink(path.c_str()) != 0 && errno != ENOENT) {
    return Failed(absl::StrCat("remove ", path), errno);
  }
  return SyncFolder(path_);
}

absl::Status Quarantine::NoteOpened(uint64_t store, uint64_t fresh_token) const {
  absl::StatusOr<std::optional<Replacement>> read = ReadReplacement();
  // No token can be read from a damaged file, so none can be used twice.
  if (absl::IsDataLoss(read.status())) return absl::OkStatus();
  if (!read.ok()) return read.status();
  if (!read->has_value() || (*read)->Has(store)) return absl::OkStatus();
  Replacement replacement = **std::move(read);
  replacement.stores.push_back(store);
  replacement.join_token = fresh_token;
  return WriteReplacement(replacement);
}

absl::Status Quarantine::NameFolder(uint64_t store, std::string* path) const {
  const std::string wanted = absl::StrCat(path_, "/", kPrefix, StoreName(store), "-", TimeInName());
  *path = wanted;
  for (int i = 2; Exists(*path); ++i) *path = absl::StrCat(wanted, "-", i);
  const std::string name = path->substr(path_.size());
  // The main folder comes last, because it makes the next start repeat this.
  for (const char* place : {"/log", "/state", "/state/bulk", ""}) {
    const std::string folder = path_ + place;
    if (*place != '\0' && !Exists(folder + kPartial)) continue;
    if (rename((folder + kPartial).c_str(), (folder + name).c_str()) != 0)
      return Failed(absl::StrCat("rename ", folder, kPartial), errno);
    if (absl::Status status = SyncFolder(folder); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status Quarantine::FinishSetAside() const {
  // Each start comes here first. It must not take a mark that it cannot look up for a missing one.
  for (const char* name : {kDamaged, kReplaces, kPartial}) {
    if (Exists(path_ + name) || errno == ENOENT) continue;
    const int error = errno;
    return Failed(absl::StrCat("check the disk: cannot look for ", path_, name), error);
  }
  if (!Exists(path_ + kPartial) || Exists(path_ + kDamaged)) return absl::OkStatus();
  std::string path;
  const uint64_t store = std::max(StoreOfSegments(absl::StrCat(path_, kPartial, "/log")),
                                  StoreOfSegments(absl::StrCat(path_, "/log", kPartial)));
  return NameFolder(store, &path);
}

absl::StatusOr<std::string> Quarantine::SetAside(uint64_t store) const {
  const std::string partial = path_ + kPartial;
  if (mkdir(partial.c_str(), kQuarantineMode) != 0 && errno != EEXIST) {
    return Failed(absl::StrCat("make ", partial), errno);
  }
  const std::vector<std::string> fixed = ListFixedFolders();
  std::vector<std::string> names(std::begin(kStoreFiles), std::end(kStoreFiles));
  names.push_back(kDamaged);
  for (const std::string& name : names) {
    // The marker moves only after all other moves are durable.
    if (name == kDamaged) {
      absl::Status status = SyncFolder(partial);
      if (status.ok()) status = SyncFolder(path_);
      if (!status.ok()) return status;
    }
    const std::string from = path_ + name;
    if (std::ranges::count(fixed, from) > 0) {
      for (const std::string& folder : fixed) {
        if (!absl::StartsWith(folder, from)) continue;
        if (absl::Status status = SetEntriesAside(folder, fixed); !status.ok()) return status;
      }
    } else if (rename(from.c_str(), (partial + name).c_str()) != 0 && errno != ENOENT) {
      return Failed(absl::StrCat("rename ", from), errno);
    }
  }
  absl::Status status = SyncFolder(partial);
  if (status.ok()) status = SyncFolder(path_);
  std::string path;
  if (status.ok()) status = NameFolder(store, &path);
  if (!status.ok()) return status;
  return path;
}

std::vector<std::string> Quarantine::ListFixedFolders() const {
  std::set<std::string> mounted;
  std::ifstream mounts("/proc/self/mounts");
  for (std::string device, escaped, rest; std::getline(mounts >> device >> escaped, rest);) {
    if (std::string folder; absl::CUnescape(escaped, &folder)) mounted.insert(folder);
  }
  std::vector<std::string> fixed;
  for (const char* name : kPossibleVolumes) {
    const std::string folder = path_ + name;
    std::error_code error;
    if (!std::filesystem::is_directory(folder, error)) continue;
    if (!std::filesystem::is_symlink(folder, error) &&
        !mounted.contains(std::filesystem::canonical(folder, error).string()))
      continue;
    const std::string state = path_ + "/state";
    if (folder == state + "/bulk" && std::ranges::count(fixed, state) == 0) fixed.push_back(state);
    fixed.push_back(folder);
  }
  return fixed;
}

bool Quarantine::HasVolumes() const { return !ListFixedFolders().empty(); }

absl::Status Quarantine::CheckMaySetAside() const {
  const bool stays = std::ranges::count(ListFixedFolders(), path_ + "/state") > 0;
  return stays ? CheckStateIsUnshared(path_) : absl::OkStatus();
}

bool Quarantine::IsSetAside() const {
  const std::string log = path_ + kStoreFiles[0];
  return !Exists(log) || Exists(log + kPartial);
}

std::vector<std::string> Quarantine::ListAllKept() const {
  std::vector<std::string> folders;
  for (const char* place : {"", "/log", "/state", "/state/bulk"}) {
    for (const std::string& name : ListReadableEntries(path_ + place)) {
      if (!absl::StartsWith(name, kPrefix)) continue;
      folders.push_back((std::filesystem::path(path_ + place) / name).string());
    }
  }
  return folders;
}

std::vector<std::string> Quarantine::Kept() const {
  std::set<std::string> names;
  std::vector<std::string> folders;
  for (const std::string& folder : ListAllKept()) {
    if (names.insert(std::filesystem::path(folder).filename()).second) folders.push_back(folder);
  }
  std::sort(folders.begin(), folders.end());
  return folders;
}

std::vector<std::string> Quarantine::FoldersWithData(uint64_t store) const {
  std::vector<std::string> folders = ListAllKept();
  std::erase_if(folders, [store](const std::string& folder) {
    const std::string name = std::filesystem::path(folder).filename().string();
    return !absl::StartsWith(name, absl::StrCat(kPrefix, store, "-")) ||
           ListReadableEntries(folder).size() == (Exists(folder + kDamaged) ? 1 : 0);
  });
  return folders;
}

absl::Status Quarantine::DeleteData(const std::string& folder) {
  const absl::StatusOr<std::vector<std::string>> names = ListEntries(folder);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    const std::string entry = absl::StrCat(folder, "/", name);
    std::error_code error;
    if (entry != folder + kDamaged) std::filesystem::remove_all(entry, error);
    if (error) return Failed(absl::StrCat("remove ", entry), error.value());
  }
  return SyncFolder(folder);
}

uint64_t Quarantine::BytesOf(const std::string& folder) {
  uint64_t bytes = 0;
  std::error_code error;
  std::filesystem::recursive_directory_iterator it(folder, error);
  for (; !error && it != std::filesystem::recursive_directory_iterator(); it.increment(error)) {
    if (OutlivesStore(it->path().filename().string())) it.disable_recursion_pending();
    std::error_code ignored;
    const uintmax_t size = it->is_regular_file(ignored) ? it->file_size(ignored) : 0;
    if (!ignored) bytes += size;
  }
  return bytes;
}

bool HoldsStoreFiles(const std::string& folder) {
  return std::ranges::any_of(ListReadableEntries(folder), [&folder](const std::string& name) {
    return IsStoreFile(folder, name) && (name != "bulk" || HoldsStoreFiles(folder + "/bulk"));
  });
}

uint64_t StoreOfSegments(const std::string& log_path) {
  std::error_code error;
  std::filesystem::directory_iterator it(log_path, error);
  for (; !error && it != std::filesystem::directory_iterator(); it.increment(error)) {
    if (!absl::StartsWith(it->path().filename().string(), "segment-")) continue;
    std::string bytes(consensus::log::kSegmentHeaderBytes, '\0');
    std::ifstream file(it->path(), std::ios::binary);
    file.read(bytes.data(), static_cast<std::streamsize>(bytes.size()));
    if (!file) continue;
    const auto header = consensus::log::DecodeSegmentHeader(bytes);
    if (header.ok()) return header->store.value();
  }
  return 0;
}

}  // namespace rasputin::server
