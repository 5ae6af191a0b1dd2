// Marks the gets of its thread as asking for rows that will be read again at once.
//
// Even a full cache keeps such a row, so that the tables are searched only once for it. Only the
// innermost object of a thread is told.

#ifndef RASPUTIN_KV_ENGINE_READ_AHEAD_H_
#define RASPUTIN_KV_ENGINE_READ_AHEAD_H_

#include <cstddef>

namespace rasputin::kv {

class ReadAhead {
 public:
  ReadAhead() : outer_(current_) { current_ = this; }
  ~ReadAhead() { current_ = outer_; }
  ReadAhead(const ReadAhead&) = delete;
  ReadAhead& operator=(const ReadAhead&) = delete;

  // This many rows were in no cache of the engine.
  size_t misses() const { return misses_; }

  // The engine calls these.
  static bool active() { return current_ != nullptr; }
  static void NoteMiss() { ++current_->misses_; }

 private:
  static inline thread_local ReadAhead* current_ = nullptr;

  ReadAhead* const outer_;
  mutable size_t misses_ = 0;  // NoteMiss changes it, also in an object that is declared const.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_READ_AHEAD_H_
