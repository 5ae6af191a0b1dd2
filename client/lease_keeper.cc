// See lease_keeper.h.

#include "client/lease_keeper.h"

#include <pthread.h>
#include <time.h>

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace rasputin::client {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::nanoseconds;

// Waits do not count a suspension of the machine, so none is longer than this.
constexpr nanoseconds kSleepMax = std::chrono::seconds(1);
constexpr int kFirstRenewalsMax = 3;

nanoseconds UptimeNow() {
  timespec now = {};
  clock_gettime(CLOCK_BOOTTIME, &now);
  return std::chrono::seconds(now.tv_sec) + nanoseconds(now.tv_nsec);
}

// The last tenth covers the difference between clock rates, and lets the owner stop his work.
nanoseconds TrustedPart(nanoseconds ttl) { return ttl - ttl / 10; }
nanoseconds RenewalInterval(nanoseconds ttl) { return ttl / 3; }

}  // namespace

absl::StatusOr<std::unique_ptr<LeaseKeeper>> LeaseKeeper::Grant(Client* client,
                                                                std::chrono::milliseconds ttl,
                                                                const CallOptions& call) {
  const Uptime sent = UptimeNow();
  const absl::StatusOr<uint64_t> id = client->With(call).GrantLease(ttl);
  if (!id.ok()) return id.status();
  if (UptimeNow() - sent > RenewalInterval(ttl)) return Keep(client, *id, call);
  return std::unique_ptr<LeaseKeeper>(new LeaseKeeper(client, *id, ttl, sent));
}

absl::StatusOr<std::unique_ptr<LeaseKeeper>> LeaseKeeper::Keep(Client* client, uint64_t lease_id,
                                                               const CallOptions& call) {
  for (int renewals = 1;; ++renewals) {
    const Uptime sent = UptimeNow();
    const absl::StatusOr<std::chrono::milliseconds> ttl =
        client->With(call).KeepLeaseAlive(lease_id);
    if (!ttl.ok()) return ttl.status();
    // A slow answer proves little, as when the call first had to find a node.
    if (UptimeNow() - sent > RenewalInterval(*ttl) && renewals < kFirstRenewalsMax) continue;
    return std::unique_ptr<LeaseKeeper>(new LeaseKeeper(client, lease_id, *ttl, sent));
  }
}

LeaseKeeper::LeaseKeeper(Client* client, uint64_t id, std::chrono::milliseconds ttl, Uptime sent)
    : client_(client),
      id_(id),
      ttl_(ttl),
      renewed_(sent),
      client_cancelled_(client->cancellation(),
                        [this] { GiveUp(absl::CancelledError("the client was cancelled")); }),
      renewer_([this] { Renew(); }),
      alarm_([this] { WatchTime(); }) {
  pthread_setname_np(renewer_.native_handle(), "lease-renewer");
  pthread_setname_np(alarm_.native_handle(), "lease-alarm");
}

LeaseKeeper::~LeaseKeeper() {
  GiveUp(absl::CancelledError("the client lease is no longer kept alive"));
  renewer_.join();
  alarm_.join();
}

nanoseconds LeaseKeeper::TimeLeft() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return TimeLeftLocked();
}

nanoseconds LeaseKeeper::TimeLeftLocked() const {
  if (!given_up_.ok()) return {};
  return std::max(renewed_ + TrustedPart(ttl_) - UptimeNow(), nanoseconds());
}

absl::Status LeaseKeeper::status() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!given_up_.ok() || TimeLeftLocked().count() > 0) return given_up_;
  return absl::DeadlineExceededError(absl::StrCat(
      "client lease ", id_,
      " was not renewed in time and may end; stop what it protects, and grant a new one",
      last_error_.ok() ? "" : "; the last error: ", last_error_.message()));
}

void LeaseKeeper::GiveUp(const absl::Status& reason) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    given_up_.Update(reason);
  }
  lost_.Cancel();
}

absl::Status LeaseKeeper::Revoke(const CallOptions& call) {
  GiveUp(absl::CancelledError("the owner has revoked the client lease"));
  return client_->With(call).RevokeLease(id_);
}

void LeaseKeeper::Renew() {
  const WaitOptions until_lost{&lost_};
  for (nanoseconds left = TimeLeft(); left.count() > 0; left = TimeLeft()) {
    const nanoseconds due_in = RenewalInterval(ttl_) - (TrustedPart(ttl_) - left);
    if (due_in.count() > 0) {
      until_lost.Pause(std::min(due_in, kSleepMax));
      continue;
    }
    const Uptime sent = UptimeNow();
    const absl::Status answer =
        client_->KeepLeaseAlive(id_, {&lost_, Clock::now() + left}).status();
    if (absl::IsNotFound(answer)) return GiveUp(answer);
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      // A late answer must not bring back a lease that the owner may have seen as lost.
      if (TimeLeftLocked().count() == 0) return;
      last_error_ = answer;
      if (answer.ok()) renewed_ = sent;
    }
    if (!answer.ok()) until_lost.Pause(std::min(ttl_ / 20, kSleepMax));
  }
}

void LeaseKeeper::WatchTime() {
  for (nanoseconds left = TimeLeft(); left.count() > 0; left = TimeLeft()) {
    lost_.Await(Clock::now() + std::min(left, kSleepMax));
  }
  GiveUp(status());
}

}  // namespace rasputin::client
