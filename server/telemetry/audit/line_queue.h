// Decides which calls get a line of their own, counts the others, and holds the lines for the disk.
//
// README.md gives the limits and their reasons. Time is an argument, in microseconds since
// 1970-01-01 UTC. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_TELEMETRY_AUDIT_LINE_QUEUE_H_
#define RASPUTIN_SERVER_TELEMETRY_AUDIT_LINE_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <tuple>

#include "absl/status/status.h"
#include "server/telemetry/audit/access_line.h"

namespace rasputin::server {

class LineQueue {
 public:
  static constexpr size_t kBytesMax = 2 << 20;

  // Takes an admitted call.
  void AddCall(int64_t wall_us, const AccessLine& line);
  // Takes a call that is only counted, by principal, call, outcome and minute.
  void Count(int64_t wall_us, const AccessLine& line);
  // Turns all counts into lines without waiting for the end of the minute.
  void FlushCounts();
  // Removes and returns all lines, followed by a note if some were lost.
  std::string Take(int64_t wall_us);

  uint64_t lost_lines() const { return lost_; }

 private:
  static constexpr int kAllowanceMax = 1024;

  struct Group {
    AccessLine latest;  // Its count covers the calls that no line has reported yet.
    int64_t wall_us = 0;
  };

  void Advance(int64_t wall_us);
  void Push(const std::string& text, bool is_change);

  int64_t minute_ = 0;
  int groups_allowed_ = kAllowanceMax;
  int idle_calls_allowed_ = kAllowanceMax;  // These are admitted calls that changed nothing.
  std::map<std::tuple<std::string, std::string, absl::StatusCode>, Group> groups_;
  std::string lines_;
  uint64_t lost_ = 0;
  uint64_t lost_noted_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_AUDIT_LINE_QUEUE_H_
