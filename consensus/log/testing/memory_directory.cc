// Implements memory_directory.h. Each file keeps the bytes as they were written, the disk's older
// contents of the unsynced sectors, and an overlay of damage.
//
// One mutex guards all state. The hook is called without it.

#include "consensus/log/testing/memory_directory.h"

#include <glog/logging.h>

#include <algorithm>
#include <map>
#include <mutex>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/base/random/splitmix64.h"

namespace rasputin::consensus::log {
namespace {

class Random {
 public:
  explicit Random(uint64_t seed) : state_(seed) {}
  uint64_t Next() { return api::NextSplitMix64(&state_); }
  uint64_t Below(uint64_t n) { return Next() % n; }
  // Draws how many bytes of an unsynced sector reached the disk.
  uint64_t Kept(uint64_t size) {
    const uint64_t choice = Below(8);
    return choice < 4 ? size : choice < 7 ? 0 : Below(size + 1);
  }

 private:
  uint64_t state_;
};

uint64_t HashBytes(uint64_t hash, absl::string_view bytes) {
  for (char c : bytes) hash = (hash ^ static_cast<uint8_t>(c)) * 0x100000001b3u;
  return (hash ^ bytes.size()) * 0x100000001b3u;
}

absl::Status NotFound(const std::string& name) {
  return absl::NotFoundError(absl::StrCat("no file ", name));
}

}  // namespace

struct MemoryDirectory::FileState {
  std::string name;
  std::string bytes;                         // The contents as they were written.
  std::map<uint64_t, std::string> unsynced;  // The disk's contents of each unsynced sector.
  // The disk's contents of the sectors that a failed sync left out. No later sync writes them.
  std::map<uint64_t, std::string> abandoned;
  std::map<uint64_t, std::string> damage;  // Disjoint runs of damaged bytes, by offset.
  std::optional<uint64_t> cut;             // The size to which the file was truncated.

  uint64_t Size() const { return cut.value_or(bytes.size()); }

  std::string Visible() const {
    std::string visible = bytes;
    for (const auto& [offset, data] : damage) {
      std::copy(data.begin(), data.end(), visible.begin() + static_cast<ptrdiff_t>(offset));
    }
    visible.resize(Size());
    return visible;
  }

  bool Damaged() const {
    if (cut.has_value()) return true;
    return std::any_of(damage.begin(), damage.end(), [this](const auto& piece) {
      return bytes.compare(piece.first, piece.second.size(), piece.second) != 0;
    });
  }

  // Removes the damage in [begin, end).
  void ForgetDamage(uint64_t begin, uint64_t end) {
    std::map<uint64_t, std::string> left;
    for (auto& [offset, data] : damage) {
      const uint64_t data_end = offset + data.size();
      if (offset < begin) left[offset] = data.substr(0, begin - offset);
      if (data_end > end) {
        const uint64_t from = std::max(offset, end);
        left[from] = data.substr(from - offset);
      }
    }
    damage = std::move(left);
  }

  // Makes reads at `offset` return `data` instead of the written bytes.
  void AddDamage(uint64_t offset, std::string data) {
    if (data.empty()) return;
    ForgetDamage(offset, offset + data.size());
    damage[offset] = std::move(data);
  }

  void Write(uint64_t offset, absl::string_view data) {
    if (data.empty()) return;
    if (bytes.size() < offset + data.size()) bytes.resize(offset + data.size());
    if (const uint64_t end = offset + data.size(); cut.has_value() && end > *cut) {
      // The file grows again, without what was cut off.
      AddDamage(*cut, std::string(end - *cut, '\0'));
      cut = end < bytes.size() ? std::optional<uint64_t>(end) : std::nullopt;
    }
    ForgetDamage(offset, offset + data.size());
    const uint64_t last = (offset + data.size() - 1) / kSectorBytes;
    for (uint64_t sector = offset / kSectorBytes; sector <= last; ++sector) {
      auto left = abandoned.extract(sector);
      unsynced.try_emplace(sector, left ? std::move(left.mapped())
                                        : bytes.substr(sector * kSectorBytes, kSectorBytes));
    }
    std::copy(data.begin(), data.end(), bytes.begin() + static_cast<ptrdiff_t>(offset));
  }

  void FailSync(Random* random) {
    for (auto& [sector, old] : unsynced) {
      const uint64_t kept = random->Kept(old.size());
      if (kept == old.size()) continue;
      abandoned[sector] = bytes.substr(sector * kSectorBytes, kept) + old.substr(kept);
    }
    unsynced.clear();
  }

  // Reverts each abandoned sector to the disk's contents if `forget` returns true.
  template <typename Forget>
  void ForgetAbandoned(Forget forget) {
    for (auto it = abandoned.begin(); it != abandoned.end();) {
      if (!forget()) {
        ++it;
        continue;
      }
      Tear(it->first, it->second, 0);
      it = abandoned.erase(it);
    }
  }

  // Keeps the first `kept` bytes of what was written to the sector.
  void Tear(uint64_t sector, const std::string& old, uint64_t kept) {
    for (uint64_t i = kept; i < old.size(); ++i) bytes[sector * kSectorBytes + i] = old[i];
  }
};

struct MemoryDirectory::State {
  mutable std::mutex mutex;
  std::map<std::string, std::shared_ptr<FileState>> files;
  std::shared_ptr<Hook> hook;  // Called without the mutex.
  uint64_t incarnation = 0;    // This grows at each crash, to invalidate open files.
  uint64_t capacity = UINT64_MAX;
  std::optional<uint64_t> fail_next_sync;  // The seed of the pending sync failure.
  bool lose_next_write = false;
  int64_t misdirect_next_write = 0;
  Stats stats;

  uint64_t Used() const {
    uint64_t used = 0;
    for (const auto& [name, file] : files) used += file->bytes.size();
    return used;
  }
  absl::Status CallHook(DiskOperation operation, const std::string& name) {
    std::shared_ptr<Hook> current;
    {
      std::lock_guard<std::mutex> lock(mutex);
      current = hook;
    }
    return current != nullptr ? (*current)(operation, name) : absl::OkStatus();
  }
};

class MemoryDirectory::File final : public SegmentFile {
 public:
  File(std::shared_ptr<State> state, std::shared_ptr<FileState> file, uint64_t incarnation)
      : state_(std::move(state)), file_(std::move(file)), incarnation_(incarnation) {}

  absl::Status Write(uint64_t offset, absl::string_view data) override {
    if (absl::Status status = CallHook(DiskOperation::kWrite); !status.ok()) return status;
    std::lock_guard<std::mutex> lock(state_->mutex);
    if (absl::Status alive = CheckStillOpen(); !alive.ok()) return alive;
    state_->stats.writes += 1;
    state_->stats.bytes_written += data.size();
    const bool lost = std::exchange(state_->lose_next_write, false);
    const int64_t delta = std::exchange(state_->misdirect_next_write, 0);
    if (lost || delta != 0) {
      WriteElsewhere(offset, data, lost ? 0 : delta);
    } else {
      file_->Write(offset, data);
    }
    return absl::OkStatus();
  }

  absl::Status Sync() override {
    if (absl::Status status = CallHook(DiskOperation::kSync); !status.ok()) return status;
    std::lock_guard<std::mutex> lock(state_->mutex);
    if (absl::Status alive = CheckStillOpen(); !alive.ok()) return alive;
    if (state_->fail_next_sync.has_value()) {
      Random random(*std::exchange(state_->fail_next_sync, std::nullopt));
      file_->FailSync(&random);
      state_->stats.syncs_failed += 1;
      return absl::InternalError(absl::StrCat("sync ", file_->name, ": the disk failed"));
    }
    state_->stats.syncs += 1;
    file_->unsynced.clear();
    return absl::OkStatus();
  }

  absl::Status Read(uint64_t offset, uint64_t length, std::string* out) const override {
    if (absl::Status status = CallHook(DiskOperation::kRead); !status.ok()) return status;
    std::lock_guard<std::mutex> lock(state_->mutex);
    if (absl::Status alive = CheckStillOpen(); !alive.ok()) return alive;
    const uint64_t size = file_->Size();
    if (offset > size || length > size - offset) {
      return absl::OutOfRangeError(
          absl::StrCat(file_->name, " has ", size, " bytes, read up to ", offset + length));
    }
    if (file_->damage.empty()) {
      out->assign(file_->bytes, offset, length);
    } else {
      *out = file_->Visible().substr(offset, length);
    }
    return absl::OkStatus();
  }

  uint64_t Size() const override {
    std::lock_guard<std::mutex> lock(state_->mutex);
    return file_->Size();
  }

 private:
  // Records the write, but makes its data appear `delta` bytes away, or nowhere if `delta` is 0.
  void WriteElsewhere(uint64_t offset, absl::string_view data, int64_t delta) {
    state_->stats.writes_astray += 1;
    std::string before = file_->Visible();
    before.resize(std::max<uint64_t>(before.size(), offset + data.size()));
    file_->Write(offset, data);
    file_->AddDamage(offset, before.substr(offset, data.size()));
    const int64_t there = static_cast<int64_t>(offset) + delta;
    if (delta == 0 || there < 0 || static_cast<uint64_t>(there) + data.size() > file_->Size()) {
      return;
    }
    file_->AddDamage(static_cast<uint64_t>(there), std::string(data));
  }
  absl::Status CallHook(DiskOperation operation) const {
    std::string name;
    {
      std::lock_guard<std::mutex> lock(state_->mutex);
      name = file_->name;
    }
    return state_->CallHook(operation, name);
  }
  absl::Status CheckStillOpen() const {
    if (incarnation_ == state_->incarnation) return absl::OkStatus();
    return absl::AbortedError("the file was opened before the crash");
  }

  std::shared_ptr<State> state_;
  std::shared_ptr<FileState> file_;
  uint64_t incarnation_;
};

MemoryDirectory::MemoryDirectory() : state_(std::make_shared<State>()) {}
MemoryDirectory::~MemoryDirectory() = default;

absl::StatusOr<std::vector<std::string>> MemoryDirectory::List() {
  if (absl::Status status = state_->CallHook(DiskOperation::kList, ""); !status.ok()) return status;
  std::lock_guard<std::mutex> lock(state_->mutex);
  std::vector<std::string> names;
  for (const auto& [name, file] : state_->files) names.push_back(name);
  return names;
}

absl::StatusOr<std::unique_ptr<SegmentFile>> MemoryDirectory::Open(const std::string& name) {
  if (absl::Status status = state_->CallHook(DiskOperation::kOpen, name); !status.ok())
    return status;
  std::lock_guard<std::mutex> lock(state_->mutex);
  auto found = state_->files.find(name);
  if (found == state_->files.end()) return NotFound(name);
  return {std::make_unique<File>(state_, found->second, state_->incarnation)};
}

absl::StatusOr<std::unique_ptr<SegmentFile>> MemoryDirectory::Create(const std::string& name,
                                                                     uint64_t size_bytes) {
  if (absl::Status status = state_->CallHook(DiskOperation::kCreate, name); !status.ok())
    return status;
  std::lock_guard<std::mutex> lock(state_->mutex);
  if (state_->files.count(name) != 0) {
    return absl::AlreadyExistsError(absl::StrCat("file ", name, " exists"));
  }
  const uint64_t used = state_->Used();
  if (used > state_->capacity || size_bytes > state_->capacity - used) {
    return absl::ResourceExhaustedError(absl::StrCat("no space for ", size_bytes, " bytes"));
  }
  auto file = std::make_shared<FileState>();
  file->name = name;
  file->bytes.resize(size_bytes);
  state_->files[name] = file;
  state_->stats.creates += 1;
  return {std::make_unique<File>(state_, file, state_->incarnation)};
}

absl::Status MemoryDirectory::Rename(const std::string& from, const std::string& to) {
  if (absl::Status status = state_->CallHook(DiskOperation::kRename, from); !status.ok())
    return status;
  std::lock_guard<std::mutex> lock(state_->mutex);
  auto found = state_->files.find(from);
  if (found == state_->files.end()) return NotFound(from);
  std::shared_ptr<FileState> file = found->second;
  state_->files.erase(found);
  file->name = to;
  state_->files[to] = std::move(file);
  state_->stats.renames += 1;
  return absl::OkStatus();
}

absl::Status MemoryDirectory::Remove(const std::string& name) {
  if (absl::Status status = state_->CallHook(DiskOperation::kRemove, name); !status.ok())
    return status;
  std::lock_guard<std::mutex> lock(state_->mutex);
  if (state_->files.erase(name) == 0) return NotFound(name);
  return absl::OkStatus();
}

absl::Status MemoryDirectory::ReplaceFile(const std::string& name, absl::string_view content) {
  if (absl::Status status = state_->CallHook(DiskOperation::kReplace, name); !status.ok())
    return status;
  std::lock_guard<std::mutex> lock(state_->mutex);
  const uint64_t used = state_->Used();
  if (used > state_->capacity || content.size() > state_->capacity - used) {
    return absl::ResourceExhaustedError(absl::StrCat("no space for ", content.size(), " bytes"));
  }
  auto file = std::make_shared<FileState>();
  file->name = name;
  file->bytes = std::string(content);
  state_->files[name] = std::move(file);
  return absl::OkStatus();
}

absl::StatusOr<std::string> MemoryDirectory::ReadFile(const std::string& name) {
  if (absl::Status status = state_->CallHook(DiskOperation::kReadFile, name); !status.ok())
    return status;
  std::lock_guard<std::mutex> lock(state_->mutex);
  auto found = state_->files.find(name);
  if (found == state_->files.end()) return NotFound(name);
  return found->second->Visible();
}

absl::StatusOr<uint64_t> MemoryDirectory::FreeBytes() {
  std::lock_guard<std::mutex> lock(state_->mutex);
  const uint64_t used = state_->Used();
  return used > state_->capacity ? 0 : state_->capacity - used;
}

void MemoryDirectory::Crash(CrashKind kind, uint64_t seed) {
  std::lock_guard<std::mutex> lock(state_->mutex);
  state_->incarnation += 1;
  state_->fail_next_sync.reset();
  state_->lose_next_write = false;
  state_->misdirect_next_write = 0;
  Stats& stats = state_->stats;
  stats.crashes += 1;
  Random random(seed);
  for (auto& [name, file] : state_->files) {
    if (kind == CrashKind::kProcess) {
      // The page cache drops an abandoned sector with the probability forgotten / 3.
      const uint64_t forgotten = random.Below(4) * random.Below(2);
      file->ForgetAbandoned([&] { return random.Below(3) < forgotten; });
      continue;
    }
    file->ForgetAbandoned([] { return true; });
    // For kPrefix, this many bytes reach the disk. Files are written front to back between syncs.
    uint64_t budget =
        kind == CrashKind::kPrefix ? random.Below(file->unsynced.size() * kSectorBytes + 1) : 0;
    for (const auto& [sector, old] : file->unsynced) {
      uint64_t kept = 0;
      if (kind == CrashKind::kPrefix) {
        kept = std::min<uint64_t>(budget, old.size());
        budget -= kept;
      } else if (kind == CrashKind::kAnySectors) {
        kept = random.Kept(old.size());
      }
      file->Tear(sector, old, kept);
      (kept == 0            ? stats.sectors_lost
       : kept == old.size() ? stats.sectors_kept
                            : stats.sectors_torn) += 1;
    }
    file->unsynced.clear();
  }
}

void MemoryDirectory::SetHook(Hook hook) {
  std::lock_guard<std::mutex> lock(state_->mutex);
  state_->hook = hook ? std::make_shared<Hook>(std::move(hook)) : nullptr;
}

void MemoryDirectory::SetCapacity(uint64_t bytes) {
  std::lock_guard<std::mutex> lock(state_->mutex);
  state_->capacity = bytes;
}

void MemoryDirectory::FailNextSync(uint64_t seed) {
  std::lock_guard<std::mutex> lock(state_->mutex);
  state_->fail_next_sync = seed;
}

void MemoryDirectory::LoseNextWrite(bool lose) {
  std::lock_guard<std::mutex> lock(state_->mutex);
  state_->lose_next_write = lose;
}

void MemoryDirectory::MisdirectNextWrite(int64_t delta) {
  std::lock_guard<std::mutex> lock(state_->mutex);
  state_->misdirect_next_write = delta;
}

void MemoryDirectory::Damage(const std::string& name, uint64_t offset, uint8_t xor_mask) {
  std::lock_guard<std::mutex> lock(state_->mutex);
  auto found = state_->files.find(name);
  CHECK(found != state_->files.end()) << name;
  FileState& file = *found->second;
  CHECK_LT(offset, file.Size()) << name;
  const auto old = static_cast<uint8_t>(file.Visible()[offset]);
  file.AddDamage(offset, std::string(1, static_cast<char>(old ^ xor_mask)));
}

void MemoryDirectory::Truncate(const std::string& name, uint64_t size_bytes) {
  std::lock_guard<std::mutex> lock(state_->mutex);
  auto found = state_->files.find(name);
  CHECK(found != state_->files.end()) << name;
  CHECK_LE(size_bytes, found->second->Size()) << name;
  if (size_bytes < found->second->Size()) found->second->cut = size_bytes;
}

bool MemoryDirectory::Damaged() const {
  std::lock_guard<std::mutex> lock(state_->mutex);
  return std::any_of(state_->files.begin(), state_->files.end(),
                     [](const auto& file) { return file.second->Damaged(); });
}

void MemoryDirectory::Mend() {
  std::lock_guard<std::mutex> lock(state_->mutex);
  for (auto& [name, file] : state_->files) {
    file->damage.clear();
    file->cut.reset();
  }
}

MemoryDirectory::Stats MemoryDirectory::stats() const {
  std::lock_guard<std::mutex> lock(state_->mutex);
  return state_->stats;
}

uint64_t MemoryDirectory::UnsyncedSectors() const {
  std::lock_guard<std::mutex> lock(state_->mutex);
  uint64_t sectors = 0;
  for (const auto& [name, file] : state_->files) sectors += file->unsynced.size();
  return sectors;
}

std::unique_ptr<MemoryDirectory> MemoryDirectory::Clone() const {
  auto copy = std::make_unique<MemoryDirectory>();
  std::lock_guard<std::mutex> lock(state_->mutex);
  for (const auto& [name, file] : state_->files) {
    copy->state_->files[name] = std::make_shared<FileState>(*file);
  }
  copy->state_->capacity = state_->capacity;
  copy->state_->stats = state_->stats;
  return copy;
}

uint64_t MemoryDirectory::Hash() const {
  std::lock_guard<std::mutex> lock(state_->mutex);
  uint64_t hash = 0xcbf29ce484222325u;
  for (const auto& [name, file] : state_->files) {
    hash = HashBytes(HashBytes(hash, name), file->Visible());
  }
  return hash;
}

}  // namespace rasputin::consensus::log
