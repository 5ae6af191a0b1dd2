// Names the history of the positions that this node gives out, and checks those that come back
// [T-41] [T-124].
//
// Whether the ranges still have a position's version is not its concern. It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_HISTORY_POSITIONS_H_
#define RASPUTIN_SERVER_FRONT_HISTORY_POSITIONS_H_

#include <cstdint>
#include <map>
#include <string>

#include "server/front/ports/history_name.h"
#include "server/front/routing/front_options.h"
#include "server/front/routing/front_part.h"
#include "server/front/routing/range_call.h"
#include "server/front/tasks/condition.h"

namespace rasputin::server {

class ClusterVersion;
class MetaClient;

class Positions : public FrontPart {
 public:
  Positions(PartList* parts, const FrontOptions* options, StorePort* store, MetaClient* meta,
            ClusterVersion* version);

  // Waits for a recent epoch, but only briefly, so that reads do not depend on the meta range.
  // Await it before the first NameOf of a call.
  Task<> Prepare();
  // Names a version of the collection's present history, and keeps the epoch recent. Only a task
  // may call this.
  HistoryName NameOf(uint64_t collection, uint64_t version);

  // Answers kHistoryGone if `name` belongs to another cluster.
  RangeAnswer CheckCluster(const HistoryName& name) const;
  // Also does so if it belongs to another collection than the one with this name and id, or to a
  // history that the cluster has not had. A name without a cluster passes.
  Task<RangeAnswer> Check(HistoryName name, std::string collection, uint64_t id, Instant deadline);

 private:
  void RenewIfDue();
  Task<> Renew();
  // Raises this node's counter, unless the cluster has not reached `seen`.
  Task<RangeAnswer> Raise(HistoryName::Epoch seen, Instant deadline);
  bool IsReached(const HistoryName::Epoch& epoch) const;

  StorePort* const store_;
  MetaClient* const meta_;
  ClusterVersion* const version_;
  HistoryName::Epoch epoch_;
  std::map<uint64_t, uint64_t> reached_;  // These counters have at least these counts.
  Instant renew_at_ = Instant::min();
  Instant awaited_until_ = Instant::min();  // Prepare waits this long for a running renewal.
  bool checking_ = false;                   // Many clients come back with the same few epochs.
  Condition done_{scheduler_};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_HISTORY_POSITIONS_H_
