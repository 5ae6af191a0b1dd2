// See lost_choice.h.

#include "client/cli/backup/lost_choice.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "api/restores/closed_name.h"
#include "api/restores/restore_note.h"
#include "client/cli/backup/abandoned_fill.h"
#include "client/cli/backup/restore_point.h"

namespace rasputin::client::backup {
namespace {

constexpr auto kLossPoll = std::chrono::milliseconds(200);
constexpr auto kLossNoticedWithin = std::chrono::seconds(10);
constexpr size_t kLongestCollectionName = 128;
constexpr char kSwapAdvice[] =
    "; to put this state in the place of the whole collection, restore it with --collection and "
    "--into, and use `rasputin collection swap`";

struct ClusterView {
  uint64_t cluster_id = 0;
  std::map<std::string, type::v1::Collection> collections;  // By name.
  // These collections are open, but have a range that is marked as lost, or that no store serves.
  std::map<std::string, std::string> doubts;  // The value says what to do.
};

bool IsAmong(const std::string& name, const auto& names) {
  return names.empty() || std::ranges::find(names, name) != names.end();
}

absl::StatusOr<ClusterView> ViewCluster(Admin* admin, const std::vector<std::string>& names) {
  const auto status = admin->GetStatus();
  if (!status.ok()) return status.status();
  // The ranges come first, so that a loss which is noticed meanwhile is seen in one of the lists.
  const auto routes = admin->ListRanges("");
  if (!routes.ok()) return routes.status();
  const auto listed = admin->ListCollections();
  if (!listed.ok()) return listed.status();
  ClusterView view;
  view.cluster_id = status->cluster_id();
  std::map<uint64_t, std::string> open;
  for (const type::v1::Collection& one : listed->collections()) {
    if (one.dropping() || one.name().starts_with('@')) continue;
    view.collections[one.name()] = one;
    if (one.closed_by() == 0 && IsAmong(one.name(), names)) open[one.id()] = one.name();
  }
  std::set<uint64_t> reachable;
  for (const admin::v1::StoreStatus& one : status->stores()) {
    if (one.reachable()) reachable.insert(one.store().store_id());
  }
  const auto answers = [&reachable](const auto& one) { return reachable.contains(one.store_id()); };
  for (const admin::v1::RangeRoute& route : *routes) {
    const auto name = open.find(route.range().collection_id());
    if (name == open.end()) continue;
    if (route.range().lost_at() != 0) {
      view.doubts[name->second] =
          "the cluster has not recorded its loss; run `rasputin cluster upgrade --finish` if an "
          "upgrade is under way, and repeat the command";
    } else if (std::ranges::none_of(route.range().replicas(), answers)) {
      view.doubts[name->second] =
          "one of its ranges is only on silent stores; start them, or make it anew with "
          "`rasputind recover`, and repeat the command";
    }
  }
  return view;
}

absl::StatusOr<ClusterView> AwaitLosses(Admin* admin, const std::vector<std::string>& names) {
  const auto until = std::chrono::steady_clock::now() + kLossNoticedWithin;
  for (;; std::this_thread::sleep_for(kLossPoll)) {
    absl::StatusOr<ClusterView> view = ViewCluster(admin, names);
    if (!view.ok() || view->doubts.empty() || std::chrono::steady_clock::now() > until) return view;
  }
}

// After a swap back, the first name belongs to the result of an earlier restore, which may have the
// only copy of later writes.
std::string FreeTargetName(const type::v1::Collection& damaged, const ClusterView& view) {
  for (int attempt = 1;; ++attempt) {
    const std::string suffix =
        absl::StrCat(".lost-", damaged.id(), attempt == 1 ? "" : absl::StrCat("-", attempt));
    std::string name = damaged.name().substr(0, kLongestCollectionName - suffix.size()) + suffix;
    const auto taken = view.collections.find(name);
    if (taken == view.collections.end() ||
        (taken->second.closed_by() != 0 && !taken->second.has_loss()))
      return name;
  }
}

std::optional<LostCollection> AsLost(const type::v1::Collection& live, const ClusterView& view) {
  LostCollection lost;
  lost.live = live;
  lost.target = live.name();
  if (api::IsDamaged(live)) {
    lost.id = live.id();
    lost.lost_at = live.loss().version();
    if (!lost.is_keyspace()) lost.target = FreeTargetName(live, view);
    return lost;
  }
  const auto loss = api::RestoreNote::Parse(live.options().restore_note()).loss;
  if (!lost.is_keyspace() || live.closed_by() == 0 || !loss.has_value()) return std::nullopt;
  lost.id = loss->collection_id;
  lost.lost_at = loss->lost_at;
  return lost;
}

// Returns why the cluster's list speaks against this backup, or nothing.
std::string FindNewerBackup(const LostCollection& lost, uint64_t newest, const Manifest& manifest,
                            const std::vector<service::Backup>& listed) {
  const service::Backup* newer = nullptr;
  for (const service::Backup& one : listed) {
    const uint64_t reach = std::min(one.last_mark(), lost.lost_at);
    // A continuous backup has gone on with the other collections, so it would outdo itself.
    const bool may_be_this =
        one.first_mark() <= manifest.first_mark() && reach <= manifest.last_mark();
    if (may_be_this || reach <= newest || one.first_mark() > lost.lost_at ||
        !IsAmong(lost.live.name(), one.collections()))
      continue;
    if (newer == nullptr || one.last_mark() > newer->last_mark()) newer = &one;
  }
  if (newer == nullptr) return "";
  return absl::StrCat("this backup has it up to ", DateOf(newest), ", and the backup '",
                      absl::CEscape(newer->name()), "' reaches to ", DateOf(newer->last_mark()),
                      "; use that one, or if it is gone or unfit, remove it from the list with "
                      "`rasputin backups forget`");
}

// A cluster that was put back to older disks gives ids out again. Only a swap or a recovery renames
// a collection.
bool IsCopyOf(const type::v1::Collection& saved, const LostCollection& lost) {
  const type::v1::Collection& live = lost.live;
  const bool may_be_renamed =
      saved.fence() != live.fence() || live.name() == api::RecoveredName(lost.id);
  return saved.id() == lost.id && saved.type() == live.type() &&
         (saved.name() == live.name() || may_be_renamed);
}

// Sets `saved` and `checkpoint`, or returns why the backup cannot restore the collection. A lost
// range serves no backup, so all that is saved under this id is from before the loss.
std::string ChooseState(const Manifest& manifest, uint64_t at,
                        const std::vector<service::Backup>& listed, LostCollection* lost) {
  if (lost->live.loss().accepted())
    return "its loss was accepted; finish that with `rasputin collection open`";
  uint64_t newest = 0;
  bool has_namesake = false;
  for (const SavedCollection& saved : manifest.collections()) {
    const bool is_same = IsCopyOf(saved.collection(), *lost);
    has_namesake |= !is_same && saved.collection().name() == lost->live.name();
    if (!is_same || saved.version() == 0 || saved.complete_to() < manifest.first_mark()) continue;
    newest = std::max(newest, saved.complete_to());
    const uint64_t checkpoint = at == 0 ? saved.complete_to() : at;
    if (checkpoint < lost->checkpoint || checkpoint < saved.version() ||
        checkpoint > saved.complete_to())
      continue;
    lost->checkpoint = checkpoint;
    lost->saved = saved;
  }
  if (newest == 0 && has_namesake)
    return absl::StrCat("the backup has only another collection of that name; use another backup",
                        lost->is_keyspace() ? ", or restore this one without --lost" : kSwapAdvice);
  if (newest == 0 && manifest.first_mark() > lost->lost_at)
    return "the backup begins after the loss; use the newest one from before it";
  if (newest == 0)
    return "the backup lacks it; use another, or accept the loss with `rasputin collection open`";
  if (lost->checkpoint == 0) return "the backup lacks it at this restore point; leave out --at";
  type::v1::Collection& saved = *lost->saved.mutable_collection();
  std::string note = saved.options().restore_note();
  saved.set_name(lost->live.name());
  *saved.mutable_options() = OptionsAfterFill(lost->live.options());
  saved.mutable_options()->set_restore_note(std::move(note));
  lost->saved.clear_earlier_options();
  return FindNewerBackup(*lost, newest, manifest, listed);
}

// [T-93] Returns whether the cluster has had all that the backup has saved.
absl::StatusOr<bool> HasHistoryOf(const BackupClient& backups, const Manifest& manifest) {
  if (manifest.history().empty()) return true;
  service::ReadChangesRequest request;
  request.set_history(manifest.history());
  const absl::Status status = backups.ReadChanges(request).status();
  if (!status.ok() && !absl::IsOutOfRange(status)) return status;
  return status.ok();
}

std::string OtherHistoryText(const LostCollection& lost) {
  return absl::StrCat(
      "the backup may have writes that the cluster gave up when it was put back to older disks; "
      "use "
      "a backup that was begun since, or give --at the time of those disks; if no disks were put "
      "back, the recovery has lost these writes, so give --collection ",
      lost.live.name(), " --at ", lost.checkpoint);
}

}  // namespace

absl::StatusOr<std::vector<LostCollection>> ChooseLost(Cluster* cluster, const BackupReader& reader,
                                                       const RestoreOptions& options,
                                                       Restored* result) {
  const absl::StatusOr<ClusterView> view = AwaitLosses(&cluster->admin, options.collections);
  if (!view.ok()) return view.status();
  for (const std::string& name : options.collections) {
    if (view->collections.contains(name)) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("the cluster has no collection '", absl::CEscape(name),
                     "' that this user may see; `rasputin collection ls` lists them"));
  }
  const auto leave_out = [result](const std::string& name, const std::string& why) {
    result->left_out.push_back(
        absl::StrCat("the collection '", name, "' is not restored, because ", why));
    result->incomplete = true;
  };
  for (const auto& [name, doubt] : view->doubts) leave_out(name, doubt);
  std::vector<LostCollection> damaged;
  for (const auto& [name, live] : view->collections) {
    std::optional<LostCollection> lost = AsLost(live, *view);
    if (lost.has_value() && IsAmong(name, options.collections)) damaged.push_back(*std::move(lost));
  }
  if (damaged.empty()) return damaged;
  // Ids of collections mean something only within one cluster.
  if (const uint64_t saved = reader.manifest().cluster_id(); saved != view->cluster_id) {
    return absl::FailedPreconditionError(absl::StrCat(
        saved == 0 ? "the backup does not name its cluster" : "the backup is of another cluster",
        "; check --endpoints, or use another backup", kSwapAdvice));
  }
  const absl::StatusOr<uint64_t> checkpoint = ChooseCheckpoint(reader, options);
  if (!checkpoint.ok()) return checkpoint.status();
  const auto listed = cluster->backups.List();
  if (!listed.ok()) return listed.status();
  const uint64_t at = options.at == 0 ? 0 : *checkpoint;
  const absl::StatusOr<bool> is_trusted =
      at != 0 ? true : HasHistoryOf(cluster->backups, reader.manifest());
  if (!is_trusted.ok()) return is_trusted.status();
  std::vector<LostCollection> chosen;
  for (LostCollection& lost : damaged) {
    std::string why = ChooseState(reader.manifest(), at, *listed, &lost);
    if (why.empty() && !*is_trusted) why = OtherHistoryText(lost);
    if (why.empty()) {
      chosen.push_back(std::move(lost));
    } else {
      leave_out(lost.live.name(), why);
    }
  }
  return chosen;
}

}  // namespace rasputin::client::backup
