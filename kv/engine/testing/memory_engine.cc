// See memory_engine.h.

#include "kv/engine/testing/memory_engine.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "api/checksum/crc32c.h"
#include "kv/engine/engine_view.h"
#include "kv/engine/no_wait.h"

namespace rasputin::kv {
namespace {

constexpr uint64_t kTriesWhileLoaded = 300;

absl::Status DamageFound() { return absl::DataLossError("simulated: a block is damaged"); }

}  // namespace

// Sees the newest version of each key at or below its snapshot. It walks the live map, which is
// safe because its snapshot keeps the current key and version from being erased.
class MemoryEngine::Iterator : public EngineIterator {
 public:
  // If `passes_max` is 0, the iterator never pauses.
  Iterator(const MemoryEngine* engine, uint64_t snapshot, absl::string_view begin,
           absl::string_view end, uint64_t passes_max)
      : engine_(engine), snapshot_(snapshot), begin_(begin), end_(end), passes_max_(passes_max) {
    engine_->snapshots_.insert(snapshot_);
    at_ = engine_->rows_.end();
  }
  ~Iterator() override { engine_->Release(snapshot_); }

  void Seek(absl::string_view key) override {
    at_ = engine_->rows_.lower_bound(std::max(key, absl::string_view(begin_)));
    if (Load(key)) SkipInvisible();
  }
  bool Valid() const override { return valid_; }
  void Next() override {
    CHECK(Valid());
    ++at_;
    SkipInvisible();
  }
  absl::string_view key() const override { return at_->first; }
  absl::string_view value() const override { return value_; }
  absl::Status status() const override { return status_; }
  uint64_t passed() const override { return passed_; }
  std::string paused_at() const override { return absl::IsAborted(status_) ? at_->first : ""; }

 private:
  // A refused iterator stays failed, as RocksIterator does.
  bool Load(absl::string_view key) {
    if (!absl::IsUnavailable(status_)) status_ = engine_->Load(key);
    if (!status_.ok()) valid_ = false;
    return status_.ok();
  }

  // A write of the key moves its versions, and with them the bytes of a short string.
  void SetValue(const std::string& value) {
    value_ = value;
    if (value.size() < sizeof(std::string)) value_ = short_value_.assign(value);
  }

  void SkipInvisible() {
    valid_ = false;
    status_ = absl::OkStatus();
    for (uint64_t passes = 0; at_ != engine_->rows_.end(); ++at_) {
      if (!end_.empty() && at_->first >= end_) return;
      if (!Load(at_->first)) return;
      const Version* version = Find(at_->second, snapshot_);
      if (version != nullptr && version->damaged) {
        status_ = DamageFound();
        return;
      }
      valid_ = version != nullptr && version->value.has_value();
      if (valid_) return SetValue(*version->value);
      // A move never pauses at its first entry, so resuming always makes progress.
      if (passes_max_ > 0 && ++passes > passes_max_) {
        status_ = absl::AbortedError("the iterator paused: see paused_at()");
        return;
      }
      ++passed_;
    }
  }

  const MemoryEngine* const engine_;
  const uint64_t snapshot_;
  const std::string begin_;
  const std::string end_;
  const uint64_t passes_max_;
  uint64_t passed_ = 0;
  std::map<std::string, Versions, std::less<>>::const_iterator at_;
  bool valid_ = false;
  absl::string_view value_;
  std::string short_value_;
  absl::Status status_;
};

class MemoryEngine::View final : public EngineView {
 public:
  explicit View(const MemoryEngine* engine) : engine_(engine), snapshot_(engine->sequence_) {
    engine_->snapshots_.insert(snapshot_);
  }
  ~View() override { engine_->Release(snapshot_); }

  absl::StatusOr<std::optional<std::string>> Get(absl::string_view key) const override {
    return engine_->GetAsOf(key, snapshot_);
  }
  std::unique_ptr<EngineIterator> NewIterator(absl::string_view begin,
                                              absl::string_view end) const override {
    return NewPausingIterator(begin, end, 0);
  }
  std::unique_ptr<EngineIterator> NewPausingIterator(absl::string_view begin, absl::string_view end,
                                                     uint64_t passes_max) const override {
    return std::make_unique<Iterator>(engine_, snapshot_, begin, end, passes_max);
  }
  uint64_t ApproximateBytes(absl::string_view begin, absl::string_view end) const override {
    return engine_->ApproximateBytes(begin, end);
  }

 private:
  const MemoryEngine* const engine_;
  const uint64_t snapshot_;
};

class MemoryEngine::Staged : public EngineIngest {
 public:
  Staged(const MemoryEngine* engine, std::vector<KeySpan> spans)
      : engine_(engine), spans_(std::move(spans)) {
    CheckSpans(spans_);
  }

  absl::Status Put(absl::string_view key, absl::string_view value) override {
    CHECK(rows_.empty() || absl::string_view(rows_.back().first) < key) << "keys do not ascend";
    while (span_ < spans_.size() && absl::string_view(spans_[span_].end) <= key) ++span_;
    CHECK(span_ < spans_.size() && absl::string_view(spans_[span_].begin) <= key)
        << "a key outside of the spans";
    if (engine_->out_of_space_) return absl::ResourceExhaustedError("the disk is full");
    rows_.emplace_back(std::string(key), std::string(value));
    return absl::OkStatus();
  }

  const std::vector<KeySpan>& spans() const { return spans_; }
  std::vector<std::pair<std::string, std::string>>& rows() { return rows_; }

 private:
  const MemoryEngine* const engine_;
  const std::vector<KeySpan> spans_;
  size_t span_ = 0;
  std::vector<std::pair<std::string, std::string>> rows_;
};

MemoryEngine::MemoryEngine() = default;

MemoryEngine::~MemoryEngine() { CHECK(snapshots_.empty()) << "an iterator outlives its engine"; }

const MemoryEngine::Version* MemoryEngine::Find(const Versions& versions, uint64_t as_of) {
  for (auto it = versions.rbegin(); it != versions.rend(); ++it) {
    if (it->sequence <= as_of) return &*it;
  }
  return nullptr;
}

size_t MemoryEngine::Damage(size_t first, size_t rows) {
  if (rows_.empty()) return 0;
  auto row = std::next(rows_.begin(), static_cast<ptrdiff_t>(first % rows_.size()));
  size_t met = 0;
  for (; rows > 0 && row != rows_.end(); --rows, ++row) {
    bool any = false;
    for (Version& version : row->second) {
      if (version.sequence > flushed_) continue;
      version.damaged = any = true;
    }
    if (any) ++met;
  }
  return met;
}

size_t MemoryEngine::DamagedRows() const {
  return static_cast<size_t>(std::count_if(rows_.begin(), rows_.end(), [](const auto& row) {
    return std::any_of(row.second.begin(), row.second.end(),
                       [](const Version& version) { return version.damaged; });
  }));
}

// Appends a version of the current batch and drops those that no one can see any more.
void MemoryEngine::Add(Versions* versions, std::optional<std::string> value) {
  const auto visible = [&](uint64_t from, uint64_t below) {
    if (flushed_ >= from && flushed_ < below) return true;
    if (flushing_ && *flushing_ >= from && *flushing_ < below) return true;
    const auto snapshot = snapshots_.lower_bound(from);
    return snapshot != snapshots_.end() && *snapshot < below;
  };
  versions->push_back({sequence_, std::move(value), false});
  size_t kept = 0;
  for (size_t i = 0; i < versions->size(); ++i) {
    const bool is_last = i + 1 == versions->size();
    if (!is_last && !visible((*versions)[i].sequence, (*versions)[i + 1].sequence)) continue;
    if (kept != i) (*versions)[kept] = std::move((*versions)[i]);
    ++kept;
  }
  versions->resize(kept);
}

void MemoryEngine::Remove(const std::string& key, Versions* versions) {
  if (!versions->back().value) return;
  Add(versions, std::nullopt);
  removed_.push_back(key);
}

void MemoryEngine::RemoveRange(absl::string_view begin, absl::string_view end) {
  for (auto row = rows_.lower_bound(begin); row != rows_.end() && (end.empty() || row->first < end);
       ++row) {
    Remove(row->first, &row->second);
  }
}

void MemoryEngine::LimitDebt(uint64_t bytes_max) {
  debt_bytes_max_ = bytes_max;
  debt_bytes_ = std::min(debt_bytes_, bytes_max);
}

EngineDebt MemoryEngine::Debt() const {
  if (debt_bytes_max_ == 0) return {};
  const double share = static_cast<double>(debt_bytes_) / static_cast<double>(debt_bytes_max_);
  return {std::clamp(2 * share - 1, 0.0, 1.0), 0, debt_bytes_, 0};
}

absl::Status MemoryEngine::Write(const EngineBatch& batch) {
  if (debt_bytes_max_ != 0 && write_failure_.ok() && !batch.Empty()) {
    if (debt_bytes_ >= debt_bytes_max_) return absl::ResourceExhaustedError("too much debt");
    debt_bytes_ += batch.SizeBytes();
  }
  if (!write_failure_.ok()) return write_failure_;
  ++sequence_;
  for (const EngineBatch::Edit& edit : batch.edits()) {
    switch (edit.kind) {
      case EngineBatch::Edit::Kind::kPut:
        Add(&rows_[edit.key], edit.value);
        break;
      case EngineBatch::Edit::Kind::kDelete: {
        const auto row = rows_.find(edit.key);
        if (row != rows_.end()) Remove(row->first, &row->second);
        break;
      }
      case EngineBatch::Edit::Kind::kDeleteRange:
        RemoveRange(edit.key, edit.value);
        break;
    }
  }
  unflushed_bytes_ += batch.SizeBytes();
  return absl::OkStatus();
}

absl::StatusOr<std::optional<std::string>> MemoryEngine::GetAsOf(absl::string_view key,
                                                                 uint64_t as_of) const {
  if (absl::Status status = Load(key); !status.ok()) return status;
  const auto row = rows_.find(key);
  const Version* version = row == rows_.end() ? nullptr : Find(row->second, as_of);
  if (version == nullptr) return std::optional<std::string>();
  if (version->damaged) return DamageFound();
  return version->value;
}

absl::StatusOr<std::optional<std::string>> MemoryEngine::Get(absl::string_view key) const {
  return GetAsOf(key, sequence_);
}

absl::StatusOr<std::optional<std::string>> MemoryEngine::GetPersisted(absl::string_view key) const {
  return GetAsOf(key, flushed_);
}

std::unique_ptr<EngineIterator> MemoryEngine::NewIterator(absl::string_view begin,
                                                          absl::string_view end) const {
  return std::make_unique<Iterator>(this, sequence_, begin, end, 0);
}

std::unique_ptr<EngineIterator> MemoryEngine::NewPausingIterator(absl::string_view begin,
                                                                 absl::string_view end,
                                                                 uint64_t passes_max) const {
  return std::make_unique<Iterator>(this, sequence_, begin, end, passes_max);
}

std::shared_ptr<const Engine> MemoryEngine::NewView() const { return std::make_shared<View>(this); }

void MemoryEngine::SetCold(uint64_t seed, uint32_t one_in) {
  cold_seed_ = seed;
  cold_one_in_ = one_in;
  loaded_until_ = {};
}

absl::Status MemoryEngine::Load(absl::string_view key) const {
  if (cold_one_in_ == 0) return absl::OkStatus();
  if (NoWait::active()) ++tries_;
  constexpr uint64_t kOddMixer = 0x9e3779b97f4a7c15;
  const uint64_t hash = (api::Crc32c(key) ^ (cold_seed_ * kOddMixer)) * kOddMixer >> 32;
  if (hash / loaded_until_.size() % cold_one_in_ != 0) return absl::OkStatus();
  uint64_t& loaded_until = loaded_until_[hash % loaded_until_.size()];
  if (!NoWait::active()) loaded_until = tries_ + kTriesWhileLoaded;
  if (tries_ < loaded_until) return absl::OkStatus();
  NoWait::Refuse();
  return absl::UnavailableError("simulated: the row is not in memory");
}

void MemoryEngine::Release(uint64_t snapshot) const { snapshots_.erase(snapshots_.find(snapshot)); }

absl::Status MemoryEngine::StartFlush() {
  if (flushing_) {
    flush_again_ = true;
    return absl::OkStatus();
  }
  flushing_ = sequence_;
  flushing_bytes_ = unflushed_bytes_;
  return absl::OkStatus();
}

void MemoryEngine::CompleteFlush() {
  if (!flushing_) return;
  if (before_flush_) CHECK(before_flush_().ok());
  flushed_ = *flushing_;
  unflushed_bytes_ -= flushing_bytes_;
  flushing_.reset();
  if (snapshots_.empty()) DropRemovedRows();
  if (flush_again_) {
    flush_again_ = false;
    CHECK(StartFlush().ok());
  }
}

// Erases rows whose deletion has been flushed. No iterator may point at such a row.
void MemoryEngine::DropRemovedRows() {
  std::vector<std::string> left;
  for (std::string& key : removed_) {
    const auto row = rows_.find(key);
    if (row == rows_.end() || row->second.back().value) continue;
    if (row->second.back().sequence <= flushed_) {
      rows_.erase(row);
    } else {
      left.push_back(std::move(key));
    }
  }
  removed_ = std::move(left);
}

absl::StatusOr<std::unique_ptr<EngineIngest>> MemoryEngine::NewIngest(std::vector<KeySpan> spans) {
  return std::unique_ptr<EngineIngest>(std::make_unique<Staged>(this, std::move(spans)));
}

absl::Status MemoryEngine::Ingest(EngineIngest* staged) {
  if (!write_failure_.ok()) return write_failure_;
  if (out_of_space_) return absl::ResourceExhaustedError("the disk is full");
  if (before_flush_) CHECK(before_flush_().ok());
  auto* const ingest = static_cast<Staged*>(staged);
  ++sequence_;
  for (const KeySpan& span : ingest->spans()) RemoveRange(span.begin, span.end);
  for (auto& [key, value] : ingest->rows()) Add(&rows_[std::move(key)], std::move(value));
  ingest->rows().clear();
  flushing_.reset();
  flush_again_ = false;
  flushed_ = sequence_;
  unflushed_bytes_ = flushing_bytes_ = 0;
  if (snapshots_.empty()) DropRemovedRows();
  return absl::OkStatus();
}

uint64_t MemoryEngine::UnflushedBytes() const { return unflushed_bytes_; }

uint64_t MemoryEngine::ApproximateBytes(absl::string_view begin, absl::string_view end) const {
  uint64_t bytes = 0;
  for (auto row = rows_.lower_bound(begin); row != rows_.end() && (end.empty() || row->first < end);
       ++row) {
    const std::optional<std::string>& value = row->second.back().value;
    if (value) bytes += row->first.size() + value->size();
  }
  return bytes;
}

void MemoryEngine::Crash() {
  CHECK(snapshots_.empty()) << "an iterator outlives the process that crashes";
  for (auto row = rows_.begin(); row != rows_.end();) {
    Versions& versions = row->second;
    while (!versions.empty() && versions.back().sequence > flushed_) versions.pop_back();
    row = versions.empty() || !versions.back().value ? rows_.erase(row) : std::next(row);
  }
  sequence_ = flushed_;
  loaded_until_ = {};
  removed_.clear();
  flushing_.reset();
  flush_again_ = false;
  flushing_bytes_ = 0;
  unflushed_bytes_ = 0;
  write_failure_ = absl::OkStatus();
  out_of_space_ = false;
}

}  // namespace rasputin::kv
