// Measures the lag of all named subscribers while this store leads the meta range [T-125].
//
// Metrics and inspection read the result, and judge it themselves. A failed round leaves the former
// result, so an outage of the meta range does not look like a lag. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_AUTOPILOT_SUBSCRIBER_WATCH_H_
#define RASPUTIN_SERVER_FRONT_AUTOPILOT_SUBSCRIBER_WATCH_H_

#include <vector>

#include "rasputin/inspection/v1/inspection.pb.h"
#include "server/front/autopilot/meta_leader_part.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"

namespace rasputin::server {

class SubscriberWatch : public MetaLeaderPart {
 public:
  SubscriberWatch(PartList* parts, const FrontOptions* options, StoreId self, StorePort* store,
                  MetaClient* meta, ClusterVersion* version)
      : MetaLeaderPart(parts, self),
        options_(options),
        store_(store),
        meta_(meta),
        version_(version) {}

  // Returns at most 1,000 subscribers, beginning with those that have used the most of their
  // retention. There are none unless this store leads the meta range.
  std::vector<inspection::v1::SubscriberLag> List() const;

 private:
  Task<> Lead() override;
  Task<> Refresh();

  const FrontOptions* const options_;
  StorePort* const store_;
  MetaClient* const meta_;
  ClusterVersion* const version_;
  std::vector<inspection::v1::SubscriberLag> lags_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_AUTOPILOT_SUBSCRIBER_WATCH_H_
