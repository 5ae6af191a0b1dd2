// Keeps its thread from waiting for the engine's tables to be read from the disk.
//
// While an object lives, a read that needs the disk fails with UNAVAILABLE instead. That is no
// damage and no missing row. The caller asks `refused`, discards whatever it has computed, and has
// the read repeated by a thread that may wait. Only the innermost object of a thread is told.
// A get that succeeds is right, even if others were refused.

#ifndef RASPUTIN_KV_ENGINE_NO_WAIT_H_
#define RASPUTIN_KV_ENGINE_NO_WAIT_H_

namespace rasputin::kv {

class NoWait {
 public:
  NoWait() : outer_(current_) { current_ = this; }
  ~NoWait() { current_ = outer_; }
  NoWait(const NoWait&) = delete;
  NoWait& operator=(const NoWait&) = delete;

  bool refused() const { return refused_; }

  // The engine calls these.
  static bool active() { return current_ != nullptr; }
  static void Refuse() { current_->refused_ = true; }

 private:
  static inline thread_local NoWait* current_ = nullptr;

  NoWait* const outer_;
  mutable bool refused_ = false;  // Refuse changes it, also in an object that is declared const.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_NO_WAIT_H_
