// Gives the results of a long call one after the other, whenever its owner asks for the next.
//
// A reader that begins "now" has begun when it is opened [L-40]. Any other sends nothing before
// Begin or Next. A reader goes on at another node when its own fails. It may outlive the object
// that has opened it. Destroying it ends the call. It is not thread-safe, but another thread can
// end it through a Cancellation.

#ifndef RASPUTIN_CLIENT_READER_H_
#define RASPUTIN_CLIENT_READER_H_

#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace rasputin::client {

template <typename Item>
class Reader {
 public:
  Reader() = default;
  virtual ~Reader() = default;
  Reader(const Reader&) = delete;
  Reader& operator=(const Reader&) = delete;

  // Waits for the first item, and keeps it for Next. Returns the error that Next would give in its
  // place. Further calls do nothing else.
  absl::Status Begin() {
    if (!begun_ && !Fetch(&first_.emplace()).value_or(false)) first_.reset();
    return end_.has_value() ? end_->status() : absl::OkStatus();
  }

  // Waits for the next item and replaces `item` by it. Returns false at the end. After the end or
  // an error, it returns the same again.
  absl::StatusOr<bool> Next(Item* item) {
    if (!first_.has_value()) return Fetch(item);
    *item = *std::exchange(first_, std::nullopt);
    return true;
  }

  // Passes the remaining items to `take`, until that returns false.
  template <typename Take>
  absl::Status ForEach(const Take& take) {
    for (Item item;;) {
      const absl::StatusOr<bool> found = Next(&item);
      if (!found.value_or(false) || !take(item)) return found.status();
    }
  }

 private:
  // It is not called again after the end or an error.
  virtual absl::StatusOr<bool> Read(Item* item) = 0;

  absl::StatusOr<bool> Fetch(Item* item) {
    if (end_.has_value()) return *end_;
    begun_ = true;
    absl::StatusOr<bool> found = Read(item);
    if (!found.value_or(false)) end_ = found;
    return found;
  }

  bool begun_ = false;
  std::optional<Item> first_;
  std::optional<absl::StatusOr<bool>> end_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_READER_H_
