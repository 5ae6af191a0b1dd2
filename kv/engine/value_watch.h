// Learns of each separated value that its thread fails to read while the watch lives.
//
// Such a failure concerns one value and must not stop the store. State machines need not tell it
// from other errors: their caller sets up a watch, and discards their result if it saw a failure.
// Only the innermost watch of a thread is told.

#ifndef RASPUTIN_KV_ENGINE_VALUE_WATCH_H_
#define RASPUTIN_KV_ENGINE_VALUE_WATCH_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"

namespace rasputin::kv {

class ValueWatch {
 public:
  // Says when the thread may read blob files.
  enum class Files : uint8_t {
    kAlways,
    kIfInMemory,  // Otherwise the read fails, and the value is loaded in the background.
    kNever,
  };

  explicit ValueWatch(Files files = Files::kAlways) : files_(files), outer_(current_) {
    current_ = this;
  }
  ~ValueWatch() { current_ = outer_; }
  ValueWatch(const ValueWatch&) = delete;
  ValueWatch& operator=(const ValueWatch&) = delete;

  // Returns the first failure: DATA_LOSS for a damaged value, and UNAVAILABLE for one that cannot
  // be read just now.
  const absl::Status& failure() const { return failure_; }
  // These say which value that was. There must have been a failure.
  const std::string& key() const { return value_->first; }
  const ValueHead& name() const { return value_->second; }

  // The engine calls these.
  static Files files() { return current_ == nullptr ? Files::kAlways : current_->files_; }
  static void Report(const absl::Status& failure, absl::string_view key, const ValueHead& name) {
    if (current_ == nullptr || !current_->failure_.ok()) return;
    current_->failure_ = failure;
    current_->value_ = std::make_unique<std::pair<std::string, ValueHead>>(std::string(key), name);
  }

 private:
  static inline thread_local ValueWatch* current_ = nullptr;

  const Files files_;
  ValueWatch* const outer_;
  // Report changes these, also in a watch that is declared const.
  mutable absl::Status failure_;
  mutable std::unique_ptr<std::pair<std::string, ValueHead>> value_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_VALUE_WATCH_H_
