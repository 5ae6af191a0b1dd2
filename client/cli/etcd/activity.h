// Learns how the programs of etcd pause between their writes and their renewals of leases.
//
// etcd does not say who writes, so each key, each directory and each lease counts as a program. A
// busy one then does not hide a slow one. The class keeps a bounded number of them, and is not
// thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_ETCD_ACTIVITY_H_
#define RASPUTIN_CLIENT_CLI_ETCD_ACTIVITY_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "absl/strings/string_view.h"

namespace rasputin::client::etcd {

class Activity {
 public:
  using Clock = std::chrono::steady_clock;

  // A cut-over does not wait for a program that pauses longer.
  static constexpr std::chrono::minutes kAwaitedPauseMax{2};

  void AddWrite(absl::string_view key, Clock::time_point now);
  // Takes what etcd has said of a lease between `asked` and `now`. Returns whether it was renewed
  // since the last time.
  bool AddLease(int64_t id, std::chrono::seconds granted, std::chrono::seconds left,
                Clock::time_point asked, Clock::time_point now);

  // Returns the time by which each program that still runs will have shown itself.
  Clock::time_point QuietAt() const { return quiet_at_; }
  // Returns the name of one that pauses too long for that, and may be pausing now, or "".
  std::string FindSlow(Clock::time_point now) const;

 private:
  struct Program {
    Clock::time_point last;
    Clock::duration longest_pause{};
    Clock::duration awaited_pause{};
  };
  using Programs = std::map<std::string, Program, std::less<>>;

  void Add(absl::string_view name, Clock::time_point now, Programs* programs);

  Programs keys_;
  Programs directories_;
  Programs leases_;
  Clock::time_point quiet_at_;
  Clock::time_point next_cleaning_;
};

}  // namespace rasputin::client::etcd

#endif  // RASPUTIN_CLIENT_CLI_ETCD_ACTIVITY_H_
