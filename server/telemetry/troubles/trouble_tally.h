// Remembers the recent troubles of a node's clients, and says when they are more than a blip.
//
// A *trouble* is a call or a connection that fails, is refused or waits, without a fault of its
// own. The ports decide what counts. The tally's memory is bounded, and it is thread-safe.

#ifndef RASPUTIN_SERVER_TELEMETRY_TROUBLES_TROUBLE_TALLY_H_
#define RASPUTIN_SERVER_TELEMETRY_TROUBLES_TROUBLE_TALLY_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "consensus/core/types.h"

namespace rasputin::server {

struct Trouble {
  const char* reason = "";  // It is a literal, which labels the metric.
  std::string text;         // It holds no keys or values.
  std::string method = {};  // It is empty for a connection.
  // The rest is empty or 0 if it is not known.
  std::string collection = {};
  uint64_t collection_id = 0;
  uint64_t range_id = 0;
  uint64_t leader_store_id = 0;
};

// Returns whether troubles go on. Bit n says that there was one n seconds ago.
//
// They must have come on three occasions that are at least 5 s apart, without a pause of more than
// 20 s. So neither one failover counts nor two. They have ended after 10 s without any, or a little
// after their longest pause if that is later.
bool TroublesLast(uint64_t troubled_seconds);

class TroubleTally {
 public:
  // A further kind of trouble replaces the one that has been quiet for longest.
  static constexpr size_t kEntriesMax = 64;

  // The troubles that differ only in their ranges and in the numbers of their texts.
  struct Entry {
    Trouble last;
    uint64_t count = 0;
    consensus::Instant first_at;
    consensus::Instant last_at;
  };
  struct Summary {
    uint64_t troubled_seconds = 0;  // See TroublesLast.
    std::vector<Entry> entries;     // They cover the last 20 s. The most persistent come first.
  };

  // With a `count` of 0, a trouble goes on that was counted before.
  void Note(consensus::Instant now, Trouble trouble, uint64_t count = 1);
  Summary Summarize(consensus::Instant now);

 private:
  void AdvanceTo(consensus::Instant now);

  std::mutex mutex_;  // Guards the rest.
  int64_t second_ = 0;
  uint64_t troubled_seconds_ = 0;  // Bit 0 stands for `second_`.
  std::map<std::string, Entry> entries_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_TROUBLES_TROUBLE_TALLY_H_
