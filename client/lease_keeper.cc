// See lease_keeper.h.

#include "client/lease_keeper.h"

#include <time.h>

#include <algorithm>
#include <mutex>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/internal/fork_guard.h"
#include "client/internal/quiet_thread.h"

namespace rasputin::client {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::nanoseconds;
// It counts from the start of the machine, and includes the time of a suspension.
using Uptime = nanoseconds;

// Waits do not count a suspension of the machine, so none is longer than this.
constexpr nanoseconds kSleepMax = std::chrono::seconds(1);
constexpr int kFirstRenewalsMax = 3;
constexpr std::chrono::milliseconds kDiscardTimeMax = std::chrono::seconds(2);

nanoseconds UptimeNow() {
  timespec now = {};
  clock_gettime(CLOCK_BOOTTIME, &now);
  return std::chrono::seconds(now.tv_sec) + nanoseconds(now.tv_nsec);
}

// The last tenth covers the difference between clock rates, and lets the owner stop his work.
nanoseconds TrustedPart(nanoseconds ttl) { return ttl - ttl / 10; }
nanoseconds RenewalInterval(nanoseconds ttl) { return ttl / 3; }

}  // namespace

class LeaseKeeper::Impl {
 public:
  Impl(Client* client, uint64_t id, std::chrono::milliseconds ttl, Uptime sent);
  ~Impl();

  // The callers of `status` and `GiveUp` must ask this first.
  absl::Status Usable() const { return fork_guard_.Check(); }
  Client* client() const { return client_; }
  uint64_t id() const { return id_; }
  absl::Status status() const;
  const Cancellation& lost() const { return lost_; }
  void GiveUp(const absl::Status& reason);

 private:
  // Returns the time that is left, which is 0 once the lease is given up.
  nanoseconds TimeLeft() const;
  nanoseconds TimeLeftLocked() const;
  // Leaves it to the alarm to cancel `lost_`, whose hooks may cancel the client in turn.
  void End(const absl::Status& reason);
  void Renew();
  void WatchTime();

  const ForkGuard fork_guard_;
  Client* const client_;
  const uint64_t id_;
  const nanoseconds ttl_;
  Cancellation lost_;
  Cancellation ended_;  // It wakes the alarm.
  mutable std::mutex mutex_;
  Uptime renewed_;           // The last answered renewal was sent then.
  absl::Status last_error_;  // It is that of the last renewal.
  absl::Status given_up_;
  const Cancellation::Hook client_cancelled_;
  std::thread renewer_;
  std::thread alarm_;
};

absl::StatusOr<std::unique_ptr<LeaseKeeper>> LeaseKeeper::Grant(Client* client,
                                                                std::chrono::milliseconds ttl,
                                                                const CallOptions& call) {
  const Uptime sent = UptimeNow();
  const absl::StatusOr<uint64_t> id = client->With(call).GrantLease(ttl);
  if (!id.ok()) return id.status();
  if (UptimeNow() - sent > RenewalInterval(ttl)) return Keep(client, *id, call);
  return std::unique_ptr<LeaseKeeper>(
      new LeaseKeeper({new Impl(client, *id, ttl, sent), ForkGuard()}));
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
    return std::unique_ptr<LeaseKeeper>(
        new LeaseKeeper({new Impl(client, lease_id, *ttl, sent), ForkGuard()}));
  }
}

LeaseKeeper::LeaseKeeper(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
LeaseKeeper::~LeaseKeeper() = default;

uint64_t LeaseKeeper::id() const { return impl_->id(); }

absl::Status LeaseKeeper::status() const {
  const absl::Status usable = impl_->Usable();
  return usable.ok() ? impl_->status() : usable;
}

const Cancellation& LeaseKeeper::lost() const {
  if (impl_->Usable().ok()) return impl_->lost();
  static auto* const inherited = new Cancellation();
  inherited->Cancel();
  return *inherited;
}

void LeaseKeeper::GiveUp(const absl::Status& reason) {
  if (impl_->Usable().ok()) impl_->GiveUp(reason);
}

absl::Status LeaseKeeper::Revoke(const CallOptions& call) {
  GiveUp(absl::CancelledError("the owner has revoked the client lease"));
  return impl_->client()->With(call).RevokeLease(id());
}

void LeaseKeeper::Discard() {
  const Cancellation never;
  Revoke({std::min(kDiscardTimeMax, impl_->client()->options().deadline), &never}).IgnoreError();
}

absl::Status LeaseKeeper::Explain(const absl::Status& not_found, const WaitOptions& wait) {
  const absl::Status renewal = impl_->client()->KeepLeaseAlive(id(), wait).status();
  if (absl::IsNotFound(renewal)) GiveUp(renewal);
  return renewal.ok() || absl::IsNotFound(renewal) ? not_found : renewal;
}

LeaseKeeper::Impl::Impl(Client* client, uint64_t id, std::chrono::milliseconds ttl, Uptime sent)
    : client_(client),
      id_(id),
      ttl_(ttl),
      renewed_(sent),
      client_cancelled_(client->cancellation(),
                        [this] { End(absl::CancelledError("the client was cancelled")); }),
      renewer_(StartQuietThread("lease-renewer", [this] { Renew(); })),
      alarm_(StartQuietThread("lease-alarm", [this] { WatchTime(); })) {}

LeaseKeeper::Impl::~Impl() {
  GiveUp(absl::CancelledError("the client lease is no longer kept alive"));
  renewer_.join();
  alarm_.join();
}

nanoseconds LeaseKeeper::Impl::TimeLeft() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return TimeLeftLocked();
}

nanoseconds LeaseKeeper::Impl::TimeLeftLocked() const {
  if (!given_up_.ok()) return {};
  return std::max(renewed_ + TrustedPart(ttl_) - UptimeNow(), nanoseconds());
}

absl::Status LeaseKeeper::Impl::status() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!given_up_.ok() || TimeLeftLocked().count() > 0) return given_up_;
  return absl::DeadlineExceededError(absl::StrCat(
      "client lease ", id_,
      " was not renewed in time and may end; stop what it protects, and grant a new one",
      last_error_.ok() ? "" : "; the last error: ", last_error_.message()));
}

void LeaseKeeper::Impl::GiveUp(const absl::Status& reason) {
  End(reason);
  lost_.Cancel();
}

void LeaseKeeper::Impl::End(const absl::Status& reason) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    given_up_.Update(reason);
  }
  ended_.Cancel();
}

void LeaseKeeper::Impl::Renew() {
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

void LeaseKeeper::Impl::WatchTime() {
  for (nanoseconds left = TimeLeft(); left.count() > 0; left = TimeLeft()) {
    ended_.Await(Clock::now() + std::min(left, kSleepMax));
  }
  GiveUp(status());
}

}  // namespace rasputin::client
