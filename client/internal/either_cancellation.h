// Joins two cancellations, such as that of a client and that of one call.
//
// Both may be null, and must outlive the object. Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_EITHER_CANCELLATION_H_
#define RASPUTIN_CLIENT_INTERNAL_EITHER_CANCELLATION_H_

#include <optional>

#include "client/cancellation.h"

namespace rasputin::client {

class EitherCancellation {
 public:
  EitherCancellation(const Cancellation* first, const Cancellation* second)
      : result_(first != nullptr ? first : second) {
    if (second == nullptr || second == result_) return;
    result_ = &joined_.emplace();
    first_hook_.emplace(first, [this] { joined_->Cancel(); });
    second_hook_.emplace(second, [this] { joined_->Cancel(); });
  }

  // Returns null if both are null.
  const Cancellation* get() const { return result_; }

 private:
  const Cancellation* result_;
  std::optional<Cancellation> joined_;
  std::optional<Cancellation::Hook> first_hook_;
  std::optional<Cancellation::Hook> second_hook_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_EITHER_CANCELLATION_H_
