// A separated value that a job has failed to read, as the job's kv::ValueWatch saw it.
//
// A watch belongs to one thread. This plain value carries its news to a watch of the turn.

#ifndef RASPUTIN_RANGE_TYPES_UNREAD_VALUE_H_
#define RASPUTIN_RANGE_TYPES_UNREAD_VALUE_H_

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "kv/engine/engine.h"
#include "kv/engine/value_watch.h"

namespace rasputin::range {

struct UnreadValue {
  static std::optional<UnreadValue> SeenBy(const kv::ValueWatch& watch) {
    if (watch.failure().ok()) return std::nullopt;
    return UnreadValue{watch.failure(), watch.key(), watch.name()};
  }
  // Tells the innermost watch of the caller's thread.
  void Report() const { kv::ValueWatch::Report(failure, key, name); }

  absl::Status failure;
  std::string key;
  kv::ValueHead name;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_UNREAD_VALUE_H_
