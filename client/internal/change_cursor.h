// Keeps the place of a subscription across its streams, so that each change is passed on once.
//
// It holds back the parts of a version until that is whole. It also remembers the changes that it
// has passed on above the mark, because a new stream repeats them. Not thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_CHANGE_CURSOR_H_
#define RASPUTIN_CLIENT_INTERNAL_CHANGE_CURSOR_H_

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <tuple>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "rasputin/change/v1/change.pb.h"

namespace rasputin::client {

class ChangeCursor {
 public:
  // `after` is that of the request. The remembered changes take about `bytes_max` at most.
  explicit ChangeCursor(uint64_t after, size_t bytes_max = 64 << 20)
      : mark_(after), bytes_max_(bytes_max) {}

  // Returns the mark at which a new stream begins, or an error if its repeats could not be
  // recognised.
  absl::StatusOr<uint64_t> BeginStream();
  // Turns a response of the stream into one for the user. Returns false if there is none yet.
  absl::StatusOr<bool> Take(change::v1::SubscribeResponse* response);
  // Stands for the mark. It is empty until a node has given one.
  const std::string& position() const { return position_; }

 private:
  // Returns false if the change was passed on before.
  bool IsNew(const change::v1::Change& change);
  void Forget();

  uint64_t mark_;
  std::string position_;
  const size_t bytes_max_;
  change::v1::SubscribeResponse held_;
  // Holds the version, key and position of each change.
  std::set<std::tuple<uint64_t, std::string, std::string>> ahead_;
  size_t ahead_bytes_ = 0;
  uint64_t unremembered_to_ = 0;  // This is the highest version that found no room in `ahead_`.
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_CHANGE_CURSOR_H_
