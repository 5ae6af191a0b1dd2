// Places and ends an operator's pause, which keeps the cluster version from rising by itself.
//
// The meta range may be led by the old program, so each store saves the pause for itself. One store
// is enough, because the version rises only when all have prepared it, and a holding store prepares
// only for an operator (cluster_version.h). The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_UPGRADE_PAUSE_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_UPGRADE_PAUSE_H_

#include <vector>

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class UpgradePause : public FrontPart {
 public:
  using Result = admin::v1::HoldUpgradeResponse;
  UpgradePause(PartList* parts, const FrontOptions* options, Dispatcher* dispatcher,
               MetaClient* meta, ClusterVersion* version)
      : FrontPart(parts),
        options_(options),
        dispatcher_(dispatcher),
        meta_(meta),
        version_(version) {}

  // See ClusterService.HoldUpgrade. kOk means that at least one store has saved the change. The
  // `cached` stores are asked if the meta range is silent. It goes on if the caller is cancelled.
  Task<AnswerOr<Result>> Change(bool release, std::vector<type::v1::StoreDescriptor> cached,
                                Instant deadline);
  // Copies the pause from another store, if this one may have missed it. So the pause outlives the
  // stores that were told of it.
  Task<> Adopt();

 private:
  Task<AnswerOr<Result>> Drive(bool release, std::vector<type::v1::StoreDescriptor> cached,
                               Instant deadline);

  const FrontOptions* const options_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  ClusterVersion* const version_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_UPGRADE_PAUSE_H_
