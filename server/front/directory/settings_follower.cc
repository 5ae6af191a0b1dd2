// See settings_follower.h.

#include "server/front/directory/settings_follower.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "range/placement/demands.h"
#include "range/types/descriptor.h"
#include "server/front/directory/meta_client.h"

namespace rasputin::server {
namespace {

constexpr Duration kSettingsReadDuration = std::chrono::seconds(5);
constexpr Duration kSettingsRetryPause = std::chrono::seconds(1);

}  // namespace

SettingsFollower::SettingsFollower(PartList* parts, api::Router* router, MetaClient* meta,
                                   FrontOptions* options, StoreWatch* stores)
    : FrontPart(parts), router_(router), meta_(meta), options_(options), stores_(stores) {
  if (options_->settings.flags.empty()) return;
  for (const type::v1::Setting& saved : options_->book.settings()) {
    // A single store agrees with itself.
    if (saved.pinned() || options_->book.stores_size() > 1) stored_[saved.name()] = saved;
  }
  Apply();
  tasks_.Spawn(Follow());
}

Task<> SettingsFollower::Follow() {
  while (true) {
    const auto read = co_await Read(now().boot + kSettingsReadDuration);
    const Duration period =
        read.ok() && ListWishes().empty() ? options_->stores_period : Duration();
    co_await Sleep(std::max(kSettingsRetryPause, period));
  }
}

Task<AnswerOr<storage::v1::MetaQueryResult>> SettingsFollower::Read(Instant deadline) {
  storage::v1::MetaQuery query;
  query.set_placement(true);
  auto result = co_await meta_->Query(query, deadline);
  if (!result.ok() || options_->settings.flags.empty()) co_return result;
  auto before = std::exchange(stored_, {});
  for (const type::v1::Setting& setting : result->settings()) {
    stored_[setting.name()] = setting;
    if (before[setting.name()].SerializeAsString() != setting.SerializeAsString())
      stores_->ReadSoon();
  }
  Apply();
  co_return result;
}

void SettingsFollower::Apply() {
  SettingValues values = options_->settings.flags;
  // Even before the cluster has the setting, no flag takes replicas away, or asks for more than
  // three. An even count may stem from a move by hand.
  if (uint32_t flag = 0; !stored_.contains(range::kReplicasSetting) &&
                         absl::SimpleAtoi(values[range::kReplicasSetting], &flag)) {
    const uint32_t usual = CountUsualVoters();
    values[range::kReplicasSetting] =
        absl::StrCat(std::clamp<uint32_t>(flag, range::RoundDownToOdd(usual), std::max(usual, 3u)));
  }
  for (const auto& [name, setting] : stored_) values[name] = setting.value();
  if (std::exchange(in_force_, values) != values) options_->settings.apply(values, options_);
}

SettingValues SettingsFollower::ListWishes() const {
  SettingValues wishes = options_->settings.flags;
  std::erase_if(wishes, [this](const auto& flag) {
    const auto found = stored_.find(flag.first);
    return found != stored_.end() &&
           (found->second.pinned() || found->second.value() == flag.second);
  });
  return wishes;
}

uint32_t SettingsFollower::CountUsualVoters() const {
  std::set<uint64_t> usual;
  router_->VisitCollections([&usual](const type::v1::Collection& collection) {
    const range::PlacementCollection demands = range::ToPlacementCollection(collection);
    if (demands.replication_factor == 0 && !demands.is_system) usual.insert(collection.id());
  });
  if (usual.empty()) usual = {range::kMetaCollectionId};
  std::map<uint32_t, size_t> ranges_by_voters;
  router_->VisitRanges([&](const range::RangeDescriptor& range) {
    if (usual.contains(range.collection_id())) ++ranges_by_voters[range::CountFutureVoters(range)];
  });
  std::pair<size_t, uint32_t> most;
  for (const auto& [voters, ranges] : ranges_by_voters) most = std::max(most, {ranges, voters});
  return most.second;
}

}  // namespace rasputin::server
