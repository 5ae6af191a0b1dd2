// Keeps other writes off keys for a moment, so that a slow transaction can commit [T-71].
//
// Reservations live in the memory of the keys' leader, and safety does not depend on them. Keys are
// full keys. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_KEY_RESERVATIONS_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_KEY_RESERVATIONS_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/types/span.h"
#include "range/types/request.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

class KeyReservations {
 public:
  // It covers a client's attempt of two seconds with its commit.
  static constexpr std::chrono::milliseconds kDurationMax{2250};

  // Returns for how long a transaction whose last attempt took `ran_ms` gets its keys.
  static Duration DurationFor(uint64_t ran_ms);

  // Reserves the key or the interval of `wanted` for the ticket with its number. Returns when to
  // ask again instead if others have it, or if writers are making up for lost time.
  std::optional<Duration> Reserve(Instant now, const storage::v1::TxnTurn& wanted);
  void Release(Instant now, uint64_t ticket);

  // Returns the answer that makes the sender try again, if the request has to stay out.
  std::optional<range::Response> Defer(Instant now, const range::RangeRequest& request);

 private:
  struct Reservation {
    // Writers get as much time as they have lost, before the keys can be reserved again.
    Instant ForgottenAt() const;

    std::string start;
    std::string end;
    bool shared = false;
    Instant ends;
    Instant defers_since = Instant::max();
    Instant wanted_until = Instant::min();  // A write that waits for other keys needs these too.
    std::set<uint64_t> tickets{};
  };

  void Forget(Instant now);
  // Returns true if one of the keys is reserved, and then notes that their write is deferred.
  bool Defers(Instant now, absl::Span<const std::string> keys);
  std::optional<range::Response> DeferPrepare(Instant now, const absl::Cord& body);

  std::vector<Reservation> reservations_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_KEY_RESERVATIONS_H_
