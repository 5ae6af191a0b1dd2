// Raises the cluster version, for an operator or when all stores have waited long enough.
//
// An attempt asks all stores what they know, has each prepare its manifest, sends RaiseVersion, and
// announces the result. server/README.md, "Cluster version", says why that is safe. Every step is
// idempotent, so attempts may overlap or break off anywhere. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_UPGRADER_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_UPGRADER_H_

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/directory/store_poll.h"
#include "server/front/directory/upgrade_pause.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class Upgrader : public FrontPart {
 public:
  using Result = admin::v1::FinishUpgradeResponse;

  Upgrader(PartList* parts, const FrontOptions* options, StorePort* store, Dispatcher* dispatcher,
           MetaClient* meta, ClusterVersion* version);

  // See ClusterService.FinishUpgrade. It goes on if the caller is cancelled.
  Task<AnswerOr<Result>> Finish(Instant deadline);
  UpgradePause& hold() { return hold_; }

 private:
  // Watches the version, until the newest that this store knows is in force.
  Task<> Watch();
  Task<AnswerOr<Result>> Attempt(Instant deadline, bool only_if_due);
  // Has all stores write `wanted` into their manifests. It fails if one does not do so in time.
  Task<RangeAnswer> Record(StorePoll* poll, admin::v1::StoreVersion wanted, Instant deadline);

  const FrontOptions* const options_;
  StorePort* const store_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  ClusterVersion* const version_;
  UpgradePause hold_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_UPGRADER_H_
