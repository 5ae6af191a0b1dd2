// Marks the iterators that its thread creates as reading their rows only once.
//
// Such an iterator adds nothing to the engine's caches, for as long as it lives and in whichever
// thread it moves. So the copy of a range does not push out what clients read.

#ifndef RASPUTIN_KV_ENGINE_ONE_PASS_H_
#define RASPUTIN_KV_ENGINE_ONE_PASS_H_

namespace rasputin::kv {

class OnePass {
 public:
  OnePass() { ++depth_; }
  ~OnePass() { --depth_; }
  OnePass(const OnePass&) = delete;
  OnePass& operator=(const OnePass&) = delete;

  // The engine calls this.
  static bool active() { return depth_ > 0; }

 private:
  static inline thread_local int depth_ = 0;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ONE_PASS_H_
