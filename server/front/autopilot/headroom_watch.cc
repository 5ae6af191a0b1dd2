// See headroom_watch.h.

#include "server/front/autopilot/headroom_watch.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "range/load/figures.h"
#include "range/types/headroom.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::server {
namespace {

using type::v1::ProcessorLoad;

constexpr Duration kHeadroomPeriod = std::chrono::seconds(1);
constexpr size_t kSamplesInMean = 5;
constexpr size_t kMeansInPeak = 60;
// When a load begins, the reports of followers lag behind and show room that they do not have. So a
// store waits for this many means near its limit.
constexpr size_t kMeansNearLimit = 3;
constexpr size_t kPeersPerPeriod = 4;
constexpr Duration kReportLifetime = std::chrono::seconds(5);
constexpr size_t kReliefRangesMax = 256;

ProcessorLoad MeanOf(const std::deque<ProcessorLoad>& samples) {
  const auto count = static_cast<double>(samples.size());
  ProcessorLoad mean;
  for (const ProcessorLoad& one : samples) {
    mean.set_used_cores(mean.used_cores() + one.used_cores() / count);
    mean.set_spare_cores(mean.spare_cores() + one.spare_cores() / count);
    mean.set_idle_cores(mean.idle_cores() + one.idle_cores() / count);
    mean.set_serial_cores(mean.serial_cores() + one.serial_cores() / count);
    mean.set_machine_id(one.machine_id());
  }
  return mean;
}

}  // namespace

HeadroomWatch::HeadroomWatch(PartList* parts, const FrontOptions* options, StoreId self,
                             StorePort* store, api::Router* router, Dispatcher* dispatcher)
    : FrontPart(parts),
      options_(options),
      self_(self),
      store_(store),
      router_(router),
      dispatcher_(dispatcher) {
  if (options_->processor_load != nullptr) tasks_.Spawn(Watch());
}

Task<> HeadroomWatch::Watch() {
  while (true) {
    Measure();
    ForgetOutdated();
    const bool works = !means_.empty() && range::Saturation(means_.back()) > 0;
    if (works && options_->autopilot.enabled) ChoosePeers();
    for (const StoreId store : to_ask_) tasks_.Spawn(Ask(store));
    to_ask_.clear();
    co_await Sleep(kHeadroomPeriod);
  }
}

void HeadroomWatch::Measure() {
  std::optional<ProcessorLoad> load = options_->processor_load(now().boot);
  if (!load.has_value()) {
    samples_.clear();
    means_.clear();
    return;
  }
  requests_per_second_ = 0;
  if (range::Saturation(*load) > 0) {
    const type::v1::RangeLoad total = store_->TotalLoad(now());
    requests_per_second_ = total.reads_per_second() + total.writes_per_second();
    // Several threads take turns, so the turns can fill a core while no thread does.
    if (load->used_cores() >= range::kSaturationAtEase) {
      load->set_serial_cores(std::max(load->serial_cores(), total.turn_cores()));
    }
  }
  samples_.push_back(*std::move(load));
  if (samples_.size() > kSamplesInMean) samples_.pop_front();
  means_.push_back(MeanOf(samples_));
  if (means_.size() > kMeansInPeak) means_.pop_front();
}

void HeadroomWatch::ForgetOutdated() {
  std::erase_if(peers_, [this](const auto& peer) { return now().boot >= peer.second.expires; });
  std::erase_if(relief_ranges_, [this](uint64_t id) { return router_->Find(id) == nullptr; });
}

void HeadroomWatch::ChoosePeers() {
  const std::vector<type::v1::StoreDescriptor> stores = router_->Stores();
  for (size_t i = 0; i < std::min(kPeersPerPeriod, stores.size()); ++i) {
    AskSoon(StoreId(stores[rotation_++ % stores.size()].store_id()));
  }
}

void HeadroomWatch::AskSoon(StoreId store) {
  if (store != self_) to_ask_.insert(store);
}

Task<> HeadroomWatch::Ask(StoreId store) {
  RangeCall call;
  call.kind = ForwardKind::kStoreStatus;
  call.body = absl::Cord(kBriefly);
  call.store = store;
  call.repeatable = true;
  call.deadline = now().boot + kHeadroomPeriod;
  const auto status = co_await dispatcher_->Ask<admin::v1::StoreStatus>(std::move(call));
  if (!status.ok() || !status->load().has_processor()) {
    peers_.erase(store);
    co_return;
  }
  for (const uint64_t id : status->load().relief_range_ids()) NoteReliefSplit(id);
  peers_[store] = {status->load(), now().boot + kReportLifetime};
}

void HeadroomWatch::NoteReliefSplit(uint64_t right_range_id) {
  if (relief_ranges_.size() < kReliefRangesMax && router_->Find(right_range_id) != nullptr) {
    relief_ranges_.insert(right_range_id);
  }
}

range::StoreStrain HeadroomWatch::Strain() const {
  if (means_.empty()) return {};
  const ProcessorLoad& own = means_.back();
  const std::string level =
      absl::StrCat("its store is at ", range::FormatShare(range::Saturation(own)), " of its limit");
  if (!range::IsNearLimit(own)) return {false, false, level + " and needs no relief"};
  if (!options_->placement) {
    return {true, false, level + " and --placement=false would leave both halves there"};
  }
  if (means_.size() < kMeansNearLimit ||
      !std::all_of(means_.rbegin(), means_.rbegin() + kMeansNearLimit, range::IsNearLimit)) {
    return {true, false, level + " and has only just got there"};
  }
  bool one_machine = true;
  range::StoreStrain relief = {true, true, ""};
  for (const auto& [id, report] : peers_) {
    const ProcessorLoad& other = report.load.processor();
    one_machine &= range::ShareBusyMachine(own, other);
    const type::v1::StoreDescriptor* store = router_->FindStore(id.value());
    const bool leaves = store == nullptr || store->state() == type::v1::STORE_STATE_DRAINING ||
                        store->state() == type::v1::STORE_STATE_DECOMMISSIONING;
    if (leaves) continue;
    const double led =
        requests_per_second_ > 0 ? report.load.requests_per_second() / requests_per_second_ : 1;
    const bool has_room = range::Relieves(own, other);
    if (!has_room && !range::HidesRoomToLead(own, other, led)) continue;
    relief.relieving_stores.push_back(id.value());
    if (!relief.text.empty()) continue;
    relief.text = absl::StrCat(
        level, " and store ", id.value(),
        has_room ? absl::StrCat(" has ", range::FormatCores(other.spare_cores()), " cores to spare")
                 : absl::StrCat(" leads only ", range::FormatShare(led), " as much"));
  }
  if (!relief.text.empty()) return relief;
  if (peers_.empty()) {
    return {true, false, level + " and no other store reports its room; add or start one"};
  }
  const std::string shared =
      one_machine ? absl::StrCat(" (they share its machine, where ",
                                 range::FormatCores(own.idle_cores()), " cores are idle)")
                  : "";
  return {
      true, false,
      absl::StrCat(level, " and no other store has room", shared, "; add processors or machines")};
}

const ProcessorLoad* HeadroomWatch::PeakOf(StoreId store) const {
  if (store != self_) {
    const auto peer = peers_.find(store);
    return peer == peers_.end() ? nullptr : &peer->second.load.peak_processor();
  }
  if (means_.empty()) return nullptr;
  return &*std::max_element(means_.begin(), means_.end(), [](const auto& a, const auto& b) {
    // A store that another process starves is at its limit while it uses less than usual.
    return std::pair(range::Saturation(a), a.used_cores()) <
           std::pair(range::Saturation(b), b.used_cores());
  });
}

void HeadroomWatch::Report(type::v1::StoreLoad* load) const {
  if (means_.empty()) return;
  *load->mutable_processor() = means_.back();
  *load->mutable_peak_processor() = *PeakOf(self_);
  for (const uint64_t id : relief_ranges_) load->add_relief_range_ids(id);
}

}  // namespace rasputin::server
