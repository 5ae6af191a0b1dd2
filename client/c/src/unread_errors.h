// Keeps the errors of a pipeline that the program has not read, in bounded memory [L-39].
//
// Beyond a number of them it keeps one more, which stands for the rest. Thread-safe.

#ifndef RASPUTIN_CLIENT_C_SRC_UNREAD_ERRORS_H_
#define RASPUTIN_CLIENT_C_SRC_UNREAD_ERRORS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>

#include "absl/strings/str_cat.h"
#include "client/c/src/errors.h"

namespace rasputin::client::c {

class UnreadErrors {
 public:
  // Copies the error, and returns its number.
  uint64_t Keep(const rasputin_error& error) {
    const std::lock_guard<std::mutex> lock(mutex_);
    ++count_;
    if (kept_.size() < kKeptMax) {
      kept_[++newest_] = CopyOfError(error);
      return newest_;
    }
    if (rest_ == nullptr || (error.outcome_unknown && !rest_->outcome_unknown)) {
      rest_ = CopyOfError(error);
    }
    return ++newest_;
  }

  void Forget(uint64_t number) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (number <= reported_ || number > newest_) return;
    if (kept_.erase(number) != 0 || count_ > kept_.size()) --count_;
    if (count_ == kept_.size()) rest_.reset();
  }

  // Returns the first error with the number of the others, and forgets them all. An unknown outcome
  // comes first, because a refusal would say that nothing was written.
  OwnedError Take() {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (count_ == 0) return nullptr;
    if (rest_ != nullptr) kept_[newest_ + 1] = std::move(rest_);
    auto first = std::find_if(kept_.begin(), kept_.end(),
                              [](const auto& one) { return one.second->outcome_unknown; });
    if (first == kept_.end()) first = kept_.begin();
    OwnedError error = CopyOfError(
        *first->second,
        count_ == 1 ? "" : absl::StrCat(" (", count_ - 1, " further operations have failed)"));
    kept_.clear();
    count_ = 0;
    reported_ = newest_;
    return error;
  }

 private:
  static constexpr size_t kKeptMax = 1024;

  std::mutex mutex_;
  std::map<uint64_t, OwnedError> kept_;
  OwnedError rest_;
  uint64_t count_ = 0;
  uint64_t newest_ = 0;
  uint64_t reported_ = 0;  // The numbers up to this one are forgotten.
};

}  // namespace rasputin::client::c

#endif  // RASPUTIN_CLIENT_C_SRC_UNREAD_ERRORS_H_
