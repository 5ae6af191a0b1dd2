// Measures the collections that have a quota while this store leads the meta range.
//
// It writes Collection.over_quota when that changes. Nodes learn it with the directory, so a write
// only tests a flag. kv/types/README.md says how the size is found. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_AUTOPILOT_QUOTA_WATCH_H_
#define RASPUTIN_SERVER_FRONT_AUTOPILOT_QUOTA_WATCH_H_

#include <cstdint>
#include <map>
#include <optional>
#include <tuple>
#include <vector>

#include "rasputin/type/v1/collection.pb.h"
#include "server/front/autopilot/meta_leader_part.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class QuotaWatch : public MetaLeaderPart {
 public:
  QuotaWatch(PartList* parts, const FrontOptions* options, StoreId self, api::Router* router,
             Dispatcher* dispatcher, MetaClient* meta)
      : MetaLeaderPart(parts, self),
        options_(options),
        router_(router),
        dispatcher_(dispatcher),
        meta_(meta) {}

  // Lists the collections that use more than 80% of their quota without exceeding it. The list is
  // empty unless this store leads the meta range.
  std::vector<uint64_t> ListNearQuota() const;

 private:
  using Collection = type::v1::Collection;
  // The sums over the ranges of a collection.
  struct Tally {
    uint64_t bytes = 0;
    uint64_t floors = 0;
    uint64_t reads = 0;
    bool has_expiring = false;
  };
  struct Watched {
    Instant due = Instant::min();  // This is max() during a measurement.
    // A count holds as long as the quota, the estimate and the floors stay the same, and nothing
    // expires.
    std::tuple<uint64_t, uint64_t, uint64_t> counted_for;
    uint64_t counted_bytes = 0;
    Instant recount_at = Instant::min();  // A mere warning is worth no new count before this.
    bool is_near = false;
  };

  Task<> Lead() override;
  void StartDueMeasurements();
  // A failure leaves the verdict as it is.
  Task<> Measure(Collection collection);
  // Returns the figures by which the collection is judged, or nullopt after a failure.
  Task<std::optional<Tally>> FindSize(Collection collection);
  // Counts rows with the first `counts_max` reads, and estimates the rest.
  Task<std::optional<Tally>> Survey(uint64_t collection, uint64_t counts_max);

  const FrontOptions* const options_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  std::map<uint64_t, Watched> watched_;  // By collection.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_AUTOPILOT_QUOTA_WATCH_H_
