// Keeps the child of a fork away from a gRPC runtime that was running in its parent [L-4].
//
// The child lacks gRPC's threads and shares its sockets, so a call would hang or take the parent's
// answers. Even a destructor would shut the parent's connections down. gRPC's own support for forks
// has to be switched on for the whole process, and does nothing while another thread is in a call.
// A program that has switched it on may use the objects that it makes in the child. Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_FORK_GUARD_H_
#define RASPUTIN_CLIENT_INTERNAL_FORK_GUARD_H_

#include <cstdint>
#include <memory>
#include <new>

#include "absl/status/status.h"
#include "client/internal/fork_count.h"

namespace rasputin::client {

// It must be called before the library starts gRPC, because some forks run no hook that could ask.
void NoteUseOfGrpc();

// It must be made before the gRPC objects that it guards.
class ForkGuard {
 public:
  ForkGuard();

  // Returns FAILED_PRECONDITION if the owner must not touch gRPC in this process.
  absl::Status Check() const;
  // As a deleter, it abandons what must not be touched.
  template <typename T>
  void operator()(T* object) const {
    if (Check().ok()) delete object;
  }

 private:
  uint64_t forks_;
};

template <typename T>
using ForkGuarded = std::unique_ptr<T, ForkGuard>;

// Guards an object that has threads from its beginning, even if it has not used gRPC yet.
class ThreadGuard {
 public:
  bool IsInherited() const { return forks_ != ForkCount(); }
  // Returns FAILED_PRECONDITION in the child of a fork.
  absl::Status Check() const;

 private:
  const uint64_t forks_ = ForkCount();
};

// Replaces inherited objects by new ones. Their destructors would wait for the parent's threads.
template <typename... T>
void Abandon(T*... objects) {
  (new (objects) T(), ...);
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_FORK_GUARD_H_
