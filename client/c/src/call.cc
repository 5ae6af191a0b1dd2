// See call.h.

#include "client/c/src/call.h"

namespace rasputin::client::c {

Call::Call(const rasputin_client* client, const rasputin_call_options* options) {
  NotNull(client, "the client");
  if (client != nullptr) clients_ = client->clients;
  const rasputin_call_options& given = Options(options);
  if (given.timeout_ms != 0) options_.deadline = Timeout(given.timeout_ms, "the timeout", {});
  if (given.cancellation != nullptr) cancellation_ = given.cancellation->shared;
}

rasputin_error* Call::Begin() {
  if (!status().ok()) return NewError(status());
  if (IsInherited()) return NewError(clients_->forks.Check());
  options_.cancellation = either_.emplace(&clients_->closed, cancellation_.get()).get();
  return Interruption();
}

rasputin_error* Call::Interruption() const {
  if (IsInherited()) return NewError(clients_->forks.Check());
  if (!options_.cancellation->cancelled()) return nullptr;
  return End(absl::CancelledError(clients_->closed.cancelled()
                                      ? "the client is closed; make a new one"
                                      : "the caller has cancelled the call"));
}

rasputin_error* Call::End(const absl::Status& status, Effect effect) const {
  rasputin_error* const error = NewError(status, effect);
  if (error != nullptr && (absl::IsCancelled(status) || error->outcome_unknown)) {
    error->cancelled = options_.cancellation->cancelled();
  }
  return error;
}

}  // namespace rasputin::client::c
