// Connects the parts that kv/blob/README.md lists, and separates the values of batches and
// snapshots.

#include "kv/blob/blob_engine.h"

#include <glog/logging.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "kv/blob/blob_sweeper.h"
#include "kv/blob/ledger.h"
#include "kv/blob/open_views.h"
#include "kv/blob/place.h"
#include "kv/blob/reserve.h"
#include "kv/blob/size_sample.h"
#include "kv/blob/value_reader.h"
#include "kv/engine/blob_values.h"
#include "kv/engine/engine_view.h"
#include "kv/format/separation.h"

namespace rasputin::kv {
namespace {

using Edit = EngineBatch::Edit;
using Row = ValueReader::Row;

// A small disk fills within one interval, so the reserve is also tended after this many bytes.
constexpr uint64_t kTendingBytes = 4 << 20;

class SeparatingEngine final : public BlobEngine, private BlobValues {
 public:
  SeparatingEngine(BlobOptions options, Engine* rows, std::shared_ptr<BlobFiles> files)
      : options_(std::move(options)), rows_(rows), files_(std::move(files)) {}

  absl::Status Load();
  BlobCounts counts() const override {
    return {ledger_.file_count(),    ledger_.held_bytes(),  sizes_.total(),
            ledger_.written_bytes(), ledger_.freed_bytes(), sweeper_.checked()};
  }

  absl::Status Write(const EngineBatch& batch) override;
  Row Get(absl::string_view key) const override { return Resolve(*rows_, key, rows_->Get(key)); }
  std::vector<Row> GetMany(absl::Span<const absl::string_view> keys) const override {
    std::vector<Row> rows = rows_->GetMany(keys);
    for (size_t i = 0; i < keys.size(); ++i) {
      if (!rows[i].ok() || !rows[i]->has_value() || !IsPlace(keys[i], **rows[i])) continue;
      rows[i] = Get(keys[i]);
    }
    return rows;
  }
  std::shared_ptr<const Engine> NewView() const override;
  absl::StatusOr<std::optional<ValueHead>> GetHead(absl::string_view key) const override {
    return HeadIn(*rows_, key);
  }
  Row GetPersisted(absl::string_view key) const override {
    const auto get = [&] { return rows_->GetPersisted(key); };
    return reader_.Resolve(key, get(), get);
  }
  std::unique_ptr<EngineIterator> NewIterator(absl::string_view begin,
                                              absl::string_view end) const override {
    return Iterate(begin, end, 0);
  }
  std::unique_ptr<EngineIterator> NewPausingIterator(absl::string_view begin, absl::string_view end,
                                                     uint64_t passes_max) const override {
    return Iterate(begin, end, passes_max);
  }
  absl::Status StartFlush() override {
    bytes_since_flush_ = 0;
    return rows_->StartFlush();
  }
  uint64_t UnflushedBytes() const override { return rows_->UnflushedBytes(); }
  // Places are tiny, but the log must keep the whole values until the places are flushed.
  uint64_t BytesAwaitingFlush() const override {
    return rows_->BytesAwaitingFlush() + bytes_since_flush_;
  }
  bool OutOfSpace() const override { return rows_->OutOfSpace(); }
  EngineDebt Debt() const override { return rows_->Debt(); }
  absl::StatusOr<std::unique_ptr<EngineIngest>> NewIngest(std::vector<KeySpan> spans) override;
  bool HasRoomToStage(uint64_t bytes) const override { return rows_->HasRoomToStage(bytes); }
  absl::Status Ingest(EngineIngest* staged) override;
  uint64_t ApproximateBytes(absl::string_view begin, absl::string_view end) const override {
    return rows_->ApproximateBytes(begin, end) + sizes_.Sum(begin, end);
  }
  uint64_t ApproximateSeparatedBytes(absl::string_view begin,
                                     absl::string_view end) const override {
    return sizes_.Sum(begin, end);
  }
  BlobValues* blob() const override { return blob_; }
  // The sync comes first [C-2]. It shares the files, because `rows_` may flush when it is closed.
  void SetBeforeFlush(std::function<absl::Status()> step) override {
    rows_->SetBeforeFlush([files = files_, step = std::move(step)] {
      const absl::Status synced = files->Sync();
      return synced.ok() && step ? step() : synced;
    });
  }

 private:
  class Staged;
  class View;
  // The key is the position of an edit in its batch.
  using Separated = std::map<size_t, std::pair<std::string, Place>>;

  absl::Status Run(Time now) override;
  Time NextRun() const override {
    const bool is_idle =
        ledger_.file_count() == 0 && sweeper_.IsIdle() && reserve_.IsIdle() && !SeeksMissing();
    return is_idle ? Time::max() : next_run_;
  }
  uint64_t value_bytes_min() const override { return options_.value_bytes_min; }
  // The other half of the queue takes the batch that is under way.
  bool IsBehind() const override {
    return files_->UnsyncedBytes() >= options_.unsynced_bytes_max ||
           files_->QueuedBytes() > options_.queue_bytes / 2;
  }
  bool IsLoading() const override { return files_->IsLoading(); }
  DiskRoom Room(bool for_piece) const override { return reserve_.Room(for_piece); }
  void SpendReserve() override { reserve_.Spend(); }
  bool ReserveIsLow() const override { return reserve_.IsLow(*rows_); }
  bool ReserveIsAmple() const override { return reserve_.IsAmple(*rows_); }
  bool HasRoomForTombstones() override { return reserve_.HasRoomForTombstones(*rows_); }
  std::vector<DamagedValue> ListDamaged() override;
  bool SeeksMissing() const override {
    return sought_to_.has_value() && !ledger_.short_files().empty();
  }
  absl::Status SeekMissing();  // Does one slice of that search.
  uint64_t missing_total() const override { return missing_total_; }
  uint64_t damaged_total() const override { return reader_.damaged_total(); }
  absl::StatusOr<bool> Rewrite(absl::string_view key, absl::string_view value) override;
  absl::StatusOr<uint64_t> VerifyNext(std::string* last) override {
    return reader_.VerifyNext(last);
  }

  // Turns what `rows` has returned for the key into its value.
  Row Resolve(const Engine& rows, absl::string_view key, Row row) const {
    if (!row.ok() || !row->has_value() || !IsPlace(key, **row)) return row;
    return reader_.Resolve(key, std::move(row), [&] { return rows.Get(key); });
  }
  static absl::StatusOr<std::optional<ValueHead>> HeadIn(const Engine& rows, absl::string_view key);
  std::unique_ptr<EngineIterator> Iterate(absl::string_view begin, absl::string_view end,
                                          uint64_t passes_max) const;
  bool MaySeparate() const { return has_places_ || options_.may_separate; }
  bool Separates(absl::string_view key, absl::string_view value) const {
    return IsWorthSeparating(key, value.size(), options_.value_bytes_min) &&
           BlobCollectionOf(key) != 0 && MaySeparate();
  }
  void TendReserve();
  absl::Status AllowPlaces();
  absl::StatusOr<Place> Append(Ledger::AppendMethod append, absl::string_view key,
                               absl::string_view value);
  absl::Status SeparateValues(const EngineBatch& batch, Separated* separated);
  absl::Status WritePlaces(const EngineBatch& batch, const Separated& separated);
  void OnWritten(const EngineBatch& batch, const Separated& separated);

  const BlobOptions options_;
  Engine* const rows_;
  const std::shared_ptr<BlobFiles> files_;
  BlobValues* const blob_ = this;
  mutable OpenViews views_;
  mutable ValueReader reader_{&options_, rows_, files_.get()};
  SizeSample sizes_{options_.sample_bytes_max};
  Ledger ledger_{&options_, rows_, files_.get()};
  BlobSweeper sweeper_{&options_, rows_, files_.get(), &views_, &ledger_, &sizes_};
  Reserve reserve_{&options_, files_.get()};

  std::atomic<bool> has_places_{false};  // It is set before the first place is written.
  std::atomic<uint64_t> bytes_since_flush_{0};
  // The search for missing values has come to this key of the ledger, unless it has ended.
  std::optional<std::string> sought_to_ = "";
  uint64_t missing_total_ = 0;
  int stalled_slices_ = 0;  // This many slices in a row have found the list of damage full.
  // Once the search has passed over values, each repair is a reason to begin it again.
  bool has_passed_over_ = false;
  bool seeks_again_ = false;
  Time next_run_ = Time::min();
  Time next_tending_ = Time::min();
  uint64_t bytes_since_tending_ = 0;
  // The values of the batch that `rows_` refused last. A retry uses them again, unless the ledger
  // has listed them meanwhile, so that the sweeper could find them.
  Separated refused_;
  uint64_t refused_at_write_ = 0;
};

// Its views keep the sweeper from freeing the values that it has written or holds [C-4].
class SeparatingEngine::Staged final : public EngineIngest {
 public:
  Staged(SeparatingEngine* engine, std::vector<KeySpan> spans, std::unique_ptr<EngineIngest> rows)
      : engine_(engine), spans_(std::move(spans)), rows_(std::move(rows)) {
    for (const KeySpan& span : spans_) views_.emplace_back(&engine->views_, span);
  }
  ~Staged() override {
    if (!sizes_.has_value()) return;
    for (const KeySpan& span : spans_) engine_->sweeper_.Suspect(span);
  }

  absl::Status Put(absl::string_view key, absl::string_view value) override {
    if (!engine_->Separates(key, value)) return rows_->Put(key, value);
    const uint64_t free = engine_->files_->Space().free_bytes;
    const uint64_t left = engine_->options_.staging_leaves_free_bytes;
    if (free < left + value.size() || engine_->Room(false) == DiskRoom::kFull) {
      return absl::ResourceExhaustedError(
          absl::StrCat("the disk of the engine has ", free,
                       " bytes free; state that is received may take all but ", left,
                       ": free space, it is sent again"));
    }
    // A snapshot does not wait while the queue is behind, so it would make the turn wait for room.
    const absl::StatusOr<Place> place = engine_->Append(&BlobFiles::Append, key, value);
    return place.ok() ? PutPlace(key, *place) : place.status();
  }

  absl::StatusOr<bool> Hold(absl::string_view key, const ValueHead& name) override {
    absl::StatusOr<std::optional<Place>> place = ReadPlace(*engine_->rows_, key);
    if (!place.ok()) return place.status();
    if (!place->has_value() || !((*place)->name == name)) return false;
    if (engine_->reader_.IsDamaged(std::string(key), (*place)->location)) return false;
    held_[std::string(key)] = **std::move(place);
    return true;
  }

  absl::Status PutHeld(absl::string_view key) override {
    const auto held = held_.extract(std::string(key));
    return held.empty() ? EngineIngest::PutHeld(key) : PutPlace(key, held.mapped());
  }

  absl::Status PutLost(absl::string_view key, const ValueHead& name) override {
    if (BlobCollectionOf(key) == 0) return EngineIngest::PutLost(key, name);
    if (absl::Status status = engine_->AllowPlaces(); !status.ok()) return status;
    return PutPlace(key, engine_->ledger_.AddLost(key, name));
  }

  // The ledger's rows come first. Ingest flushes them, and that syncs the blob files [C-2].
  absl::Status Install() {
    absl::Status status = engine_->ledger_.Write({});
    if (status.ok()) status = engine_->rows_->Ingest(rows_.get());
    if (!status.ok() || !engine_->has_places_) return status;
    for (const KeySpan& span : spans_) {
      engine_->sizes_.RemoveSpan(span.begin, span.end);
      engine_->sweeper_.OnReplaced(span);
    }
    if (sizes_.has_value()) engine_->sizes_.Absorb(*sizes_);
    sizes_.reset();
    views_.clear();
    return status;
  }

 private:
  absl::Status PutPlace(absl::string_view key, const Place& place) {
    if (!sizes_.has_value()) sizes_.emplace(engine_->options_.sample_bytes_max);
    sizes_->Set(key, place.location.size);
    return rows_->Put(key, EncodePlace(place));
  }

  SeparatingEngine* const engine_;
  const std::vector<KeySpan> spans_;
  const std::unique_ptr<EngineIngest> rows_;
  std::list<OpenViews::View> views_;
  std::map<std::string, Place> held_;
  std::optional<SizeSample> sizes_;  // These places are not installed yet.
};

// It keeps the sweeper from freeing any value that its rows name [C-4].
class SeparatingEngine::View final : public EngineView {
 public:
  explicit View(const SeparatingEngine* engine)
      : engine_(engine),
        kept_(engine->has_places_
                  ? std::make_shared<OpenViews::View>(&engine->views_, KeySpan{"", kLedgerBegin})
                  : nullptr),
        rows_(engine->rows_->NewView()) {}

  Row Get(absl::string_view key) const override {
    return engine_->Resolve(*rows_, key, rows_->Get(key));
  }
  absl::StatusOr<std::optional<ValueHead>> GetHead(absl::string_view key) const override {
    return HeadIn(*rows_, key);
  }
  std::unique_ptr<EngineIterator> NewIterator(absl::string_view begin,
                                              absl::string_view end) const override {
    return NewPausingIterator(begin, end, 0);
  }
  std::unique_ptr<EngineIterator> NewPausingIterator(absl::string_view begin, absl::string_view end,
                                                     uint64_t passes_max) const override {
    if (end.empty() || end > kLedgerBegin) end = kLedgerBegin;
    std::unique_ptr<EngineIterator> rows = rows_->NewPausingIterator(begin, end, passes_max);
    if (kept_ == nullptr) return rows;
    return engine_->reader_.NewIterator(kept_, std::move(rows));
  }
  uint64_t ApproximateBytes(absl::string_view begin, absl::string_view end) const override {
    return engine_->ApproximateBytes(begin, end);
  }
  BlobValues* blob() const override { return engine_->blob(); }

 private:
  const SeparatingEngine* const engine_;
  const std::shared_ptr<const OpenViews::View> kept_;  // It is null if no row is a place.
  const std::shared_ptr<const Engine> rows_;
};

std::shared_ptr<const Engine> SeparatingEngine::NewView() const {
  return std::make_shared<View>(this);
}

absl::Status SeparatingEngine::Load() {
  SetBeforeFlush(nullptr);
  const absl::StatusOr<uint64_t> listed = ledger_.Load(&sizes_);
  if (!listed.ok()) return listed.status();
  has_places_ = *listed > 0;
  // The suspects of the last process are lost.
  if (has_places_) sweeper_.Suspect(KeySpan{"", kLedgerBegin});
  return absl::OkStatus();
}

absl::Status SeparatingEngine::AllowPlaces() {
  if (has_places_) return absl::OkStatus();
  absl::Status status = rows_->MarkSeparated();
  has_places_ = status.ok();
  return status;
}

absl::StatusOr<Place> SeparatingEngine::Append(Ledger::AppendMethod append, absl::string_view key,
                                               absl::string_view value) {
  if (absl::Status status = AllowPlaces(); !status.ok()) return status;
  const bool is_first = ledger_.file_count() == 0;
  absl::StatusOr<Place> place = ledger_.Append(append, key, value);
  if (is_first && place.ok()) TendReserve();
  return place;
}

absl::Status SeparatingEngine::Write(const EngineBatch& batch) {
  Separated separated;
  absl::Status status;
  if (batch.SizeBytes() >= KeyspaceValueBytesMin(options_.value_bytes_min)) {
    status = SeparateValues(batch, &separated);
  }
  if (status.ok()) status = separated.empty() ? rows_->Write(batch) : WritePlaces(batch, separated);
  if (status.ok()) {
    bytes_since_tending_ += batch.SizeBytes();
    reserve_.OnWritten(batch);
    if (has_places_) OnWritten(batch, separated);
    return status;
  }
  for (const auto& [position, value] : separated) sweeper_.Suspect(value.first);
  refused_ = std::move(separated);
  refused_at_write_ = ledger_.writes();
  return status;
}

absl::Status SeparatingEngine::SeparateValues(const EngineBatch& batch, Separated* separated) {
  if (ledger_.writes() != refused_at_write_) refused_.clear();
  for (size_t i = 0; i < batch.edits().size(); ++i) {
    const Edit& edit = batch.edits()[i];
    if (edit.kind != Edit::Kind::kPut || !Separates(edit.key, edit.value)) continue;
    if (auto earlier = refused_.extract(i); !earlier.empty() &&
                                            earlier.mapped().first == edit.key &&
                                            earlier.mapped().second.name == NameOf(edit.value)) {
      separated->insert(std::move(earlier));
      continue;
    }
    absl::StatusOr<Place> place = Append(&BlobFiles::Queue, edit.key, edit.value);
    if (absl::IsResourceExhausted(place.status()) && reserve_.Spend())
      place = Append(&BlobFiles::Queue, edit.key, edit.value);
    // The value then stays in its row. Refusing the batch would hold up the deletions behind it.
    if (absl::IsResourceExhausted(place.status()) || absl::IsUnavailable(place.status())) continue;
    if (!place.ok()) return place.status();
    separated->try_emplace(i, edit.key, *std::move(place));
  }
  return absl::OkStatus();
}

absl::Status SeparatingEngine::WritePlaces(const EngineBatch& batch, const Separated& separated) {
  EngineBatch rows;
  for (size_t i = 0; i < batch.edits().size(); ++i) {
    const Edit& edit = batch.edits()[i];
    if (const auto value = separated.find(i); value != separated.end()) {
      rows.Put(edit.key, EncodePlace(value->second.second));
    } else if (edit.kind == Edit::Kind::kPut) {
      rows.Put(edit.key, edit.value);
    } else if (edit.kind == Edit::Kind::kDelete) {
      rows.Delete(edit.key);
    } else {
      rows.DeleteRange(edit.key, edit.value);
    }
  }
  return ledger_.Write(std::move(rows));
}

void SeparatingEngine::OnWritten(const EngineBatch& batch, const Separated& separated) {
  for (size_t i = 0; i < batch.edits().size(); ++i) {
    const Edit& edit = batch.edits()[i];
    if (edit.kind == Edit::Kind::kDeleteRange) {
      if (sizes_.RemoveSpan(edit.key, edit.value)) sweeper_.Suspect({edit.key, edit.value});
    } else if (separated.count(i) > 0) {
      bytes_since_flush_ += edit.value.size();
      if (sizes_.Set(edit.key, edit.value.size())) sweeper_.Suspect(edit.key);
    } else if (sizes_.Remove(edit.key)) {
      sweeper_.Suspect(edit.key);
    }
  }
}

absl::StatusOr<bool> SeparatingEngine::Rewrite(absl::string_view key, absl::string_view value) {
  const absl::StatusOr<std::optional<Place>> place = ReadPlace(*rows_, key);
  if (!place.ok()) return place.status();
  if (!place->has_value() || !((*place)->name == NameOf(value))) return false;
  EngineBatch batch;
  batch.Put(std::string(key), std::string(value));
  if (absl::Status status = Write(batch); !status.ok()) return status;
  // A snapshot that held the old place may bring it back. Its damage must then be news again.
  reader_.ForgetDamage(std::string(key));
  seeks_again_ = has_passed_over_;
  if (seeks_again_ && !sought_to_.has_value()) sought_to_.emplace();
  return true;
}

absl::StatusOr<std::optional<ValueHead>> SeparatingEngine::HeadIn(const Engine& rows,
                                                                  absl::string_view key) {
  const Row row = rows.Get(key);
  if (!row.ok()) return row.status();
  if (!row->has_value()) return std::optional<ValueHead>();
  if (!IsPlace(key, **row)) return std::optional<ValueHead>(HeadOf(**row));
  Place place;
  if (absl::Status status = DecodePlace(**row, &place); !status.ok()) return status;
  return std::optional<ValueHead>(std::move(place.name));
}

std::unique_ptr<EngineIterator> SeparatingEngine::Iterate(absl::string_view begin,
                                                          absl::string_view end,
                                                          uint64_t passes_max) const {
  if (end.empty() || end > kLedgerBegin) end = kLedgerBegin;
  const auto iterate_rows = [&] {
    return passes_max == 0 ? rows_->NewIterator(begin, end)
                           : rows_->NewPausingIterator(begin, end, passes_max);
  };
  if (!has_places_) {
    std::unique_ptr<EngineIterator> rows = iterate_rows();
    if (!has_places_) return rows;  // Another thread may just have written the first one.
  }
  auto view =
      std::make_shared<OpenViews::View>(&views_, KeySpan{std::string(begin), std::string(end)});
  return reader_.NewIterator(std::move(view), iterate_rows());
}

absl::StatusOr<std::unique_ptr<EngineIngest>> SeparatingEngine::NewIngest(
    std::vector<KeySpan> spans) {
  absl::StatusOr<std::unique_ptr<EngineIngest>> rows = rows_->NewIngest(spans);
  if (!rows.ok()) return rows;
  return std::unique_ptr<EngineIngest>(
      std::make_unique<Staged>(this, std::move(spans), *std::move(rows)));
}

absl::Status SeparatingEngine::Ingest(EngineIngest* staged) {
  if (ledger_.last_lost() != 0) sought_to_ = "";  // The snapshot may lack values.
  return static_cast<Staged*>(staged)->Install();
}

// An older program would neither spend nor remove the reserve, so it waits for the version too.
void SeparatingEngine::TendReserve() {
  bytes_since_tending_ = 0;
  if (MaySeparate()) reserve_.Tend(ledger_.held_bytes(), rows_->ApproximateBytes("", kLedgerBegin));
}

absl::Status SeparatingEngine::SeekMissing() {
  const uint64_t before = damaged_total();
  uint64_t found = 0;
  std::string place = sought_to_.value_or("");
  const absl::StatusOr<bool> more = reader_.SeekMissing(ledger_.short_files(), &place, &found);
  // A repeated search counts no value again, but one that a reader has met first must count.
  missing_total_ = std::max(missing_total_ + damaged_total() - before, found);
  if (!more.ok()) return more.status();
  stalled_slices_ = *more && place == sought_to_ ? stalled_slices_ + 1 : 0;
  sought_to_ = place;
  // Values that nobody has must not hide those that others could send.
  constexpr int kStalledSlicesMax = 50;
  if (stalled_slices_ == kStalledSlicesMax) {
    // One stays listed, or the store would look whole if the search found no further ones.
    const std::vector<DamagedValue> listed = reader_.ListDamaged();
    for (size_t i = 1; i < listed.size(); ++i) reader_.ForgetDamage(listed[i].key);
    has_passed_over_ = true;
  }
  if (*more) return absl::OkStatus();
  sought_to_.reset();
  if (std::exchange(seeks_again_, false)) sought_to_.emplace();
  return absl::OkStatus();
}

std::vector<DamagedValue> SeparatingEngine::ListDamaged() {
  std::vector<DamagedValue> listed = reader_.ListDamaged();
  // Clients have replaced the listed values. Those that were passed over may still be missing.
  if (listed.empty() && !sought_to_.has_value() && std::exchange(has_passed_over_, false)) {
    sought_to_.emplace();
  }
  return listed;
}

absl::Status SeparatingEngine::Run(Time now) {
  if (rows_->OutOfSpace()) {
    reserve_.Spend();
    rows_->SetDiskRoom(DiskRoom::kFull);
  } else if (now >= next_tending_ || bytes_since_tending_ > kTendingBytes) {
    next_tending_ = now + options_.sweep_interval;
    TendReserve();
    rows_->SetDiskRoom(Room(/*for_piece=*/true));
    reader_.ListDamaged();  // This forgets repaired values, so that a full list has room again.
  }
  if (now < next_run_) return absl::OkStatus();
  ledger_.EndOldFiles(now);
  const bool urgent = !sweeper_.IsIdle() && Room(true) != DiskRoom::kAmple;
  const absl::StatusOr<Time> pause = sweeper_.Run(now, urgent);
  next_run_ = now + pause.value_or(options_.sweep_interval);
  if (SeeksMissing()) {
    if (absl::Status status = SeekMissing(); !status.ok()) return status;
    next_run_ = std::min<Time>(next_run_, now + options_.sweep_interval / 10);
  }
  return absl::IsResourceExhausted(pause.status()) ? absl::OkStatus() : pause.status();
}

}  // namespace

absl::StatusOr<std::unique_ptr<BlobEngine>> BlobEngine::Open(BlobOptions options, Engine* rows,
                                                             std::shared_ptr<BlobFiles> files) {
  CHECK(options.value_bytes_min > 0 && options.file_bytes <= uint64_t{1} << 31);
  auto engine = std::make_unique<SeparatingEngine>(std::move(options), rows, std::move(files));
  if (absl::Status status = engine->Load(); !status.ok()) return status;
  return std::unique_ptr<BlobEngine>(std::move(engine));
}

}  // namespace rasputin::kv
