// Implements rasputin/leases.h over the LeaseKeeper of the C++ client.
//
// The keeper's threads renew the lease and watch its time.

#include <chrono>
#include <memory>
#include <utility>
#include <vector>

#include "client/c/src/call.h"
#include "client/c/src/cursor.h"
#include "client/c/src/views.h"
#include "client/lease_keeper.h"
#include "client/status.h"

struct rasputin_lease {
  bool IsInherited() const { return !client.clients->forks.Check().ok(); }

  rasputin_client client;  // It shares what the program's client owns.
  std::unique_ptr<rasputin::client::LeaseKeeper> keeper;
};

struct rasputin_lease_list
    : rasputin::client::c::Cursor<rasputin::lease::v1::ListResponse, rasputin_listed_lease> {
  using Cursor::Cursor;
};

namespace rasputin::client::c {
namespace {

using HeldLeaseInfo = Held<rasputin_lease_info, lease::v1::GetResponse>;

rasputin_error* HandOverLease(const Call& call, const rasputin_client& client,
                              absl::StatusOr<std::unique_ptr<LeaseKeeper>> keeper,
                              rasputin_lease** lease) {
  if (!keeper.ok()) return call.End(keeper.status());
  *lease = new rasputin_lease{client, *std::move(keeper)};
  return nullptr;
}

void UnpackLeases(const lease::v1::ListResponse& page, Lists* /*lists*/,
                  std::vector<rasputin_listed_lease>* leases) {
  for (const lease::v1::ListedLease& one : page.leases()) {
    leases->push_back({one.lease_id(), static_cast<int64_t>(one.ttl_ms()), one.user().c_str(), {}});
  }
}

}  // namespace

extern "C" {

rasputin_error* rasputin_lease_grant(rasputin_client* client, int64_t ttl_ms,
                                     const rasputin_call_options* options,
                                     rasputin_lease** lease) noexcept {
  Call call(client, options);
  call.Out(lease, "the place for the lease");
  const std::chrono::milliseconds ttl(call.NotNegative(ttl_ms, "the time to live"));
  if (rasputin_error* error = call.Begin()) return error;
  return HandOverLease(call, *client, LeaseKeeper::Grant(&call.clients().keys, ttl, call.options()),
                       lease);
}

rasputin_error* rasputin_lease_keep(rasputin_client* client, uint64_t id,
                                    const rasputin_call_options* options,
                                    rasputin_lease** lease) noexcept {
  Call call(client, options);
  call.Out(lease, "the place for the lease");
  call.NotZero(id, "the lease");
  if (rasputin_error* error = call.Begin()) return error;
  return HandOverLease(call, *client, LeaseKeeper::Keep(&call.clients().keys, id, call.options()),
                       lease);
}

uint64_t rasputin_lease_id(const rasputin_lease* lease) noexcept {
  return lease == nullptr ? 0 : lease->keeper->id();
}

rasputin_error* rasputin_lease_wait_for_loss(const rasputin_lease* lease,
                                             int64_t wait_ms) noexcept {
  Arguments arguments;
  arguments.NotNull(lease, "the lease");
  const std::chrono::steady_clock::time_point until = arguments.EndOfWait(wait_ms);
  if (!arguments.status().ok()) return NewError(arguments.status());
  if (lease->IsInherited()) return NewError(lease->client.clients->forks.Check());
  if (wait_ms > 0) lease->keeper->lost().Await(until);
  return NewError(lease->keeper->status());
}

void rasputin_lease_abandon(rasputin_lease* lease) noexcept {
  if (lease == nullptr || lease->IsInherited()) return;
  lease->keeper->GiveUp(absl::CancelledError("the owner has given the client lease up"));
}

rasputin_error* rasputin_lease_revoke(rasputin_lease* lease,
                                      const rasputin_call_options* options) noexcept {
  rasputin_lease_abandon(lease);
  if (lease == nullptr) return NewError(InvalidRequestError("the lease must not be null"));
  return rasputin_lease_revoke_id(&lease->client, lease->keeper->id(), options);
}

void rasputin_lease_free(rasputin_lease* lease) noexcept {
  if (lease != nullptr && !lease->IsInherited()) delete lease;
}

rasputin_error* rasputin_lease_revoke_id(rasputin_client* client, uint64_t id,
                                         const rasputin_call_options* options) noexcept {
  Call call(client, options);
  call.NotZero(id, "the lease");
  if (rasputin_error* error = call.Begin()) return error;
  return call.End(call.keys().RevokeLease(id), Effect::kWrites);
}

rasputin_error* rasputin_lease_describe(rasputin_client* client, uint64_t id,
                                        const rasputin_call_options* options,
                                        rasputin_lease_info** info) noexcept {
  Call call(client, options);
  call.Out(info, "the place for the description");
  call.NotZero(id, "the lease");
  if (rasputin_error* error = call.Begin()) return error;
  absl::StatusOr<lease::v1::GetResponse> response = call.keys().GetLease(id);
  if (!response.ok()) return call.End(response.status());
  auto* const held = new HeldLeaseInfo(*std::move(response));
  held->ttl_ms = static_cast<int64_t>(held->message.ttl_ms());
  held->remaining_ms = static_cast<int64_t>(held->message.remaining_ms());
  held->lists.Add(held->message.keys(), &held->keys, &held->key_count,
                  [](const lease::v1::LeasedKey& key) {
                    return rasputin_leased_key{key.collection().c_str(), ViewOf(key.key())};
                  });
  held->more_keys = held->message.more_keys();
  held->user = held->message.user().c_str();
  *info = held;
  return nullptr;
}

void rasputin_lease_info_free(rasputin_lease_info* info) noexcept { HeldLeaseInfo::Free(info); }

rasputin_error* rasputin_lease_list_open(rasputin_client* client,
                                         const rasputin_call_options* options,
                                         rasputin_lease_list** list) noexcept {
  auto cursor = std::make_unique<rasputin_lease_list>(client, options);
  Call& call = cursor->call;
  call.Out(list, "the place for the list");
  if (rasputin_error* error = call.Begin()) return error;
  const auto fetch = [&call, request = lease::v1::ListRequest(),
                      more = true](lease::v1::ListResponse* page) mutable -> absl::StatusOr<bool> {
    if (!more) return false;
    absl::StatusOr<lease::v1::ListResponse> found = call.keys().ListLeases(request);
    if (!found.ok()) return found.status();
    *page = *std::move(found);
    request.set_after(page->next_after());
    more = page->next_after() != 0;
    return true;
  };
  cursor->Start(fetch, UnpackLeases);
  *list = cursor.release();
  return nullptr;
}

rasputin_error* rasputin_lease_list_next(rasputin_lease_list* list,
                                         const rasputin_listed_lease** lease) noexcept {
  return rasputin_lease_list::Next(list, lease);
}

void rasputin_lease_list_free(rasputin_lease_list* list) noexcept { FreeHandle(list); }

}  // extern "C"
}  // namespace rasputin::client::c
