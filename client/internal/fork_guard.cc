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

std::atomic<bool> grpc_ran_at_fork{false};
std::atomic<bool> grpc_is_inherited{false};

// The question takes a lock of gRPC, so only the parent can ask it.
void BeforeFork() { grpc_ran_at_fork = grpc_is_inherited || grpc_is_initialized() != 0; }
void InChildOfFork() { grpc_is_inherited = grpc_ran_at_fork.load(); }

bool GrpcSupportsForks() {
  const char* const text = std::getenv("GRPC_ENABLE_FORK_SUPPORT");
  bool enabled = false;
  return text != nullptr && absl::SimpleAtob(text, &enabled) && enabled;
}

}  // namespace

ForkGuard::ForkGuard() : forks_(ForkCount()) {
  [[maybe_unused]] static const int kWatched = pthread_atfork(BeforeFork, nullptr, InChildOfFork);
}

absl::Status ForkGuard::Check() const {
  if (!grpc_is_inherited || (forks_ == ForkCount() && GrpcSupportsForks())) return absl::OkStatus();
  return UnmetConditionError(
      "this process was forked while gRPC was running, and cannot use it; fork before the first "
      "call of any client, or start the child with exec");
}

}  // namespace rasputin::client
