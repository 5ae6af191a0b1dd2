// See cluster_setting_calls.h.

#include "server/front/services/admin/cluster_setting_calls.h"

#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "range/types/descriptor.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/directory/meta_client.h"

namespace rasputin::server {

Task<CallResult> ClusterSettingCalls::ListSettings(OpenCall call, admin::v1::ListSettingsRequest) {
  const auto read = co_await settings_->Read(call.deadline);
  if (!read.ok()) co_return ToCallResult(read, *router_);
  std::map<std::string, type::v1::Setting> all = settings_->stored();
  for (const auto& [name, value] : options_->settings.flags) all[name].set_name(name);
  admin::v1::ListSettingsResponse response;
  for (const auto& [name, setting] : all) *response.add_settings() = setting;
  co_return OkResult(response);
}

absl::StatusOr<type::v1::Setting> ClusterSettingCalls::Parse(
    const admin::v1::ChangeSettingRequest& request) const {
  type::v1::Setting setting;
  setting.set_name(absl::StrReplaceAll(absl::AsciiStrToLower(request.name()), {{"_", "-"}}));
  if (!options_->settings.flags.contains(setting.name())) {
    return absl::InvalidArgumentError(
        "the cluster has no such setting: `rasputin cluster settings` lists them");
  }
  if (request.value().empty()) {
    if (setting.name() != range::kReplicasSetting) return setting;
    return absl::InvalidArgumentError("no flag changes the number of replicas: give a value");
  }
  const absl::StatusOr<std::string> value =
      options_->settings.parse(setting.name(), request.value());
  if (!value.ok()) return value.status();
  if (setting.name() == range::kReplicasSetting && (value->back() - '0') % 2 == 0) {
    return absl::InvalidArgumentError(
        "an even number of replicas survives no more than one fewer does: give an odd number");
  }
  setting.set_value(*value);
  setting.set_pinned(true);
  return setting;
}

Task<CallResult> ClusterSettingCalls::ChangeSetting(OpenCall call,
                                                    admin::v1::ChangeSettingRequest request) {
  const absl::StatusOr<type::v1::Setting> setting = Parse(request);
  if (!setting.ok()) co_return RefuseInvalid(setting.status());
  storage::v1::MetaCommand command;
  *command.mutable_put_settings()->add_settings() = *setting;
  const auto result = co_await meta_->Command(command, /*repeatable=*/true, call.deadline);
  if (!result.ok()) co_return ToCallResult(result, *router_);
  admin::v1::ChangeSettingResponse response;
  *response.mutable_setting() = *setting;
  co_return OkResult(response);
}

}  // namespace rasputin::server
