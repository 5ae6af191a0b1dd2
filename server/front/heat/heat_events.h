// The splits, merges and new leaderships of one store.
//
// Leaderships have a list of their own, because a start or a drain brings thousands of them. Times
// are milliseconds on the store's boot clock. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_HEAT_HEAT_EVENTS_H_
#define RASPUTIN_SERVER_FRONT_HEAT_HEAT_EVENTS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>

#include "absl/strings/string_view.h"
#include "rasputin/heat/v1/heat.pb.h"
#include "server/front/heat/key_table.h"

namespace rasputin::server::heat_map {

class HeatEvents {
 public:
  // Each of the two lists keeps this many events.
  static constexpr size_t kKeptMax = 1024;

  // Adds an event that has no time yet. `key` is the full key that decides its row.
  void Add(admin::v1::HeatEventKind kind, uint64_t range, uint64_t other_range,
           absl::string_view key);
  // Gives this time to the events that have none.
  void Stamp(int64_t now_ms);

  struct Question {
    int64_t since_ms = 0;
    int64_t offset_ms = 0;       // The report's times are later by this.
    uint64_t collection_id = 0;  // 0 means all but the meta range.
    uint64_t store_id = 0;       // The store that answers.
  };
  // Adds the newest kEventsShownMax events of each list.
  void Report(const Question& question, heat::v1::HeatReport* report) const;

 private:
  static constexpr int64_t kNoTime = INT64_MAX;

  struct Event {
    int64_t at_ms = kNoTime;
    uint64_t range = 0;
    uint64_t other_range = 0;
    admin::v1::HeatEventKind kind{};
    ShortKey key;
  };

  std::array<std::deque<Event>, 2> lists_;  // The second one has the leaderships.
};

}  // namespace rasputin::server::heat_map

#endif  // RASPUTIN_SERVER_FRONT_HEAT_HEAT_EVENTS_H_
