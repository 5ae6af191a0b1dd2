// Implements the steps of rejoining. The header explains their order.

#include "server/node/repair/rejoiner.h"

#include <glog/logging.h>

#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "server/node/bootstrap/random_id.h"
#include "server/node/storage/quarantine.h"
#include "server/node/storage/storage_dir.h"

namespace rasputin::server {
namespace {

constexpr std::chrono::milliseconds kRejoinPeriod = std::chrono::seconds(1);

}  // namespace

Rejoiner::Rejoiner(NodeInfo node, bool enabled, LocalStore* store, WorkScheduler* scheduler,
                   Ports ports)
    : node_(std::move(node)),
      enabled_(enabled),
      store_(store),
      scheduler_(scheduler),
      ports_(std::move(ports)) {}

void Rejoiner::AddMetrics(MetricsRegistry* registry) const {
  registry->AddGauge("rasputin_store_damaged", "1 while a damaged store waits to be replaced.",
                     [this] { return store_->is_blocked() ? 1.0 : 0.0; });
  registry->AddGauge("rasputin_quarantined_stores",
                     "Damaged stores that were set aside and are kept in --storage-dir.",
                     [this] { return static_cast<double>(store_->quarantine().Kept().size()); });
}

absl::Status Rejoiner::Start(const std::string& damage,
                             const std::optional<storage::v1::StoreManifest>& manifest) {
  damage_ = damage;
  IdentifyStore(manifest);
  store_->BlockUntilReplaced();
  if (!damage.empty()) {
    const absl::Status marked = store_->quarantine().MarkDamaged(damage);
    if (!marked.ok()) {
      return absl::Status(marked.code(),
                          absl::StrCat("--storage-dir ", node_.storage_dir, " is damaged: ", damage,
                                       "; and it cannot be marked: ", marked.message()));
    }
    LOG(ERROR) << "Store " << (store_id_ == 0 ? std::string("(unknown)") : absl::StrCat(store_id_))
               << " is damaged and is not opened again: " << damage << ". event=store-damaged";
  }
  const std::string obstacle = Obstacle();
  Report(obstacle.empty() ? "asking the cluster" : obstacle);
  if (obstacle.empty()) Schedule(std::chrono::milliseconds(0));
  return absl::OkStatus();
}

void Rejoiner::IdentifyStore(const std::optional<storage::v1::StoreManifest>& manifest) {
  const StorageDir& directory = *store_->storage_dir();
  cluster_id_ = manifest.has_value() ? manifest->cluster_id() : others_.FindClusterId();
  store_id_ = manifest.has_value() ? manifest->store_id() : StoreOfSegments(directory.log_path());
  contacts_ = others_.ListContacts();
}

std::string Rejoiner::Obstacle() const {
  if (!enabled_) return "--quarantine-rejoin is off: start without it to have the store replaced";
  if (api::GivesReason(damage_, api::Reason::kMayHaveServed))
    return "you must choose a side; see \"A copy with a quorum of its own\" in disasters.md";
  if (contacts_.empty()) return "there is no other node to ask in --seed-peers";
  // The files on such a volume may be those of a clone, and the right one may only be unmounted.
  if (api::GivesReason(damage_, api::Reason::kRanWithoutLog) && store_->quarantine().HasVolumes()) {
    return "mount this node's own volumes, and run `rasputind verify --clear`; if these are its "
           "own, empty the file DAMAGED and restart the node";
  }
  if (const absl::Status may = store_->quarantine().CheckMaySetAside(); !may.ok())
    return std::string(may.message());
  const size_t kept = store_->quarantine().Kept().size();
  if (damage_.empty() || kept < Quarantine::kKeptMax) return "";
  return absl::StrCat(
      kept, " damaged stores are kept in the directory already: replace the disk, or remove them");
}

void Rejoiner::Schedule(std::chrono::milliseconds wait) {
  scheduler_->AddAfter(wait, [this] { Attempt(); });
}

void Rejoiner::Attempt() {
  if (scheduler_->shutting_down() || !store_->is_blocked()) return;
  const std::string state = TryToJoin();
  if (!store_->is_blocked()) {
    if (!store_->is_open()) ports_.retry_open(kRejoinPeriod);
    return;
  }
  Report(state);
  Schedule(kRejoinPeriod);
}

std::string Rejoiner::TryToJoin() {
  const Quarantine& quarantine = store_->quarantine();
  const bool has_begun =
      quarantine.IsSetAside() && quarantine.ReadReplacement().value_or(std::nullopt).has_value();
  if (quarantine.Damage().has_value() && !has_begun) {
    std::string objection =
        others_.ObjectToGivingUp(store_id_ == 0 ? others_.ListStoresHere() : std::vector{store_id_},
                                 /*is_ordered=*/damage_ == Quarantine::kNoReason);
    if (!objection.empty()) return objection;
  }
  const absl::Status prepared = join_ == nullptr ? PrepareJoin() : absl::OkStatus();
  if (!prepared.ok()) return std::string(prepared.message());
  const ClusterJoin::Result result = join_->Try();
  return result.outcome == ClusterJoin::Outcome::kNoCluster ? "no other node of the cluster answers"
                                                            : result.text;
}

absl::StatusOr<Replacement> Rejoiner::RecordReplacement() const {
  const Quarantine& quarantine = store_->quarantine();
  absl::StatusOr<std::optional<Replacement>> written = quarantine.ReadReplacement();
  if (!written.ok()) {
    LOG(ERROR) << "Which stores were to be replaced is not known: " << written.status().message()
               << ". "
               << "`rasputin store ls` shows those that are dead, and `rasputin store replace` "
                  "replaces them. event=replacement-unknown";
    written = std::optional<Replacement>();
  }
  Replacement replacement = written->value_or(Replacement());
  // An earlier process has recorded the store if its files have moved or if the file lists it.
  const bool recorded = written->has_value() &&
                        (damage_.empty() || quarantine.IsSetAside() || replacement.Has(store_id_));
  if (recorded) return replacement;
  if (cluster_id_ != 0) replacement.cluster_id = cluster_id_;
  replacement.stores.push_back(store_id_);
  replacement.join_token = RandomId();
  if (absl::Status status = quarantine.WriteReplacement(replacement); !status.ok()) return status;
  return replacement;
}

absl::Status Rejoiner::PrepareJoin() {
  const absl::StatusOr<Replacement> replacement = RecordReplacement();
  if (!replacement.ok()) return replacement.status();
  if (store_id_ == 0) store_id_ = replacement->stores.back();
  ClusterJoin::Self self;
  self.store = node_.Descriptor();
  self.seeds = contacts_;
  self.as_new_store = true;
  self.cluster_id = replacement->cluster_id;
  self.token = replacement->join_token;
  ClusterJoin::Ports ports;
  ports.call_peer =
      BindPeerService(ports_.call_peer, ClusterJoin::kProbeTimeout, ClusterJoin::kJoinTimeout);
  ports.has_store = [this] { return !store_->is_blocked(); };
  ports.adopt = [this](const storage::v1::StoreManifest& manifest) {
    return store_->AdoptReplacement(manifest, store_id_, [this] { ClearReport(); });
  };
  ports.finish_init = [] {};
  ports.report_lost = [](uint64_t) {};
  join_ = std::make_unique<ClusterJoin>(std::move(self), std::move(ports));
  return absl::OkStatus();
}

void Rejoiner::Report(const std::string& state) {
  std::string text;
  if (!damage_.empty()) {
    text = absl::StrCat(
        "the store in ", node_.storage_dir, " is damaged and not in service: ", damage_,
        "; as soon as other stores are known to have its data, the store is set aside and "
        "replaced; if its cluster cannot live without it, ",
        api::GivesReason(damage_, api::Reason::kRolledBack)
            ? "bring its newest directory back, or recover from a survivor"
            : "try `rasputind verify --clear`, and then see replica-damaged in "
              "docs/operate/troubleshooting.md",
        "; now: ", state);
  } else {
    text =
        absl::StrCat("a damaged store was set aside, this node joins as a new one; now: ", state);
  }
  {
    const std::lock_guard<std::mutex> lock(text_mutex_);
    if (damage_text_ == text) return;
    damage_text_ = text;
  }
  LOG(WARNING) << "Clients must wait: " << text << ". event=rejoin-waits";
  // The lock is released first, because this enters the event loop, where damage_text() is called.
  ports_.set_lost(text);
}

void Rejoiner::ClearReport() {
  {
    const std::lock_guard<std::mutex> lock(text_mutex_);
    damage_text_.clear();
  }
  ports_.set_lost("");
}

std::string Rejoiner::damage_text() const {
  const std::lock_guard<std::mutex> lock(text_mutex_);
  return damage_text_;
}

}  // namespace rasputin::server
