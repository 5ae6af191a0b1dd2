// Keeps each stream of an SDK with an instance id in one series at a time [C-66].
//
// Such a stream stays the same when gateways give it differing labels, but no range can join two
// series. So the cluster leases it to one set of labels. This class claims the leases, remembers
// them, and leads each point to the series of its term. It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_LABEL_LEASES_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_LABEL_LEASES_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <unordered_map>
#include <vector>

#include "rasputin/storage/v1/timeseries.pb.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/services/timeseries/cell_source.h"

namespace rasputin::server {

class LabelLeases {
 public:
  LabelLeases(const FrontOptions* options, Dispatcher* dispatcher)
      : options_(options), dispatcher_(dispatcher) {}

  // Changes the cells of a portion that `source` has given, after StreamBirths has judged them.
  // Returns the further cells that end a term. It waits only if a lease is unknown or due.
  Task<AnswerOr<std::vector<storage::v1::RecordedCell>>> Lead(uint64_t collection,
                                                              CellSource* source,
                                                              CellPortion* portion, Instant now,
                                                              Instant deadline);

 private:
  struct Known {
    storage::v1::LabelLease lease;
    uint64_t claimed_labels = 0;  // The terms with this hash lack their labels.
    size_t bytes = 0;
    Instant claimed_at;
  };

  // The points of a portion that have one lease and came with the same labels.
  struct Group {
    uint64_t lease = 0;
    size_t labels = 0;  // A position in the portion's.
    uint64_t first_ns = 0;
    uint64_t last_ns = 0;
    uint64_t length_ns = 0;  // A lease of these points would last so long.
    std::shared_ptr<const Known> known{};
  };

  // Gives the position of each leased point's group to `places`.
  std::vector<Group> GroupPoints(const CellPortion& portion, std::vector<size_t>* places) const;
  static bool Serves(const Known& known, const Group& group, uint64_t labels);
  Task<RangeAnswer> Claim(uint64_t collection, const CellPortion* portion, std::vector<Group*> due,
                          Instant now, Instant deadline);
  void Remember(uint64_t key, std::shared_ptr<const Known> known);
  void ForgetOld(Instant now);

  const FrontOptions* const options_;
  Dispatcher* const dispatcher_;
  std::unordered_map<uint64_t, std::shared_ptr<const Known>> known_;
  size_t bytes_ = 0;
  Instant forgets_at_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_LABEL_LEASES_H_
