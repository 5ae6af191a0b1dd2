// Places and ends an operator's hold, which keeps the cluster version from rising by itself.
//
// The meta range may be led by the old program, so each store saves the hold for itself. One store
// is enough, because the version rises only when all have prepared it, and a holding store prepares
// only for an operator (cluster_version.h). The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_UPGRADE_HOLD_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_UPGRADE_HOLD_H_

#include <functional>
#include <memory>
#include <vector>

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_options.h"

namespace rasputin::server {

class UpgradeHold {
 public:
  // `result` is valid if the outcome is kOk, which means that at least one store has saved it.
  using Done =
      std::function<void(const RangeAnswer& answer, const admin::v1::HoldUpgradeResponse& result)>;

  // All pointers must outlive the object.
  UpgradeHold(const FrontOptions* options, ClusterVersion* version, MetaClient* meta,
              Dispatcher* dispatcher)
      : options_(options), version_(version), meta_(meta), dispatcher_(dispatcher) {}

  // See ClusterService.HoldUpgrade. The `cached` stores are asked if the meta range is silent.
  void Change(const ClockReading& now, bool release,
              const std::vector<type::v1::StoreDescriptor>& cached, Instant deadline, Done done);
  // Copies the hold from another store, if this one may have missed it. So the hold outlives the
  // stores that were told of it.
  void Adopt(const ClockReading& now);

 private:
  struct Request;
  using RequestPtr = std::shared_ptr<Request>;

  // These are the steps of Change, in order. The last two repeat while a store is writing.
  void Survey(const ClockReading& now, const RequestPtr& request);
  void Tell(const ClockReading& now, const RequestPtr& request);
  void CheckSaved(const ClockReading& now, const RequestPtr& request);
  Instant AnswerDeadline(const ClockReading& now, const Request& request) const;

  const FrontOptions* const options_;
  ClusterVersion* const version_;
  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_UPGRADE_HOLD_H_
