// Gives a registered collection its first range, on stores of its own.
//
// The range begins with the members of the one that it was cut from. The founder changes them
// itself, so a creation does not wait for the placement controller, which may be busy or off. Each
// step may be repeated by any node, also at the same time. The caller marks the collection as
// ready. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_COLLECTION_FOUNDER_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_COLLECTION_FOUNDER_H_

#include <optional>

#include "range/placement/founding.h"
#include "server/front/range_changes/range_splitter.h"
#include "server/front/routing/front_part.h"
#include "server/front/routing/leader_finder.h"
#include "server/front/services/admin/cluster_replica_calls.h"

namespace rasputin::server {

class CollectionFounder : public FrontPart {
 public:
  CollectionFounder(PartList* parts, const FrontOptions* options, StorePort* store,
                    api::Router* router, Dispatcher* dispatcher, MetaClient* meta,
                    LeaderFinder* leaders, RangeSplitter* splitter, ClusterReplicaCalls* replicas)
      : FrontPart(parts),
        options_(options),
        store_(store),
        router_(router),
        dispatcher_(dispatcher),
        meta_(meta),
        leaders_(leaders),
        splitter_(splitter),
        replicas_(replicas) {}

  // The outcome is kOk if the collection may take writes, or was dropped meanwhile. It is
  // kFailedPrecondition if no store has the required labels, or if too few of them answer.
  Task<RangeAnswer> Found(type::v1::Collection collection, Instant deadline);
  // The outcome is kFailedPrecondition if no store has the labels that the options require.
  Task<RangeAnswer> CheckLabels(type::v1::CollectionOptions options, Instant deadline);

 private:
  struct Founding;
  struct Round;

  // Returns the demands of the collection, with a replication factor that is not 0.
  range::PlacementCollection DemandsOf(const Founding& founding) const;
  bool NeedsVacantRange(const Founding& founding) const;
  // Reads the collection and the members of its range. Returns a value if that ends the round.
  Task<std::optional<Round>> ReadMembers(Founding* founding);
  // Takes the rest of a round, which changes at most one member.
  Task<Round> Place(Founding* founding);
  Task<> AskForLoad(Founding* founding, StoreId store);
  // Chooses the step from the answers of the stores, and takes it.
  Task<Round> Decide(Founding* founding);
  Task<Round> ChangeMember(Founding* founding, range::FoundingStep step);

  const FrontOptions* const options_;
  StorePort* const store_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  LeaderFinder* const leaders_;
  RangeSplitter* const splitter_;
  ClusterReplicaCalls* const replicas_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_COLLECTION_FOUNDER_H_
