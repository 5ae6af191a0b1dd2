// Knows the producers and pipelines of one client, so that closing it lets them finish [L-16].
//
// It holds no lock while it waits, because their callbacks may make and free others. Thread-safe.

#ifndef RASPUTIN_CLIENT_C_SRC_OPEN_SENDERS_H_
#define RASPUTIN_CLIENT_C_SRC_OPEN_SENDERS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "client/c/src/errors.h"

namespace rasputin::client::c {

class Sender {
 public:
  virtual ~Sender() = default;
  // Waits for what it has accepted, and returns a failure that no call has reported.
  virtual OwnedError Finish() = 0;

 private:
  friend class OpenSenders;
  uint64_t number_ = 0;
};

class OpenSenders {
 public:
  // Takes the sender over. It lives until Free, and until no Finish waits for it.
  void Add(Sender* sender) {
    const std::lock_guard<std::mutex> lock(mutex_);
    sender->number_ = ++added_;
    all_[added_].reset(sender);
  }

  // The sender may be the last owner of this object.
  void Free(Sender* sender) {
    std::shared_ptr<Sender> freed;
    const std::lock_guard<std::mutex> lock(mutex_);
    freed = std::move(all_.extract(sender->number_).mapped());
  }

  // Finishes all, and returns their failures.
  std::vector<OwnedError> Finish() {
    std::unique_lock<std::mutex> lock(mutex_);
    const auto senders = all_;
    lock.unlock();
    std::vector<OwnedError> failures;
    for (const auto& [number, sender] : senders) {
      if (OwnedError failure = sender->Finish()) failures.push_back(std::move(failure));
    }
    return failures;
  }

 private:
  std::mutex mutex_;
  uint64_t added_ = 0;
  std::map<uint64_t, std::shared_ptr<Sender>> all_;
};

}  // namespace rasputin::client::c

#endif  // RASPUTIN_CLIENT_C_SRC_OPEN_SENDERS_H_
