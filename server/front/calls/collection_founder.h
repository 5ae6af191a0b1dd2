// Gives a registered collection its first range, on stores of its own.
//
// The range begins with the members of the one that it was cut from. The founder changes them
// itself, so a creation does not wait for the placement controller, which may be busy or off. Each
// step may be repeated by any node, also at the same time. The caller marks the collection as
// ready. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_COLLECTION_FOUNDER_H_
#define RASPUTIN_SERVER_FRONT_CALLS_COLLECTION_FOUNDER_H_

#include <memory>
#include <string>
#include <vector>

#include "client/route/router.h"
#include "range/placement/founding.h"
#include "server/front/calls/call_table.h"
#include "server/front/calls/inner_calls.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/ports/ports.h"
#include "server/front/range_changes/range_splitter.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_options.h"
#include "server/front/routing/leader_finder.h"

namespace rasputin::server {

class CollectionFounder {
 public:
  // All of these must outlive the object.
  struct Parts {
    const FrontOptions* options;
    const StorePort* store;
    CallTable* calls;
    InnerCalls* inner_calls;
    MetaClient* meta;
    const ClusterVersion* cluster_version;
    Dispatcher* dispatcher;
    LeaderFinder* leader_finder;
    RangeSplitter* splitter;
    client::Router* router;
  };

  explicit CollectionFounder(const Parts& parts) : parts_(parts) {}

  // The outcome is kOk if the collection may take writes, or was dropped meanwhile. It is
  // kFailedPrecondition if no store has the required labels, or if too few of them answer.
  void Found(const ClockReading& now, const type::v1::Collection& collection, Instant deadline,
             Dispatcher::Done done);

 private:
  struct Founding;
  using State = std::shared_ptr<Founding>;

  // Returns the demands of the collection, with a replication factor that is not 0.
  range::PlacementCollection DemandsOf(const Founding& founding) const;
  bool NeedsVacantRange(const Founding& founding) const;
  // These are the steps of a round, in order. Each round changes one member.
  void ReadCollection(const ClockReading& now, const State& state);
  void ReadMembers(const ClockReading& now, const State& state);
  void ReadStores(const ClockReading& now, const State& state);
  void AskStores(const ClockReading& now, const State& state);
  void Decide(const ClockReading& now, const State& state);
  void ChangeMember(const ClockReading& now, const State& state, const range::FoundingStep& step);
  // Begins another round, or fails with the obstacle if that would be after the deadline.
  void Retry(const ClockReading& now, const State& state, const std::string& obstacle);

  const Parts parts_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_COLLECTION_FOUNDER_H_
