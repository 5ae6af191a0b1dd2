// The recent changes of one interval in their order, from which its subscribers get responses.
//
// It holds every change between its first position and its end. It reads nothing and knows no
// subscriber. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CHANGES_CHANGE_LOG_H_
#define RASPUTIN_SERVER_FRONT_CHANGES_CHANGE_LOG_H_

#include <cstdint>
#include <deque>
#include <map>
#include <vector>

#include "absl/strings/cord.h"
#include "kv/changes/change.h"

namespace rasputin::server {

struct ChangeResponse {
  absl::Cord bytes;         // An encoded SubscribeResponse.
  kv::ChangePosition next;  // The subscriber stands here afterwards.
  uint64_t changes = 0;
  uint64_t highest_version = 0;  // No change and no checkpoint in it lies above this.
};

class ChangeLog {
 public:
  // The log adds its memory to `*node_bytes`, which must outlive it.
  ChangeLog(const kv::ChangePosition& from, uint64_t* node_bytes)
      : begin_(from), end_(from), node_bytes_(node_bytes) {}
  ~ChangeLog() { *node_bytes_ -= bytes_; }
  ChangeLog(const ChangeLog&) = delete;
  ChangeLog& operator=(const ChangeLog&) = delete;

  // Adds all changes from the former end to the new one.
  void Append(std::vector<kv::EncodedChange> changes, kv::ChangePosition end);
  // Drops the oldest changes before `position` until at most `bytes_max` are left.
  void Trim(const kv::ChangePosition& position, uint64_t bytes_max);

  const kv::ChangePosition& end() const { return end_; }
  bool Covers(const kv::ChangePosition& from) const { return !(from < begin_) && !(end_ < from); }
  // Returns whether a subscriber at `from` lacks a change, or the end of a partial version.
  bool HasNews(const kv::ChangePosition& from) const;
  // Returns the response for a position that is covered. SubscriptionOptions explains the sizes.
  // Subscribers at one position get the same bytes until the next Append or Trim.
  const ChangeResponse& ResponseAt(const kv::ChangePosition& from, uint64_t bytes_wanted,
                                   uint64_t bytes_max);

 private:
  kv::ChangePosition begin_;
  kv::ChangePosition end_;
  std::deque<kv::EncodedChange> changes_;
  uint64_t bytes_ = 0;
  uint64_t* const node_bytes_;
  std::map<kv::ChangePosition, ChangeResponse> responses_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CHANGES_CHANGE_LOG_H_
