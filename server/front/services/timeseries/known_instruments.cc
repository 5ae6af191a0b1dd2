// See known_instruments.h.

#include "server/front/services/timeseries/known_instruments.h"

#include <algorithm>
#include <utility>

namespace rasputin::server {
namespace {

constexpr size_t kRecentInstrumentsMax = 100'000;
// The points of one export differ in time by less, for one instrument and for a whole resource.
constexpr uint64_t kInstrumentSpreadMs = 1000;
constexpr uint64_t kResourceSpreadMs = 30'000;
// An export may be overtaken by those of so long a time.
constexpr uint64_t kExportOvertakenMs = 5 * 60 * 1000;

}  // namespace

bool KnownInstruments::HasNewStreams(const Sighting& sighting) {
  if (recent_.size() >= kRecentInstrumentsMax) earlier_ = std::exchange(recent_, {});
  const uint64_t time_ms = sighting.time_ms;
  const auto came_before = [&](uint64_t hash) {
    return Touch(hash, time_ms).first_ms + kResourceSpreadMs <= time_ms;
  };
  const bool knows_resource = came_before(sighting.resource);
  Entry& entry = Touch(sighting.instrument, time_ms);
  if (entry.streams == 0) {
    const bool knows_process = came_before(sighting.process);
    entry.awaits_storing = knows_resource || (sighting.is_young && !knows_process);
  } else if (sighting.streams > entry.streams && entry.first_ms + kInstrumentSpreadMs <= time_ms) {
    entry.awaits_storing = true;
  }
  entry.streams = std::max(entry.streams, sighting.streams);
  if (entry.awaits_storing) entry.grown_ms = std::max(entry.grown_ms, time_ms);
  return entry.grown_ms != 0 && time_ms < entry.grown_ms + kInstrumentSpreadMs &&
         entry.grown_ms <= time_ms + kExportOvertakenMs;
}

void KnownInstruments::NoteStored(uint64_t instrument) {
  for (auto* entries : {&recent_, &earlier_}) {
    if (const auto found = entries->find(instrument); found != entries->end())
      found->second.awaits_storing = false;
  }
}

KnownInstruments::Entry& KnownInstruments::Touch(uint64_t hash, uint64_t time_ms) {
  const auto [recent, is_added] = recent_.try_emplace(hash, Entry{.first_ms = time_ms});
  if (!is_added) return recent->second;
  if (const auto earlier = earlier_.find(hash); earlier != earlier_.end())
    recent->second = earlier->second;
  return recent->second;
}

}  // namespace rasputin::server
