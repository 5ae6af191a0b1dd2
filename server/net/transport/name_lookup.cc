// Implements name_lookup.h. It polls, because the resolver's thread may outlive the queue.

#include "server/net/transport/name_lookup.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "api/route/host_port.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr consensus::Duration kLookIntervalMin = std::chrono::milliseconds(1);
constexpr consensus::Duration kLookIntervalMax = std::chrono::milliseconds(50);

}  // namespace

NameLookup::NameLookup(HostResolver* resolver, std::string target, consensus::Duration timeout,
                       std::function<void(Result)> done)
    : Watcher(/*urgent=*/true),
      target_(std::move(target)),
      began_(Now()),
      timeout_(timeout),
      done_(std::move(done)) {
  const std::optional<api::HostPort> where = api::SplitHostPort(target_);
  if (where.has_value()) answer_ = resolver->Ask(*where);
}

void NameLookup::OnReady(uint32_t) {
  if (!answer_.valid()) return End(absl::InvalidArgumentError("it is not HOST:PORT"));
  if (HostResolver::HasCome(answer_)) return End(answer_.get().result);
  const consensus::Duration waited = Now() - began_;
  if (waited >= timeout_) return End(absl::DeadlineExceededError("no name server has answered"));
  WakeAt(Now() + std::clamp<consensus::Duration>(waited / 4, kLookIntervalMin, kLookIntervalMax));
}

void NameLookup::End(const Result& result) {
  Remove();
  if (result.ok()) return done_(result);
  done_(absl::Status(result.status().code(),
                     absl::StrCat("cannot look up ", target_, ": ", result.status().message(),
                                  " (check the name, and DNS on this machine)")));
}

}  // namespace rasputin::server
