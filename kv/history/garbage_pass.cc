// See garbage_pass.h.

#include "kv/history/garbage_pass.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "kv/engine/value_watch.h"
#include "kv/format/key.h"
#include "kv/history/garbage_forecast.h"
#include "kv/history/window.h"
#include "kv/history/window_state.h"
#include "rasputin/storage/v1/history.pb.h"

namespace rasputin::kv {
namespace {

// This many old values of one key are deleted as a span. Many short spans would slow all reads.
constexpr int kRunRowsMin = 256;
constexpr uint64_t kCommandBytesMax = 1 << 20;
constexpr uint64_t kExpiryStepsMax = 1000;
// A pass that finds no garbage still tells the replicas how far it is, about once a second.
constexpr int kSilentSlicesMax = 200;

bool LiesWithin(const std::string& key, const KeySpan& rows) {
  return rows.begin < key && key < rows.end;
}

WindowState* StateOf(const RangeScope& scope) {
  return scope.window == nullptr ? nullptr : scope.window->state();
}

bool IsHistoryDue(const WindowState& state, uint64_t horizon, uint64_t floor) {
  return state.row.history_until() != 0 && state.history.IsDue(horizon, floor);
}

uint64_t DataHorizon(const RangeScope& scope, uint64_t floor) {
  const bool is_early = scope.window->Indexes(floor) && !StateOf(scope)->is_disk_full;
  return is_early ? floor : scope.window->Horizon(floor);
}

// [T-123] A replica that cannot read the value which a command moves to the history must stop.
absl::StatusOr<bool> CanMove(const Engine& engine, absl::string_view data_key) {
  const ValueWatch watch;
  const absl::Status read = engine.Get(data_key).status();
  if (!read.ok() && watch.failure().ok()) return read;
  return read.ok();
}

std::vector<std::string> TakeExpired(ExpiryQueue* queue, uint64_t clock) {
  std::vector<std::string> keys;
  for (uint64_t steps = 0; steps < kExpiryStepsMax && queue->HasExpiredAt(clock);) {
    ExpiryQueue::Row row = queue->Pop();
    steps += StepsOf(row.key.size() + row.bytes);
    keys.push_back(std::move(row.key));
  }
  return keys;
}

bool IsDataDue(const RangeScope& scope, uint64_t floor) {
  const WindowState& state = *StateOf(scope);
  if (state.row.expiring_until() == 0) return false;
  return state.data.IsDue(DataHorizon(scope, floor), floor) ||
         (state.expiries.has_value() && !state.expiries->IsCompleteAt(floor));
}

// Sorts the rows of one slice into garbage and forecast.
class SliceReader {
 public:
  explicit SliceReader(GarbagePass::Search* search)
      : search_(search),
        collection_id_(search->collection_id),
        horizon_(search->horizon),
        forecast_(&search->forecast),
        garbage_(search->close.mutable_garbage()) {}

  // Removes the keys that it has read from the front of `left`.
  absl::Status Read(const Engine& engine, uint64_t steps_max, KeySpan* left) {
    const std::unique_ptr<EngineIterator> rows =
        engine.NewPausingIterator(left->begin, left->end, steps_max);
    uint64_t steps = 0;
    for (rows->Seek(left->begin); rows->Valid();) {
      if (steps > 0 && (steps + rows->passed() >= steps_max || bytes_ >= kCommandBytesMax)) {
        left->begin = std::string(rows->key());
        return absl::OkStatus();
      }
      const uint64_t row_steps = StepsOf(rows->key().size() + rows->value_size());
      steps += row_steps;
      absl::Status status = rows->key()[0] == kDataSpace ? TakeData(engine, row_steps, rows.get())
                                                         : TakeHistory(row_steps, rows.get());
      if (!status.ok()) return status;
    }
    const std::string paused_at = rows->paused_at();
    left->begin = paused_at.empty() ? left->end : paused_at;
    return paused_at.empty() ? rows->status() : absl::OkStatus();
  }

 private:
  void AddGarbage(absl::string_view key) {
    garbage_->add_rows(key.data(), key.size());
    bytes_ += key.size();
  }

  absl::Status TakeData(const Engine& engine, uint64_t steps, EngineIterator* rows) {
    RowView row;
    if (absl::Status status = DecodeRow(rows->value_head(), &row); !status.ok()) return status;
    if (row.ExpiredAt(horizon_)) {
      const bool is_unread = search_->logs_expiries && rows->value_checksum().has_value();
      const absl::StatusOr<bool> may_go = is_unread ? CanMove(engine, rows->key()) : true;
      if (!may_go.ok()) return may_go.status();
      if (*may_go) {
        AddGarbage(rows->key());
      } else {
        search_->met_damage = true;
        forecast_->AddEnding(horizon_ + 1, horizon_, 1);  // A later pass may find it repaired.
      }
    } else if (row.expires != 0) {
      forecast_->AddEnding(row.expires, horizon_, steps);
      if (row.expires < search_->queues_below)
        search_->expiring.push_back(
            {row.expires, std::string(UserKeyOf(rows->key())), rows->value_size()});
    } else {
      forecast_->AddLasting(steps);
    }
    rows->Next();
    return absl::OkStatus();
  }

  absl::Status TakeHistory(uint64_t steps, EngineIterator* rows) {
    uint64_t until = 0;
    std::swap(key_, previous_key_);
    if (absl::Status status = DecodeHistoryKey(rows->key(), &key_, &until); !status.ok())
      return status;
    if (key_ != previous_key_) run_rows_ = 0;
    if (until > horizon_) {
      forecast_->AddEnding(until, horizon_, steps);
    } else {
      AddGarbage(rows->key());
      if (++run_rows_ == kRunRowsMin) {
        garbage_->mutable_rows()->DeleteSubrange(garbage_->rows_size() - kRunRowsMin, kRunRowsMin);
        garbage_->add_runs(HistoryKey(collection_id_, key_, horizon_));
        rows->Seek(HistoryKey(collection_id_, key_, horizon_ + 1));
        return absl::OkStatus();
      }
    }
    rows->Next();
    return absl::OkStatus();
  }

  GarbagePass::Search* const search_;
  const uint64_t collection_id_;
  const uint64_t horizon_;
  GarbageForecast* const forecast_;
  storage::v1::Garbage* const garbage_;
  uint64_t bytes_ = 0;
  std::string key_;
  std::string previous_key_;
  int run_rows_ = 0;  // This many rows at the end of `garbage_` belong to `key_`.
};

}  // namespace

bool IsSweepDue(const RangeScope& scope, uint64_t clock) {
  const WindowState* const state = StateOf(scope);
  if (state == nullptr) return false;
  const uint64_t floor = std::max(scope.floor, clock);
  const uint64_t horizon = scope.window->Horizon(floor);
  const storage::v1::Window& row = state->row;
  // In these cases the close alone does the work.
  if (row.ended_before() != 0 && row.ended_until() <= floor) return true;
  if (!row.holds().empty() && !scope.window->IsOpen(floor)) return true;
  if (row.history_until() != 0 && row.history_until() <= horizon) return true;
  return IsHistoryDue(*state, horizon, floor) || IsDataDue(scope, floor);
}

// The queue stays while the window is open, so that short subscriptions do not each cost a pass.
bool WantsExpiryQueue(const RangeScope& scope) {
  if (!scope.window->Indexes(scope.floor)) return false;
  const WindowState& state = *StateOf(scope);
  const auto has_subscribers = [](const auto& hold) { return hold.readers().subscriptions() > 0; };
  return state.expiries.has_value() || std::ranges::any_of(state.row.holds(), has_subscribers);
}

bool SizeExpiryQueue(const RangeScope& scope, uint64_t bytes_max) {
  WindowState* const state = StateOf(scope);
  if (state == nullptr) return false;
  if (bytes_max == 0) {
    state->expiries.reset();
    return false;
  }
  if (!state->expiries.has_value()) state->expiries.emplace();
  state->expiries->Resize(bytes_max);
  if (state->row.expiring_until() != 0) return true;
  state->expiries->BeginFill();  // No pass has to look for rows that do not exist.
  state->expiries->EndFill();
  return false;
}

bool IsExpiryDue(const RangeScope& scope, uint64_t clock) {
  const ExpiryQueue& queue = StateOf(scope)->expiries.value();
  return queue.HasExpiredAt(clock) || !queue.IsCompleteAt(clock);
}

void NoteFullDisk(const RangeScope& scope, bool is_full) { StateOf(scope)->is_disk_full = is_full; }

uint64_t TakeStepsWritten(const RangeScope& scope) {
  WindowState* const state = StateOf(scope);
  return state == nullptr ? 0 : std::exchange(state->steps_written, 0);
}

void GarbagePass::Advance(const RangeScope& scope) {
  WindowState& state = *StateOf(scope);
  const uint64_t id = scope.collection_id;
  const uint64_t horizon = HorizonOf(scope);
  const uint64_t expired = DataHorizon(scope, scope.floor);
  // A stage that has resumed has not counted all rows, so it stays due.
  if (stage_ == Stage::kHistory && is_whole_) state.history.Complete(scope.floor);
  if (stage_ == Stage::kData && is_whole_) {
    state.data.Complete(scope.floor);
    // A last pass must clear the bound, even if the rows behind it were overwritten.
    state.data.AddEnding(std::max(state.row.expiring_until(), expired + 1), expired, 1);
    if (state.expiries.has_value()) state.expiries->EndFill();
  }
  first_horizon_ = expired;
  KeySpan data = {DataKey(id, scope.start),
                  scope.end.empty() ? DataEnd(id) : DataKey(id, scope.end)};
  const bool is_data_due = stage_ < Stage::kData && IsDataDue(scope, scope.floor);
  const bool resumes_data = is_data_due && LiesWithin(state.sweep_next, data);
  if (stage_ < Stage::kHistory && !resumes_data && IsHistoryDue(state, horizon, scope.floor)) {
    Enter(Stage::kHistory, {HistoryKey(id, scope.start, 0), HistoryEnd(id, scope.end)},
          state.sweep_next);
    state.history.Reset();
  } else if (is_data_due) {
    Enter(Stage::kData, std::move(data), state.sweep_next);
    state.data.Reset();
    if (state.expiries.has_value() && is_whole_) state.expiries->BeginFill();
  } else {
    stage_ = Stage::kDone;
  }
}

void GarbagePass::Enter(Stage stage, KeySpan rows, const std::string& next) {
  stage_ = stage;
  left_ = std::move(rows);
  is_whole_ = !LiesWithin(next, left_);
  if (!is_whole_) left_.begin = next;
}

absl::Status GarbagePass::Search::Run(const Engine& engine) {
  if (queued.empty()) return SliceReader(this).Read(engine, steps_max, &left);
  for (const std::string& key : queued) {
    const absl::StatusOr<bool> may_go = CanMove(engine, DataKey(collection_id, key));
    if (!may_go.ok()) return may_go.status();
    if (*may_go) close.add_expired(key);
  }
  return absl::OkStatus();
}

absl::StatusOr<GarbagePass::Slice> GarbagePass::Next(const RangeScope& scope, const Engine& engine,
                                                     uint64_t steps_max, uint64_t clock) {
  std::optional<Search> search = Begin(scope, steps_max, clock);
  if (!search.has_value()) return Slice();
  if (absl::Status status = search->Run(engine); !status.ok()) return status;
  return End(scope, *std::move(search));
}

std::optional<GarbagePass::Search> GarbagePass::Begin(const RangeScope& scope, uint64_t steps_max,
                                                      uint64_t clock) {
  if (StateOf(scope) == nullptr) stage_ = Stage::kDone;
  if (done()) return std::nullopt;
  Search search;
  search.collection_id = scope.collection_id;
  std::optional<ExpiryQueue>& queue = StateOf(scope)->expiries;
  if (queue.has_value()) search.queued = TakeExpired(&*queue, clock);
  if (!search.queued.empty()) return search;
  if (left_.begin >= left_.end) Advance(scope);
  if (done()) return std::nullopt;
  search.horizon = stage_ == Stage::kData ? DataHorizon(scope, scope.floor) : HorizonOf(scope);
  search.queues_below = queue.has_value() ? queue->limit() : 0;
  search.logs_expiries = scope.window->Indexes(scope.floor);
  search.steps_max = steps_max;
  search.left = left_;
  first_horizon_ = std::min(first_horizon_, search.horizon);
  return search;
}

GarbagePass::Slice GarbagePass::End(const RangeScope& scope, Search search) {
  Slice slice;
  WindowState* const state = StateOf(scope);
  if (state == nullptr) return slice;
  if (!search.queued.empty()) {
    return {absl::Cord(search.close.SerializeAsString()),
            static_cast<uint64_t>(search.close.expired_size())};
  }
  left_ = std::move(search.left);
  met_damage_ |= search.met_damage;
  (stage_ == Stage::kData ? state->data : state->history).Add(search.forecast);
  for (const ExpiryQueue::Row& row : search.expiring) {
    if (state->expiries.has_value()) state->expiries->Add(row.expires, row.key, row.bytes);
  }
  storage::v1::Garbage& garbage = *search.close.mutable_garbage();
  // If the bound were cleared at once, each single expiring row would cost a pass over all others.
  const uint64_t bound = VersionAfter(state->row.expiring_until(), state->data.WaitMs());
  const bool is_last = left_.begin >= left_.end;
  if (stage_ == Stage::kData && is_whole_ && is_last && !met_damage_ && bound <= first_horizon_) {
    garbage.set_expired_to(first_horizon_);
  }
  slice.rows =
      static_cast<uint64_t>(garbage.rows_size()) + uint64_t{kRunRowsMin} * garbage.runs_size();
  if (!is_last) garbage.set_next(left_.begin);
  const bool reports = is_last ? !state->sweep_next.empty() : ++silent_slices_ >= kSilentSlicesMax;
  if (slice.rows > 0 || garbage.expired_to() != 0 || reports) {
    slice.command = absl::Cord(search.close.SerializeAsString());
    silent_slices_ = 0;
  }
  return slice;
}

}  // namespace rasputin::kv
