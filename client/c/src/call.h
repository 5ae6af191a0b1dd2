// Joins one C call, iterator or pipeline to its client, its timeout and its cancellation.
//
// It shares the ownership of both, so programs may free their handles in any order. After Begin,
// its const methods are thread-safe.

#ifndef RASPUTIN_CLIENT_C_SRC_CALL_H_
#define RASPUTIN_CLIENT_C_SRC_CALL_H_

#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "client/admin.h"
#include "client/c/include/rasputin.h"
#include "client/c/src/arguments.h"
#include "client/c/src/errors.h"
#include "client/c/src/open_senders.h"
#include "client/c/src/partition_counts.h"
#include "client/call_options.h"
#include "client/cancellation.h"
#include "client/client.h"
#include "client/internal/either_cancellation.h"
#include "client/internal/fork_guard.h"
#include "client/log.h"
#include "client/objects.h"
#include "client/timeseries.h"

namespace rasputin::client::c {

// The C++ clients behind one C client. Each connects when it is first used.
struct Clients {
  explicit Clients(const ClientOptions& options)
      : keys(Client(options).With({std::nullopt, &closed})),
        log(options),
        objects(options),
        timeseries(options),
        admin(options) {}

  // Logs a failure that no call can return. `error` may be null.
  void Warn(const std::string& what, const OwnedError& error) const {
    if (error == nullptr) return;
    keys.options().logger.Write(ClientLogger::Severity::kWarning, what + ": " + error->message);
  }

  const ForkGuard forks;
  Cancellation closed;
  Client keys;  // Leases renew through it, and so end with `closed`.
  Log log;
  Objects objects;
  Timeseries timeseries;
  Admin admin;
  PartitionCounts partition_counts;
  OpenSenders senders;
  std::atomic<bool> closing{false};                  // Pipelines take no further operations.
  std::optional<std::chrono::milliseconds> timeout;  // It is set if the program has named one.
};

class Call : public Arguments {
 public:
  Call(const rasputin_client* client, const rasputin_call_options* options);
  // Takes the field `call` of `options`. Both arguments may be null.
  template <typename T>
  Call(const rasputin_client* client, const T* options)
      : Call(client, options == nullptr ? nullptr : &options->call) {}

  // Returns why the call must not be made. Only after null may the methods below be used.
  rasputin_error* Begin();

  Clients& clients() const { return *clients_; }
  const CallOptions& options() const { return options_; }
  // These are for what outlasts the call's cancellation, and ends only with the client.
  CallOptions lasting_options() const { return {options_.deadline, &clients_->closed}; }
  // Returns the timeout that the program has named for the call or its client, if any [L-19].
  std::optional<std::chrono::milliseconds> named_timeout() const {
    return options_.deadline.has_value() ? options_.deadline : clients_->timeout;
  }
  Client keys() const { return clients_->keys.With(options_); }
  Log log() const { return clients_->log.With(options_); }
  Objects objects() const { return clients_->objects.With(options_); }
  Timeseries timeseries() const { return clients_->timeseries.With(options_); }

  // Returns an error after a cancellation, after closing, and in the child of a fork.
  rasputin_error* Interruption() const;
  // Converts the status of a C++ call, and returns null for OK.
  rasputin_error* End(const absl::Status& status, Effect effect = Effect::kReads) const;
  // Returns whether a fork has left the call's locks and connections to another process [L-4].
  bool IsInherited() const { return !clients_->forks.Check().ok(); }

 private:
  std::shared_ptr<Clients> clients_;
  std::shared_ptr<Cancellation> cancellation_;
  std::optional<EitherCancellation> either_;
  CallOptions options_;
};

// Frees a handle that has a Call, unless that is inherited.
template <typename Handle>
void FreeHandle(Handle* handle) {
  if (handle != nullptr && !handle->call.IsInherited()) delete handle;
}

}  // namespace rasputin::client::c

struct rasputin_client {
  std::shared_ptr<rasputin::client::c::Clients> clients;
};

struct rasputin_cancellation {
  const rasputin::client::ForkGuard forks{};
  const std::shared_ptr<rasputin::client::Cancellation> shared =
      std::make_shared<rasputin::client::Cancellation>();
};

#endif  // RASPUTIN_CLIENT_C_SRC_CALL_H_
