// A range's window: the span of versions for which it keeps replaced and deleted values [T-6].
//
// The object mirrors the range's window row, and every method that changes it also writes the row.
// It is empty while the range has no protected timestamp, retention, history or expiring row. It
// also keeps the start of the history [T-40], which has a row of its own. Only the versions of
// commands move it, so all replicas agree. Not thread-safe.

#ifndef RASPUTIN_KV_HISTORY_WINDOW_H_
#define RASPUTIN_KV_HISTORY_WINDOW_H_

#include <cstdint>
#include <memory>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/history/history_start.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::kv {

struct WindowState;  // See window_state.h, which only kv/history includes.

class Window {
 public:
  Window();
  Window(Window&&) noexcept;
  Window& operator=(Window&&) noexcept;
  ~Window();

  // Reads the range's window row. Fails with DATA_LOSS or an error of the engine.
  absl::Status Load(uint64_t range_id, const Engine& engine);

  // Returns a window with the same row and start, but without the forecasts of garbage.
  Window Copy() const;

  bool empty() const { return state_ == nullptr; }
  // Returns whether a command with this version keeps history.
  bool IsOpen(uint64_t version) const { return !empty() && IsHeld(version); }
  // Returns whether somebody may need each sample of that command in a changed cell [C-52].
  bool HasPromptReader(uint64_t version) const;
  // Returns the lowest version at which a range with this floor can be read [T-7]. It never falls.
  uint64_t Horizon(uint64_t floor) const;
  // [T-121] Returns whether a command with this version adds to the change index.
  bool Indexes(uint64_t version) const { return indexed_since() != 0 && IsOpen(version); }
  // The change index has every change above this version and the horizon. 0 means none.
  uint64_t indexed_since() const;
  uint64_t retention_ms() const;
  // [T-92] Returns whether a restore has stopped the writes.
  bool IsSealed() const;
  // Returns the encoded storage.v1.CloseResult of a range with this floor.
  absl::Cord Describe(uint64_t floor) const;

  const HistoryStart& start() const { return start_; }
  void SetStart(uint64_t range_id, const HistoryStart& start, IndexedBatch* batch);

  // Writes a copy for the child of a split, which loads it once the batch is written. Do not call
  // it for a child that begins another collection.
  void Split(uint64_t child_range_id, uint64_t floor, IndexedBatch* batch);
  // Joins the window of the right neighbour, which froze at `right_floor`. `scope` is that of this
  // range before the merge. Do not call it if the neighbour belongs to a dropped collection.
  void Merge(const RangeScope& scope, const Window& right, uint64_t right_floor,
             IndexedBatch* batch);
  // Deletes the window of a range whose data is deleted.
  void Drop(uint64_t range_id, IndexedBatch* batch);

  // The rest serves kv/history. state() is null if the window is empty.
  WindowState* state() { return state_.get(); }
  const WindowState* state() const { return state_.get(); }
  // Returns the state, which it creates if need be. Save must follow a change of its row.
  WindowState& Edit();
  // Writes the row, or deletes row and state if they have nothing left to say.
  void Save(uint64_t range_id, IndexedBatch* batch);

 private:
  bool IsHeld(uint64_t version) const;

  std::unique_ptr<WindowState> state_;
  HistoryStart start_;
};

// Returns the range's horizon, also for a scope without a window.
inline uint64_t HorizonOf(const RangeScope& scope) {
  return scope.window == nullptr ? scope.floor : scope.window->Horizon(scope.floor);
}

// Returns the start of the range's history, also for a scope without a window.
inline HistoryStart StartOf(const RangeScope& scope) {
  return scope.window == nullptr ? HistoryStart() : scope.window->start();
}

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_HISTORY_WINDOW_H_
