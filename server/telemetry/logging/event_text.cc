// Holds the table of the protocol's events; see the header.

#include "server/telemetry/logging/event_text.h"

#include <array>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"

namespace rasputin::server {
namespace {

using consensus::EventType;

struct Wording {
  EventType type;
  EventWeight weight;
  const char* sentence;  // $range, $store and $detail stand for fields of the event.
};

constexpr EventWeight kCounted = EventWeight::kCounted;
constexpr EventWeight kStep = EventWeight::kStep;
constexpr EventWeight kNews = EventWeight::kNews;
constexpr EventWeight kWarning = EventWeight::kWarning;

// An event of a range is a step unless it tells of damage: range_digest.h sums the others up.
constexpr Wording kWordings[] = {
    {EventType::kCampaignProbing, kCounted, "This store asks whether it could lead range $range."},
    {EventType::kCampaignPulling, kStep,
     "This store fetches entries of range $range, so that it can lead it."},
    {EventType::kCampaignVoting, kStep, "This store asks for votes to lead range $range."},
    {EventType::kBecameLeader, kStep, "This store was elected to lead range $range."},
    {EventType::kSteppedDown, kStep, "This store gives way to a newer election in range $range."},
    {EventType::kAbdicated, kStep, "This store no longer leads range $range."},
    {EventType::kReleased, kStep, "The leader of range $range lets this store vote again."},
    {EventType::kBound, kCounted, "This store follows the leader of range $range."},
    {EventType::kBindingEnded, kStep, "This store no longer waits for the leader of range $range."},
    {EventType::kVoteGranted, kCounted, "This store has voted in range $range."},
    {EventType::kLeaseAcquired, kStep, "This store has the lease of range $range, and serves it."},
    {EventType::kLeaseEnded, kStep, "This store's lease of range $range has run out."},
    {EventType::kCommitAdvanced, kCounted, "More entries of range $range are committed."},
    {EventType::kLogTruncated, kStep,
     "This store replaces entries of range $range that were never committed."},
    {EventType::kTransferStarted, kStep, "This store begins to hand range $range over."},
    {EventType::kTransferAborted, kStep,
     "This store keeps range $range, because its successor did not take over."},
    {EventType::kConfigurationChanged, kStep, "The members of range $range have changed."},
    {EventType::kSupportGranted, kCounted, "This store supports the leases of store $store."},
    {EventType::kSupportGained, kNews, "Store $store answers."},
    {EventType::kSupportLost, kWarning,
     "Store $store does not answer. Unless it was stopped on purpose, run `rasputin doctor`."},
    {EventType::kSupportWithdrawn, kStep,
     "This store no longer supports the leases of store $store, so others may take its ranges."},
    {EventType::kLeasesSuspended, kWarning,
     "This node stood still for $detail ms, or its clock jumped. It trusts its leases again once "
     "other stores confirm them. If this repeats, look for overload, swapping or a paused "
     "machine."},
    {EventType::kClockSuspect, kWarning,
     "The clocks of this machine moved $detail ms against each other. If the time was not set on "
     "purpose, check its time service."},
    {EventType::kDiskStalled, kWarning,
     "This store stops renewing leases, because no write to its disk has ended in time. Unless the "
     "node stood still, check the disk."},
    {EventType::kDiskRecovered, kNews, "This store renews leases again, because its disk answers."},
    {EventType::kLoopHung, kWarning,
     "This store stops renewing leases, because its work is stuck. Check the disk and the load of "
     "the machine."},
    {EventType::kLoopRecovered, kNews, "This store renews leases again, because its work goes on."},
    {EventType::kValueDamaged, kWarning,
     "A value of $detail bytes in range $range is damaged on this disk. If no repair follows, "
     "start the members of the range that are down."},
    {EventType::kValueRepaired, kNews,
     "A value of $detail bytes in range $range was repaired from store $store. Check the disk."},
    {EventType::kValueLost, kWarning,
     "A value of $detail bytes in range $range is damaged on all members, and its readers get "
     "DATA_LOSS. Write it again, or put its file back from a copy."},
};

// Every commit looks its event up, so the rows are found by index.
constexpr std::array<const Wording*, 256> kWordingOfType = [] {
  std::array<const Wording*, 256> rows{};
  for (const Wording& wording : kWordings) rows[static_cast<uint8_t>(wording.type)] = &wording;
  return rows;
}();

}  // namespace

EventWeight WeightOf(EventType type) {
  const Wording* wording = kWordingOfType[static_cast<uint8_t>(type)];
  return wording == nullptr ? kStep : wording->weight;
}

std::string SentenceOf(const consensus::Event& event) {
  const Wording* wording = kWordingOfType[static_cast<uint8_t>(event.type)];
  if (wording == nullptr) return "";
  return absl::StrReplaceAll(wording->sentence, {{"$range", absl::StrCat(event.range.value())},
                                                 {"$store", absl::StrCat(event.peer_store.value())},
                                                 {"$detail", absl::StrCat(event.detail)}});
}

}  // namespace rasputin::server
