// Implements the pacing and the logging of replacement_loop.h.

#include "server/node/repair/replacement_loop.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::server {
namespace {

constexpr std::chrono::milliseconds kRetryPeriod = std::chrono::seconds(1);
// A change of replicas continues after this timeout, and a later step asks for it again.
constexpr consensus::Duration kCallTimeout = std::chrono::seconds(10);

// Returns an empty string if the store is not listed.
template <typename Stores>
std::string ListedAddressOf(const Stores& stores, uint64_t id) {
  for (const auto& store : stores) {
    if (store.store_id() == id) return store.peer_address();
  }
  return "";
}

// The disk of a predecessor may just not be mounted, and hold what the other replicas lack.
std::string ObjectToReplacing(const ReplacementLoop::Call& call) {
  const CallResult result =
      call(Rpc::kClusterListStores, admin::v1::ListStoresRequest(), kCallTimeout);
  admin::v1::ListStoresResponse list;
  if (result.code != absl::StatusCode::kOk || !list.ParseFromString(std::string(result.body)))
    return "the stores cannot be listed: " + result.message;
  const auto lacks_data = [](const auto& one) { return one.load().lacks_data(); };
  if (std::count_if(list.statuses().begin(), list.statuses().end(), lacks_data) < 2) return "";
  return "several stores lack files: mount the old disk, or give it up with `rasputin store "
         "replace`";
}

}  // namespace

ReplacementLoop::ReplacementLoop(const Quarantine* quarantine, WorkScheduler* scheduler, Call call)
    : quarantine_(quarantine), scheduler_(scheduler), call_(std::move(call)) {}

void ReplacementLoop::AddMetrics(MetricsRegistry* registry) const {
  registry->AddCounterSource("rasputin_ranges_replaced_total",
                             "Replicas of damaged stores that this process has replaced.",
                             [this] { return static_cast<double>(ranges_replaced_.load()); });
}

void ReplacementLoop::LogQuarantinedFolders() const {
  for (const std::string& folder : quarantine_->Kept()) {
    LOG(WARNING) << "The folder " << folder << " holds a damaged store that was set aside, "
                 << Quarantine::BytesOf(folder) << " bytes; nothing needs it any more once its "
                 << "replicas are replaced: remove it with rm -r. event=damaged-store-kept";
  }
}

void ReplacementLoop::AddPredecessors(const storage::v1::StoreManifest& manifest,
                                      const storage::v1::StoreBook& book,
                                      const std::set<uint64_t>& present) {
  predecessors_.clear();
  const auto& at_join = manifest.bootstrap().stores();
  const std::string address = ListedAddressOf(at_join, manifest.store_id());
  for (const auto& store : at_join) {
    if (store.store_id() < manifest.store_id() && store.peer_address() == address &&
        !present.contains(store.store_id()) &&
        ListedAddressOf(book.stores(), store.store_id()) == address) {
      predecessors_.push_back(store.store_id());
    }
  }
}

void ReplacementLoop::Start(uint64_t own_store) {
  const absl::StatusOr<std::optional<Replacement>> replacement = quarantine_->ReadReplacement();
  if (!replacement.ok()) {
    LOG(ERROR) << "Which stores were to be replaced is not known: "
               << replacement.status().message() << ". event=replacement-unknown";
  }
  has_file_ = replacement.ok() && replacement->has_value();
  Replacement work = has_file_ ? **replacement : Replacement();
  for (const uint64_t store : predecessors_) {
    if (!work.Has(store)) work.stores.push_back(store);
  }
  if (!has_file_ && work.stores.empty()) return;
  if (work.Has(0)) {
    LOG(ERROR) << "The id of a damaged store could not be found out: `rasputin store ls` shows it "
                  "as dead, `rasputin store replace` and `store forget` replace it. "
                  "event=replacement-unknown";
  }
  replacer_ = std::make_unique<StoreReplacer>(
      own_store, work.stores, [this](Rpc method, const google::protobuf::MessageLite& request) {
        return call_(method, request, kCallTimeout);
      });
  scheduler_->AddAfter(std::chrono::milliseconds(0), [this] { Step(); });
}

void ReplacementLoop::Step() {
  if (scheduler_->shutting_down()) return;
  const std::string objection =
      predecessors_.empty() || ranges_replaced_ != 0 ? "" : ObjectToReplacing(call_);
  const StoreReplacer::Step step =
      objection.empty() ? replacer_->Run()
                        : StoreReplacer::Step{StoreReplacer::Progress::kRetry, objection};
  ranges_replaced_ = replacer_->ranges_replaced();
  if (step.progress == StoreReplacer::Progress::kRetry) {
    if (step.text != last_step_text_) {
      LOG(WARNING) << "The replacement of the damaged store goes on soon: " << step.text
                   << ". event=replacement-waits";
    }
  } else if (!step.text.empty()) {
    LOG(INFO) << "The replacement goes on: " << step.text << ". event=replacement-step";
  }
  last_step_text_ = step.text;
  if (step.progress == StoreReplacer::Progress::kDone) {
    const absl::Status removed = has_file_ ? quarantine_->RemoveReplacement() : absl::OkStatus();
    if (removed.ok()) {
      LOG(INFO) << "The damaged store is replaced: " << ranges_replaced_
                << (ranges_replaced_ == 1 ? " range" : " ranges")
                << " by this process. event=store-replaced";
      return LogQuarantinedFolders();
    }
    LOG(WARNING) << "The replacement is done, but cannot be recorded: " << removed.message()
                 << ". event=replacement-waits";
  }
  const bool wait = step.progress != StoreReplacer::Progress::kMore;
  scheduler_->AddAfter(wait ? kRetryPeriod : std::chrono::milliseconds(0), [this] { Step(); });
}

}  // namespace rasputin::server
