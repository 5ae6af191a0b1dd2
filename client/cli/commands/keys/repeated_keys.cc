// See repeated_keys.h.

#include "client/cli/commands/keys/repeated_keys.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <queue>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/base/files/durable_file.h"

namespace rasputin::client {
namespace {

constexpr size_t kRunBufferBytes = 8 << 10;

// In the file, each key follows this.
struct SpilledHead {
  uint64_t line;
  uint32_t key_bytes;
  uint32_t is_written;
};

std::string SpillFolder() {
  const char* const folder = getenv("TMPDIR");
  return folder != nullptr && *folder != '\0' ? folder : "/tmp";
}

absl::Status SpillError(int error) {
  return absl::ResourceExhaustedError(absl::StrCat("cannot use a file in ", SpillFolder(), ": ",
                                                   std::strerror(error),
                                                   "; name a folder with room in TMPDIR"));
}

}  // namespace

class RepeatedKeys::RunReader {
 public:
  RunReader(int file, uint64_t begin, uint64_t end) : file_(file), offset_(begin), end_(end) {}

  bool HasMore() const { return offset_ < end_ || used_ < buffer_.size(); }
  // Replaces `row` by the next one, which must exist. Returns false if the file cannot be read.
  bool Next() {
    SpilledHead head = {};
    if (!Fill(sizeof(head))) return false;
    std::memcpy(&head, buffer_.data() + used_, sizeof(head));
    used_ += sizeof(head);
    if (!Fill(head.key_bytes)) return false;
    row = {buffer_.substr(used_, head.key_bytes), head.line, head.is_written != 0};
    used_ += head.key_bytes;
    return true;
  }

  Row row;

 private:
  bool Fill(size_t wanted) {
    if (buffer_.size() - used_ >= wanted) return true;
    buffer_.erase(0, std::exchange(used_, 0));
    const size_t kept = buffer_.size();
    const size_t more =
        std::min<uint64_t>(std::max(wanted, kRunBufferBytes) - kept, end_ - offset_);
    buffer_.resize(kept + more);
    const ssize_t got = pread(file_, buffer_.data() + kept, more, static_cast<off_t>(offset_));
    offset_ += more;
    return got == static_cast<ssize_t>(more) && buffer_.size() >= wanted;
  }

  const int file_;
  uint64_t offset_;
  const uint64_t end_;
  std::string buffer_;
  size_t used_ = 0;
};

RepeatedKeys::~RepeatedKeys() {
  if (file_ >= 0) close(file_);
}

void RepeatedKeys::Add(std::string key, uint64_t line, bool is_written) {
  ascends_ = ascends_ && key > last_key_;
  if (ascends_) last_key_ = key;
  if (!spilled_.ok()) return;
  bytes_ += sizeof(Row) + key.capacity();
  rows_.push_back({std::move(key), line, is_written});
  if (bytes_ >= memory_bytes_) Spill();
}

void RepeatedKeys::SortRows() {
  if (ascends_) return;
  std::stable_sort(rows_.begin(), rows_.end(),
                   [](const Row& a, const Row& b) { return a.key < b.key; });
}

void RepeatedKeys::Spill() {
  SortRows();
  std::string run;
  for (const Row& row : rows_) {
    const SpilledHead head = {row.line, static_cast<uint32_t>(row.key.size()), row.is_written};
    run.append(reinterpret_cast<const char*>(&head), sizeof(head)).append(row.key);
  }
  rows_.clear();
  bytes_ = 0;
  if (file_ < 0) {
    signal(SIGXFSZ, SIG_IGN);  // A limit on file sizes is then reported like a full disk.
    std::string path = SpillFolder() + "/rasputin-keys-XXXXXX";
    file_ = mkostemp(path.data(), O_CLOEXEC);
    if (file_ < 0 || unlink(path.c_str()) != 0) spilled_ = SpillError(errno);
  }
  if (const int error = spilled_.ok() ? api::WriteFully(file_, run) : 0)
    spilled_ = SpillError(error);
  run_ends_.push_back((run_ends_.empty() ? 0 : run_ends_.back()) + run.size());
  // A full disk gets its room back at once.
  if (!spilled_.ok() && file_ >= 0) close(std::exchange(file_, -1));
}

// Of equal keys, that of the earlier run comes first, so they keep the order of the input.
absl::Status RepeatedKeys::Merge(const std::function<void(Row*)>& take) const {
  std::vector<RunReader> runs;
  runs.reserve(run_ends_.size());
  const auto is_later = [&runs](size_t a, size_t b) {
    return std::tie(runs[a].row.key, a) > std::tie(runs[b].row.key, b);
  };
  std::priority_queue<size_t, std::vector<size_t>, decltype(is_later)> heads(is_later);
  for (size_t i = 0; i < run_ends_.size(); ++i) {
    if (!runs.emplace_back(file_, i == 0 ? 0 : run_ends_[i - 1], run_ends_[i]).Next())
      return SpillError(EIO);
    heads.push(i);
  }
  while (!heads.empty()) {
    const size_t i = heads.top();
    heads.pop();
    take(&runs[i].row);
    if (!runs[i].HasMore()) continue;
    if (!runs[i].Next()) return SpillError(EIO);
    heads.push(i);
  }
  return absl::OkStatus();
}

absl::Status RepeatedKeys::ForEachRepeated(const std::function<void(const Repeat&)>& take) {
  if (ascends_) return absl::OkStatus();
  if (!run_ends_.empty() && !rows_.empty()) Spill();
  if (!spilled_.ok()) return spilled_;
  Repeat repeat;
  const auto add = [&](Row* row) {
    if (repeat.rows == 0 || row->key != repeat.key) {
      if (repeat.rows > 1) take(repeat);
      repeat = {std::move(row->key), row->line};
    }
    repeat.last_line = row->line;
    repeat.last_is_written = row->is_written;
    repeat.written += row->is_written ? 1 : 0;
    ++repeat.rows;
  };
  SortRows();
  for (Row& row : rows_) add(&row);
  const absl::Status merged = Merge(add);
  if (merged.ok() && repeat.rows > 1) take(repeat);
  return merged;
}

}  // namespace rasputin::client
