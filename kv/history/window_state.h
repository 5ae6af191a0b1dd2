// The contents of a Window.
//
// They have a header of their own so that the many users of window.h need no protobuf.

#ifndef RASPUTIN_KV_HISTORY_WINDOW_STATE_H_
#define RASPUTIN_KV_HISTORY_WINDOW_STATE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "kv/history/expiry_queue.h"
#include "kv/history/garbage_forecast.h"
#include "rasputin/storage/v1/history.pb.h"

namespace rasputin::kv {

struct WindowState {
  // Forgets what was known about the rows, so that a pass must count them again.
  void ForgetRows() {
    history.Reset();
    data.Reset();
    expiries.reset();
  }

  storage::v1::Window row;  // Only this is replicated.
  GarbageForecast history;
  GarbageForecast data;
  std::optional<ExpiryQueue> expiries;  // Only a leader with subscribers has this.
  bool is_disk_full = false;            // The leader has found no quorum with room [T-64].
  uint64_t steps_written = 0;           // See TakeStepsWritten.
  std::string sweep_next;  // The last pass has come as far as this key of the engine.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_HISTORY_WINDOW_STATE_H_
