// Raises the cluster version, for an operator or when all stores have waited long enough.
//
// An attempt asks all stores what they know, has each prepare its manifest, sends RaiseVersion, and
// announces the result. server/README.md, "Cluster version", says why that is safe. Every step is
// idempotent, so attempts may overlap or break off anywhere. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_UPGRADER_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_UPGRADER_H_

#include <cstdint>
#include <functional>
#include <memory>

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/directory/upgrade_hold.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_options.h"

namespace rasputin::server {

class Upgrader {
 public:
  // `result` is valid if the outcome is kOk.
  using Done = std::function<void(const ClockReading& now, const RangeAnswer& answer,
                                  const admin::v1::FinishUpgradeResponse& result)>;

  // All pointers must outlive the object.
  Upgrader(const FrontOptions* options, const StorePort* store, ClusterVersion* version,
           MetaClient* meta, Dispatcher* dispatcher);

  // See ClusterService.FinishUpgrade.
  void Finish(const ClockReading& now, Instant deadline, Done done);
  // The first call starts to watch the version, until the newest that this store knows is in force.
  void Run(const ClockReading& now);
  UpgradeHold& hold() { return hold_; }

 private:
  struct Attempt;
  using AttemptPtr = std::shared_ptr<Attempt>;
  using Step = void (Upgrader::*)(const ClockReading&, const AttemptPtr&);

  void ScheduleLook(const ClockReading& now);
  void Look(const ClockReading& now);

  // These are the steps, in order. Record and CheckRecorded run again after Raise.
  void Begin(const ClockReading& now, Instant deadline, bool only_if_due, Done done);
  void Survey(const ClockReading& now, const AttemptPtr& attempt);
  void Decide(const ClockReading& now, const AttemptPtr& attempt);
  void Record(const ClockReading& now, const AttemptPtr& attempt);
  void CheckRecorded(const ClockReading& now, const AttemptPtr& attempt);
  void Raise(const ClockReading& now, const AttemptPtr& attempt);
  // Notes in the attempt where each store stands, and goes on with `next`.
  void AskAll(const ClockReading& now, const AttemptPtr& attempt, Step next);
  Instant AnswerDeadline(const ClockReading& now, const Attempt& attempt) const;

  const FrontOptions* const options_;
  const StorePort* const store_;
  ClusterVersion* const version_;
  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  UpgradeHold hold_;
  bool started_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_UPGRADER_H_
