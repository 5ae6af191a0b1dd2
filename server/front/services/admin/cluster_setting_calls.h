// Serves ListSettings and ChangeSetting of ClusterService.
//
// The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_SETTING_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_SETTING_CALLS_H_

#include "absl/status/statusor.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/settings_follower.h"

namespace rasputin::server {

class ClusterSettingCalls : public FrontPart {
 public:
  ClusterSettingCalls(PartList* parts, const FrontOptions* options, api::Router* router,
                      MetaClient* meta, SettingsFollower* settings)
      : FrontPart(parts), options_(options), router_(router), meta_(meta), settings_(settings) {}

  Task<CallResult> ListSettings(OpenCall call, admin::v1::ListSettingsRequest request);
  Task<CallResult> ChangeSetting(OpenCall call, admin::v1::ChangeSettingRequest request);

 private:
  absl::StatusOr<type::v1::Setting> Parse(const admin::v1::ChangeSettingRequest& request) const;

  const FrontOptions* const options_;
  api::Router* const router_;
  MetaClient* const meta_;
  SettingsFollower* const settings_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_SETTING_CALLS_H_
