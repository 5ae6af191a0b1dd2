// See settings_keeper.h.

#include "server/front/autopilot/settings_keeper.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "range/placement/demands.h"
#include "range/types/descriptor.h"
#include "server/front/directory/meta_client.h"
#include "server/front/directory/store_poll.h"

namespace rasputin::server {
namespace {

constexpr Duration kAgreementDuration = std::chrono::seconds(10);
constexpr Duration kAgreementPause = std::chrono::seconds(1);

}  // namespace

Task<> SettingsKeeper::Lead() {
  while (!options_->settings.flags.empty()) {
    if (!settings_->ListWishes().empty())
      co_await StoreAgreedFlags(now().boot + kAgreementDuration);
    co_await Sleep(kAgreementPause);
  }
}

Task<> SettingsKeeper::StoreAgreedFlags(Instant deadline) {
  auto stores = co_await meta_->ReadStores(deadline);
  if (!stores.ok()) co_return;
  const auto& lost = store_->manifest().forgotten_store_ids();
  std::erase_if(*stores, [&lost](const auto& one) {
    return std::count(lost.begin(), lost.end(), one.store_id()) > 0;
  });
  StorePoll poll(options_, scheduler_, dispatcher_, *stores);
  co_await poll.Survey(deadline);
  std::map<std::string, std::vector<std::string>> asked;
  for (const admin::v1::StoreStatus& store : poll.stores()) {
    if (store.flags().empty()) co_return;
    for (const type::v1::Setting& flag : store.flags()) asked[flag.name()].push_back(flag.value());
  }
  storage::v1::MetaCommand command;
  storage::v1::PutSettings* put = command.mutable_put_settings();
  put->set_from_flags(true);
  const SettingValues wishes = settings_->ListWishes();
  for (const auto& [name, value] : wishes) {
    type::v1::Setting setting;
    setting.set_name(name);
    if (name == range::kReplicasSetting) {
      const uint32_t replicas = co_await FindReplicas(asked[name], deadline);
      if (replicas != 0) setting.set_value(absl::StrCat(replicas));
      setting.set_pinned(true);
    } else if (std::count(asked[name].begin(), asked[name].end(), value) == poll.stores().size()) {
      setting.set_value(value);
    }
    if (!setting.value().empty()) *put->add_settings() = setting;
  }
  if (put->settings().empty()) co_return;
  co_await meta_->Command(command, /*repeatable=*/true, deadline);
  co_await settings_->Read(deadline);
}

// The ranges alone would not do, because a cluster of one node is meant to grow to three replicas.
Task<uint32_t> SettingsKeeper::FindReplicas(std::vector<std::string> flags, Instant deadline) {
  const auto collections = co_await meta_->ReadCollections(deadline);
  if (!collections.ok()) co_return 0;
  for (std::optional<std::string> from = ""; from.has_value();) {
    const auto page = co_await meta_->ReadRanges(*from, deadline);
    if (!page.ok()) co_return 0;
    from = MetaClient::NextKey(*page);
  }
  std::sort(flags.begin(), flags.end());  // Each has one digit.
  uint32_t median = 0;
  if (flags.empty() || !absl::SimpleAtoi(flags[flags.size() / 2], &median)) co_return 0;
  co_return std::max(median, range::RoundDownToOdd(settings_->CountUsualVoters()));
}

}  // namespace rasputin::server
