// Counts the memory that one unfinished answer takes of what all of them may have [E-10].
//
// A share returns its bytes when it is destroyed, which may be after the service has gone. The
// class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_KEYS_ANSWER_SHARE_H_
#define RASPUTIN_SERVER_FRONT_ETCD_KEYS_ANSWER_SHARE_H_

#include <cstdint>
#include <memory>
#include <utility>

namespace rasputin::server {

class AnswerShare {
 public:
  // This explains a refusal after Resize has failed.
  static constexpr char kNoRoom[] =
      "the answers under way at this node need more than their half of --client-memory-bytes: "
      "raise that flag, or list in pages";

  // All shares of a node have the same `free_bytes`.
  explicit AnswerShare(std::shared_ptr<uint64_t> free_bytes) : free_(std::move(free_bytes)) {}
  AnswerShare(const AnswerShare&) = delete;
  AnswerShare& operator=(const AnswerShare&) = delete;
  ~AnswerShare() { *free_ += held_; }

  // Makes the share hold so many bytes in all. Returns false and changes nothing if there is no
  // room for them.
  bool Resize(uint64_t bytes) {
    if (bytes > *free_ + held_ || bytes > kMessageBytesMax) return false;
    *free_ = *free_ + held_ - bytes;
    held_ = bytes;
    return true;
  }

 private:
  static constexpr uint64_t kMessageBytesMax = 2'000'000'000;  // Protobuf takes less than 2 GiB.

  const std::shared_ptr<uint64_t> free_;
  uint64_t held_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_KEYS_ANSWER_SHARE_H_
