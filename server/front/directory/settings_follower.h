// Follows the settings of the cluster, and puts them into force in place of this node's flags
//
//
// It begins with the copy that the node has saved. A flag counts only while its setting has no
// value. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_SETTINGS_FOLLOWER_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_SETTINGS_FOLLOWER_H_

#include <map>
#include <string>

#include "server/front/directory/store_watch.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class SettingsFollower : public FrontPart {
 public:
  // It changes `options`. `stores` has the node save its copy.
  SettingsFollower(PartList* parts, api::Router* router, MetaClient* meta, FrontOptions* options,
                   StoreWatch* stores);

  // Reads the settings, and whether the placement is paused.
  Task<AnswerOr<storage::v1::MetaQueryResult>> Read(Instant deadline);

  const std::map<std::string, type::v1::Setting>& stored() const { return stored_; }

  // Returns the flags of this node that would change their settings if all nodes had them.
  SettingValues ListWishes() const;
  // Returns how many voters most ranges have whose collections name no number.
  uint32_t CountUsualVoters() const;

 private:
  Task<> Follow();
  void Apply();

  api::Router* const router_;
  MetaClient* const meta_;
  FrontOptions* const options_;
  StoreWatch* const stores_;
  std::map<std::string, type::v1::Setting> stored_;
  SettingValues in_force_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_SETTINGS_FOLLOWER_H_
