// See fork_guard.h.

#include "client/internal/fork_guard.h"

#include <grpc/grpc.h>
#include <pthread.h>

#include <atomic>
#include <cstdlib>

#include "absl/strings/numbers.h"
#include "client/internal/fork_count.h"
#include "client/status.h"

namespace rasputin::client {
namespace {

// These two hold the ForkCount of a process, or 0.
std::atomic<uint64_t> grpc_started_in{0};
std::atomic<uint64_t> hooks_ran_in{0};
std::atomic<bool> grpc_ran_at_fork{false};

bool GrpcIsInherited() {
  const uint64_t starter = grpc_started_in.load(std::memory_order_relaxed);
  return starter != 0 && starter != ForkCount();
}

// The question takes a lock of gRPC, so only the parent can ask it.
void BeforeFork() {
  grpc_ran_at_fork = GrpcIsInherited() || grpc_is_initialized() != 0;
  if (grpc_ran_at_fork) NoteUseOfGrpc();
}

void InChildOfFork() {
  if (!grpc_ran_at_fork) grpc_started_in = 0;
  hooks_ran_in = ForkCount();
}

bool GrpcSupportsForks() {
  const char* const text = std::getenv("GRPC_ENABLE_FORK_SUPPORT");
  bool enabled = false;
  return text != nullptr && absl::SimpleAtob(text, &enabled) && enabled;
}

}  // namespace

void NoteUseOfGrpc() {
  uint64_t none = 0;
  grpc_started_in.compare_exchange_strong(none, ForkCount());
}

absl::Status ThreadGuard::Check() const {
  if (!IsInherited()) return absl::OkStatus();
  return UnmetConditionError(
      "this object was made before a fork, and its threads are in the parent; make it in the "
      "child");
}

ForkGuard::ForkGuard() : forks_(ForkCount()) {
  [[maybe_unused]] static const int kWatched = pthread_atfork(BeforeFork, nullptr, InChildOfFork);
}

absl::Status ForkGuard::Check() const {
  if (!GrpcIsInherited()) return absl::OkStatus();
  if (forks_ == ForkCount() && hooks_ran_in == forks_ && GrpcSupportsForks()) {
    return absl::OkStatus();
  }
  return UnmetConditionError(
      "this process was forked while gRPC was running, and cannot use it; fork before the first "
      "call of any client, or start the child with exec");
}

}  // namespace rasputin::client
