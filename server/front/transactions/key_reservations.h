// Keeps blind writes off a key for a moment, so that a transaction which reads it can commit
// [T-71].
//
// A write is blind if it does not compare its key. Reservations live in the memory of the key's
// leader, and safety does not depend on them. Keys are full keys. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_KEY_RESERVATIONS_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_KEY_RESERVATIONS_H_

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "range/types/request.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

class KeyReservations {
 public:
  // A transaction has lost the key in spite of its turn, after running for `ran_for`.
  void OnLoss(Instant now, const std::string& key, Duration ran_for);
  // A turn on the key has served its purpose.
  void OnSuccess(Instant now, const std::string& key, bool others_wait);

  // Returns the answer that makes the sender try again, if the request has to stay out.
  std::optional<range::Response> Defer(Instant now, const range::RangeRequest& request);

 private:
  struct Reservation {
    Instant began;
    Instant ends;
    // Blind writes get as much time as they have lost, before the key can be reserved again.
    Instant ForgottenAt() const;
  };

  bool IsReserved(Instant now, absl::string_view key) const;
  bool WritesReservedKey(Instant now, const range::RangeRequest& request) const;

  std::map<std::string, Reservation, std::less<>> reservations_;
  Instant next_sweep_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_KEY_RESERVATIONS_H_
