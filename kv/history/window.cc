// See window.h.

#include "kv/history/window.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "kv/format/key.h"
#include "kv/format/range_row_kind.h"
#include "kv/history/change_index.h"
#include "kv/history/window_state.h"
#include "rasputin/storage/v1/history.pb.h"

namespace rasputin::kv {
namespace {

using storage::v1::Hold;

constexpr char kWindowFormat = 1;

void WriteRow(uint64_t range_id, const storage::v1::Window& row, IndexedBatch* batch) {
  batch->Put(RangeRowKey(range_id, kWindowRow), kWindowFormat + row.SerializeAsString());
}

// A holder of both ranges gets one protected timestamp that covers the two that it had.
void JoinHolds(const storage::v1::Window& from, storage::v1::Window* into) {
  std::map<uint64_t, Hold> holds;
  for (const Hold& hold : into->holds()) holds.emplace(hold.holder(), hold);
  for (const Hold& hold : from.holds()) {
    Hold& joint = holds.emplace(hold.holder(), hold).first->second;
    joint.set_from(std::min(joint.from(), hold.from()));
    joint.set_until(std::max(joint.until(), hold.until()));
    joint.set_sequence(std::max(joint.sequence(), hold.sequence()));
    joint.set_in_use_until(std::max(joint.in_use_until(), hold.in_use_until()));
    joint.set_late_samples(joint.late_samples() && hold.late_samples());
  }
  into->clear_holds();
  for (const auto& [holder, hold] : holds) *into->add_holds() = hold;
}

}  // namespace

Window::Window() = default;
Window::Window(Window&&) noexcept = default;
Window& Window::operator=(Window&&) noexcept = default;
Window::~Window() = default;

Window Window::Copy() const {
  Window copy;
  if (!empty()) copy.Edit().row = state_->row;
  copy.start_ = start_;
  return copy;
}

absl::Status Window::Load(uint64_t range_id, const Engine& engine) {
  state_.reset();
  const absl::StatusOr<HistoryStart> start = HistoryStart::Read(range_id, engine);
  if (!start.ok()) return start.status();
  start_ = *start;
  const absl::StatusOr<std::optional<std::string>> row =
      engine.Get(RangeRowKey(range_id, kWindowRow));
  if (!row.ok() || !row->has_value()) return row.status();
  const std::string& bytes = **row;
  if (bytes.empty() || bytes[0] != kWindowFormat || !Edit().row.ParseFromString(bytes.substr(1))) {
    return absl::DataLossError("the window row of a range is damaged, or of a newer program");
  }
  return absl::OkStatus();
}

bool Window::IsHeld(uint64_t version) const {
  const auto& holds = state_->row.holds();
  return retention_ms() != 0 ||
         std::any_of(holds.begin(), holds.end(),
                     [version](const Hold& hold) { return hold.until() > version; });
}

bool Window::HasPromptReader(uint64_t version) const {
  if (empty()) return false;
  const auto& holds = state_->row.holds();
  return retention_ms() != 0 ||
         std::any_of(holds.begin(), holds.end(), [version](const Hold& hold) {
           return hold.until() > version && !hold.late_samples();
         });
}

uint64_t Window::Horizon(uint64_t floor) const {
  if (empty()) return floor;
  uint64_t needed = floor - std::min(floor, VersionAfter(0, retention_ms()));
  for (const Hold& hold : state_->row.holds()) {
    if (hold.until() > floor) needed = std::min(needed, hold.from());
  }
  return std::max(state_->row.since(), needed);
}

uint64_t Window::retention_ms() const { return empty() ? 0 : state_->row.retention_ms(); }

uint64_t Window::indexed_since() const { return empty() ? 0 : state_->row.indexed_since(); }

bool Window::IsSealed() const { return !empty() && state_->row.seal() % 2 == 1; }

absl::Cord Window::Describe(uint64_t floor) const {
  storage::v1::CloseResult result;
  result.set_floor(floor);
  result.set_horizon(Horizon(floor));
  result.set_start_version(start_.version);
  result.set_start_cause(static_cast<uint32_t>(start_.cause));
  if (!empty()) result.set_ended_before(state_->row.ended_before());
  if (IsOpen(floor)) *result.mutable_window() = state_->row;
  return absl::Cord(result.SerializeAsString());
}

void Window::SetStart(uint64_t range_id, const HistoryStart& start, IndexedBatch* batch) {
  start_ = start;
  start_.Write(range_id, batch);
}

void Window::Split(uint64_t child_range_id, uint64_t floor, IndexedBatch* batch) {
  if (start_.cause != HistoryStart::Cause::kNone) start_.Write(child_range_id, batch);
  if (empty()) return;
  storage::v1::Window row = state_->row;
  if (row.indexed_since() != 0) row.set_indexed_since(floor);
  WriteRow(child_range_id, row, batch);
  state_->ForgetRows();
}

void Window::Merge(const RangeScope& scope, const Window& right, uint64_t right_floor,
                   IndexedBatch* batch) {
  // Neither start is pending, because both ranges have applied a step of the merge.
  if (right.start_.version > start_.version) SetStart(scope.range_id, right.start_, batch);
  if (empty() && right.empty()) return;
  // The later `since` would not do: a closed window has none, and garbage above it may be gone.
  const uint64_t since = std::max(Horizon(scope.floor), right.Horizon(right_floor));
  storage::v1::Window& row = Edit().row;
  row.set_since(since);
  if (indexed_since() != 0 || right.indexed_since() != 0)
    row.set_indexed_since(std::max(scope.floor, right_floor));
  if (!right.empty()) {
    const storage::v1::Window& other = right.state_->row;
    row.set_retention_ms(std::max(row.retention_ms(), other.retention_ms()));
    row.set_history_until(std::max(row.history_until(), other.history_until()));
    row.set_expiring_until(std::max(row.expiring_until(), other.expiring_until()));
    JoinHolds(other, &row);
    row.set_seal(std::max(row.seal(), other.seal()));
    row.set_ended_before(std::max(row.ended_before(), other.ended_before()));
    row.set_ended_until(std::max(row.ended_until(), other.ended_until()));
  }
  state_->ForgetRows();
  Save(scope.range_id, batch);
}

void Window::Drop(uint64_t range_id, IndexedBatch* batch) {
  if (empty()) return;
  if (indexed_since() != 0 && state_->row.history_until() != 0) TrimChangeIndex(range_id, batch);
  batch->Delete(RangeRowKey(range_id, kWindowRow));
  state_.reset();
}

WindowState& Window::Edit() {
  if (empty()) state_ = std::make_unique<WindowState>();
  return *state_;
}

void Window::Save(uint64_t range_id, IndexedBatch* batch) {
  const storage::v1::Window& row = state_->row;
  if (row.retention_ms() == 0 && row.holds().empty() && row.history_until() == 0 &&
      row.expiring_until() == 0 && row.ended_before() == 0 && row.seal() == 0) {
    Drop(range_id, batch);
  } else {
    WriteRow(range_id, row, batch);
  }
}

}  // namespace rasputin::kv
