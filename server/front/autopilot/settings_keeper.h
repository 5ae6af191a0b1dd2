// Stores a flag as a setting of the cluster once all listed stores have it.
//
// It works while this store leads the meta range, and asks the others only while a flag of its own
// differs from the setting. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_AUTOPILOT_SETTINGS_KEEPER_H_
#define RASPUTIN_SERVER_FRONT_AUTOPILOT_SETTINGS_KEEPER_H_

#include <string>
#include <vector>

#include "server/front/autopilot/meta_leader_part.h"
#include "server/front/directory/settings_follower.h"

namespace rasputin::server {

class SettingsKeeper : public MetaLeaderPart {
 public:
  SettingsKeeper(PartList* parts, const FrontOptions* options, StoreId self, StorePort* store,
                 Dispatcher* dispatcher, MetaClient* meta, SettingsFollower* settings)
      : MetaLeaderPart(parts, self),
        options_(options),
        store_(store),
        dispatcher_(dispatcher),
        meta_(meta),
        settings_(settings) {}

 private:
  Task<> Lead() override;
  Task<> StoreAgreedFlags(Instant deadline);
  // Returns the number of replicas for a cluster that an older release has made, or 0 on a failure.
  Task<uint32_t> FindReplicas(std::vector<std::string> flags, Instant deadline);

  const FrontOptions* const options_;
  StorePort* const store_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  SettingsFollower* const settings_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_AUTOPILOT_SETTINGS_KEEPER_H_
