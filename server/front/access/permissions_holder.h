// Holds a node's present copy of the permissions.
//
// Whoever follows the meta range feeds it, and the executors read it. All methods are thread-safe.
// A reader keeps its own pointer, and takes the lock only when `generation` has changed.

#ifndef RASPUTIN_SERVER_FRONT_ACCESS_PERMISSIONS_HOLDER_H_
#define RASPUTIN_SERVER_FRONT_ACCESS_PERMISSIONS_HOLDER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>

#include "absl/strings/string_view.h"
#include "rasputin/storage/v1/access.pb.h"
#include "server/front/access/permissions.h"

namespace rasputin::server {

class PermissionsHolder {
 public:
  // Names a function that the first Set calls at its end. No Set may run meanwhile.
  void OnFirstCopy(std::function<void()> notify) { on_first_copy_ = std::move(notify); }

  // Replaces the copy, whatever its revision. Every check that begins afterwards sees the new one.
  // The calling thread indexes the book. An empty book is a copy too: it says that nobody is known.
  void Set(storage::v1::AccessBook book);
  // Notes that the copy was the newest one at this time, in seconds since 1970-01-01 UTC. A
  // negative time says that the copy is outdated: only its refused keys count then.
  void Confirm(int64_t at_seconds) { confirmed_at_seconds_ = at_seconds; }

  // Returns null before the first Set.
  std::shared_ptr<const Permissions> Get() const;
  // Counts the calls of Set.
  uint64_t generation() const { return generation_; }
  // Returns 0 before the first Confirm.
  int64_t confirmed_at_seconds() const { return confirmed_at_seconds_; }
  // Returns false while there is no copy.
  bool IsRefused(absl::string_view key_id) const;

 private:
  std::function<void()> on_first_copy_;
  std::atomic<uint64_t> generation_{0};
  std::atomic<int64_t> confirmed_at_seconds_{0};
  mutable std::mutex mutex_;  // Guards `rights_`.
  std::shared_ptr<const Permissions> permissions_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ACCESS_PERMISSIONS_HOLDER_H_
