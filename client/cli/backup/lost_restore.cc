// See lost_restore.h.

#include "client/cli/backup/lost_restore.h"

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "api/restores/closed_name.h"
#include "api/restores/restore_note.h"
#include "client/cli/archive/threads.h"
#include "client/cli/backup/cluster.h"
#include "client/cli/backup/lost_choice.h"
#include "client/cli/backup/rebuild.h"

namespace rasputin::client::backup {
namespace {

constexpr int kPairsPerSwapMax = 1024;
constexpr size_t kSealThreads = 8;
constexpr uint64_t kRebuiltRecordsPerReport = 256;

std::unique_ptr<Rebuild> NewRebuild(type::v1::CollectionType type, const RebuildPass& pass) {
  switch (type) {
    case type::v1::COLLECTION_TYPE_LOG:
      return NewLogRebuild(pass);
    case type::v1::COLLECTION_TYPE_OBJECT:
      return NewObjectRebuild(pass);
    case type::v1::COLLECTION_TYPE_TIMESERIES:
      return NewSeriesRebuild(pass);
    default:
      return NewKeyRebuild(pass);
  }
}

// Restores one keyspace, or the other collections that share a restore point and so the reading of
// the files.
class LostGroup {
 public:
  struct Member {
    LostCollection lost;
    LostSpans spans;
    RebuildFindings findings;
    type::v1::Collection rebuilt;
  };

  LostGroup(Cluster* cluster, const BackupReader* reader, const RestoreOptions& options,
            std::vector<LostCollection> collections)
      : cluster_(cluster), reader_(*reader), given_(options), options_(options) {
    const LostCollection first = collections.front();
    is_keyspace_ = first.is_keyspace();
    result_.checkpoint = first.checkpoint;
    std::map<std::string, const SavedCollection*> chosen;
    for (LostCollection& lost : collections) {
      Member& member = members_[lost.target];
      member.lost = std::move(lost);
      chosen[member.lost.target] = &member.lost.saved;
    }
    options_.into.clear();
    options_.advice_on_labels = "change the labels with `rasputin collection update`";
    options_.accepts_aging = true;  // The same would have aged without the loss.
    // A keyspace keeps its options while it loads, so that a repeat still finds them.
    options_.with_options = !is_keyspace_ || !first.live.ready();
    if (is_keyspace_) {
      options_.loss = api::RestoreNote::Loss{first.id, first.lost_at};
    } else {
      options_.on_checked = options_.on_loaded = [](uint64_t, uint64_t) {};
      options_.read = std::bind_front(&LostGroup::Read, this);
      options_.on_aged = [this](const std::string& target, const std::string& what) {
        given_.on_aged(members_.at(target).lost.live.name(), what);
      };
    }
    steps_ = NewRestoreSteps(cluster->client.options(), reader_, options_, chosen, &result_);
  }

  // Leaves out the members whose files are damaged.
  absl::Status Check() {
    absl::Status status = ForEachDamaged([this](Member* member) {
      const auto listed = cluster_->backups.AcceptLoss(member->lost.live, /*dry_run=*/true);
      if (listed.ok()) member->spans = LostSpans(listed->lost());
      return listed.status();
    });
    if (status.ok()) status = steps_->CheckAll();
    if (!status.ok()) return status;
    for (auto& [target, member] : members_) {
      if (std::ranges::find(result_.collections, target) != result_.collections.end())
        checked_.push_back(&member);
    }
    return absl::OkStatus();
  }

  // Fails if another recovery has lost further ranges since the check, which would read as empty.
  absl::Status Seal() {
    return ForEachDamaged([this](const Member* member) {
      const auto sealed = cluster_->backups.Seal(member->lost.live);
      if (!sealed.ok() || LostSpans(sealed->lost()) == member->spans) return sealed.status();
      return absl::AbortedError(absl::StrCat("the collection '", member->lost.live.name(),
                                             "' has lost further ranges; repeat the command"));
    });
  }

  absl::Status Load() {
    is_loading_ = true;
    counted_ = 0;
    absl::Status status = steps_->LoadClosed();
    for (const type::v1::Collection& closed : steps_->Collections())
      members_.at(closed.name()).rebuilt = closed;
    return status;
  }

  bool is_keyspace() const { return is_keyspace_; }
  const std::vector<Member*>& members() const { return checked_; }
  Restored* result() { return &result_; }

 private:
  absl::Status ForEachDamaged(const std::function<absl::Status(Member*)>& step) {
    std::vector<Member*> all = checked_;
    if (checked_.empty()) {
      for (auto& [target, member] : members_) all.push_back(&member);
    }
    return InParallel(is_keyspace_ ? 0 : all.size(), kSealThreads,
                      [&](size_t i) { return step(all[i]); });
  }

  void Count(uint64_t total) {
    const uint64_t done = ++counted_;
    if (done % kRebuiltRecordsPerReport != 1) return;
    const std::lock_guard<std::mutex> lock(mutex_);
    (is_loading_ ? given_.on_loaded : given_.on_checked)(done, total);
  }

  // Takes the place of BackupReader::Read, with the lost items and then the survivors.
  absl::Status Read(const Replay& replay, const std::function<absl::Status(const Batch&)>& take,
                    DamagedCollections* unreadable) {
    std::map<const SavedCollection*, Member*> by_saved;
    for (auto& [target, member] : members_) by_saved[&member.lost.saved] = &member;
    const std::vector<type::v1::Collection> targets = steps_->Collections();
    std::vector<std::unique_ptr<Rebuild>> rebuilds;
    for (size_t i = 0; i < replay.collections.size(); ++i) {
      const Member& member = *by_saved.at(replay.collections[i]);
      const type::v1::Collection& live = member.lost.live;
      rebuilds.push_back(
          NewRebuild(live.type(), {cluster_, &member.spans, live.name(), api::NameWithId(live),
                                   is_loading_ ? api::NameWithId(targets[i]) : ""}));
    }
    const uint64_t total = is_loading_ ? 0 : reader_.RecordsOf(replay);
    const auto take_saved = [&](const Batch& saved) {
      const auto read = [&](const TakeRecord& pass_on) {
        return saved.read([&](Record* record) {
          Count(total);
          return rebuilds[saved.index]->AddSaved(record, pass_on);
        });
      };
      return take({saved.index, saved.records, read});
    };
    if (absl::Status read = reader_.Read(replay, take_saved, unreadable); !read.ok()) return read;
    return InParallel(rebuilds.size(), replay.threads, [&](size_t i) {
      if (unreadable != nullptr && unreadable->contains(i)) return absl::OkStatus();
      const auto read = [&](const TakeRecord& pass_on) {
        return rebuilds[i]->AddSurvivors([&](Record* record) {
          if (!is_loading_) return absl::OkStatus();
          Count(0);
          return pass_on(record);
        });
      };
      absl::Status status = take({i, UINT64_MAX, read});
      if (status.ok() && is_loading_) status = rebuilds[i]->Complete();
      by_saved.at(replay.collections[i])->findings = rebuilds[i]->findings();
      return status;
    });
  }

  Cluster* const cluster_;
  const BackupReader& reader_;
  const RestoreOptions& given_;
  RestoreOptions options_;
  bool is_keyspace_ = false;
  bool is_loading_ = false;
  std::map<std::string, Member> members_;  // By the name of the target.
  std::vector<Member*> checked_;
  Restored result_;
  std::unique_ptr<RestoreSteps> steps_;
  std::atomic<uint64_t> counted_ = 0;
  std::mutex mutex_;  // It guards the reports of progress.
};

class LostRestorer {
 public:
  LostRestorer(const ClientOptions& cluster, const BackupReader& reader,
               const RestoreOptions& options, RestoredLosses* result)
      : cluster_(cluster), reader_(reader), options_(options), result_(result), all_(result->all) {}

  absl::Status Run() {
    absl::Status status = Check();
    if (!status.ok()) return status;
    for (const std::unique_ptr<LostGroup>& group : groups_) {
      if (!options_.dry_run) {
        all_.begun = true;
        status = group->Seal();
        if (status.ok()) status = group->Load();
        if (!status.ok()) return status;
      }
      Report(group.get());
      if (options_.dry_run || !group->is_keyspace()) continue;
      if (status = cluster_.backups.Open({group->members()[0]->rebuilt}); !status.ok())
        return status;
    }
    std::ranges::sort(result_->collections, {}, &RestoredLoss::name);
    std::ranges::sort(all_.collections);
    return options_.dry_run ? absl::OkStatus() : Swap();
  }

 private:
  // Keyspaces come first, because each opens by itself.
  absl::Status Check() {
    if (absl::Status recent = cluster_.CheckNodesForRestore(); !recent.ok()) return recent;
    absl::StatusOr<std::vector<LostCollection>> chosen =
        ChooseLost(&cluster_, reader_, options_, &all_);
    if (!chosen.ok()) return chosen.status();
    std::map<std::pair<uint64_t, uint64_t>, std::vector<LostCollection>> groups;
    for (LostCollection& lost : *chosen)
      groups[lost.is_keyspace() ? std::pair<uint64_t, uint64_t>(0, lost.id)
                                : std::pair<uint64_t, uint64_t>(1, lost.checkpoint)]
          .push_back(std::move(lost));
    for (auto& [key, collections] : groups) {
      const std::string first = collections[0].live.name();
      const char* const others = collections.size() == 1 ? "' is" : "' and others are";
      auto group =
          std::make_unique<LostGroup>(&cluster_, &reader_, options_, std::move(collections));
      absl::Status status = group->Check();
      if (status.ok()) {
        groups_.push_back(std::move(group));
        continue;
      }
      if (!absl::IsFailedPrecondition(status) && !absl::IsDataLoss(status)) return status;
      for (const std::string& sentence : group->result()->left_out)
        all_.left_out.push_back(sentence);
      all_.left_out.push_back(
          absl::StrCat("the collection '", first, others, " not restored: ", status.message()));
      all_.incomplete = true;
    }
    if (!groups_.empty() || !all_.incomplete) return absl::OkStatus();
    return absl::FailedPreconditionError("nothing was changed");
  }

  void Report(LostGroup* group) {
    const Restored& part = *group->result();
    all_.checkpoint =
        all_.checkpoint == 0 ? part.checkpoint : std::min(all_.checkpoint, part.checkpoint);
    all_.written += part.written;
    all_.expired += part.expired;
    all_.leased += part.leased;
    all_.leases += part.leases;
    all_.incomplete |= part.incomplete;
    for (const std::string& name : part.authenticating) all_.authenticating.push_back(name);
    for (const std::string& sentence : part.left_out) options_.on_note(sentence);
    for (const LostGroup::Member* member : group->members()) {
      const LostCollection& lost = member->lost;
      all_.collections.push_back(lost.live.name());
      result_->collections.push_back(
          {lost.live.name(), lost.checkpoint, lost.lost_at, lost.is_keyspace() ? "" : lost.target});
      for (const std::string& sentence : member->findings.notes) options_.on_note(sentence);
      for (const std::string& sentence : member->findings.missing) options_.on_note(sentence);
      all_.incomplete |= !member->findings.missing.empty();
    }
  }

  absl::Status Swap() {
    std::vector<service::SwapCollectionsRequest> requests;
    for (const std::unique_ptr<LostGroup>& group : groups_) {
      if (group->is_keyspace()) continue;
      if (absl::Status unchanged = group->Seal(); !unchanged.ok()) return unchanged;
      for (const LostGroup::Member* member : group->members()) {
        if (requests.empty() || requests.back().names_size() == 2 * kPairsPerSwapMax)
          requests.emplace_back();
        requests.back().add_names(api::NameWithId(member->lost.live));
        requests.back().add_names(api::NameWithId(member->rebuilt));
      }
    }
    for (service::SwapCollectionsRequest& request : requests) {
      request.set_ends_restore(true);
      request.set_revoke_leases(true);
      const auto swapped = cluster_.backups.Swap(request);
      if (!swapped.ok()) return swapped.status();
      result_->leases_revoked += swapped->leases_revoked();
    }
    return absl::OkStatus();
  }

  Cluster cluster_;
  const BackupReader& reader_;
  const RestoreOptions& options_;
  RestoredLosses* const result_;
  Restored& all_;
  std::vector<std::unique_ptr<LostGroup>> groups_;
};

}  // namespace

absl::Status RestoreLost(const ClientOptions& cluster, const BackupReader& reader,
                         const RestoreOptions& options, RestoredLosses* result) {
  return LostRestorer(cluster, reader, options, result).Run();
}

}  // namespace rasputin::client::backup
