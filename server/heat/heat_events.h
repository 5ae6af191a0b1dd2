// The splits, merges and new leaderships of one store.
//
// Leaderships have a list of their own, because a start or a drain brings thousands of them. Times
// are milliseconds on the store's boot clock. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_HEAT_HEAT_EVENTS_H_
#define RASPUTIN_SERVER_HEAT_HEAT_EVENTS_H_

#include <cstddef>
#include <cstdint>
#include <deque>

#include "absl/strings/string_view.h"
#include "client/route/router.h"
#include "rasputin/heat/v1/heat.pb.h"
#include "server/heat/key_table.h"

namespace rasputin::server::heat_map {

class HeatEvents {
 public:
  // Each of the two lists keeps so many events.
  static constexpr size_t kKeptMax = 2048;

  // These add an event that has no time yet. `key` is the first one of the right half.
  void AddBoundary(admin::v1::HeatEventKind kind, uint64_t left, uint64_t right,
                   absl::string_view key);
  void AddLeadership(uint64_t range);
  // Gives this time to the events that have none.
  void Stamp(int64_t now_ms);

  struct Question {
    int64_t since_ms = 0;
    int64_t offset_ms = 0;       // The report's times are later by this.
    uint64_t collection_id = 0;  // 0 means all but the meta range.
    uint64_t store_id = 0;       // The store that answers.
  };
  // Adds the newest kEventsShownMax events of each list. It leaves out the leaderships of ranges
  // that the router no longer knows.
  void Report(const Question& question, const client::Router& router,
              heat::v1::HeatReport* report) const;

 private:
  static constexpr int64_t kNoTime = INT64_MAX;

  struct Boundary {
    int64_t at_ms = kNoTime;
    uint64_t left = 0;
    uint64_t right = 0;
    admin::v1::HeatEventKind kind{};
    ShortKey key;
  };
  struct Leadership {
    int64_t at_ms = kNoTime;
    uint64_t range = 0;
  };

  std::deque<Boundary> boundaries_;
  std::deque<Leadership> leaderships_;
};

}  // namespace rasputin::server::heat_map

#endif  // RASPUTIN_SERVER_HEAT_HEAT_EVENTS_H_
