// Counts every event, and logs those that event_text.h finds worth a line.

#include "server/telemetry/logging/event_recorder.h"

#include <glog/logging.h>

#include <string>

#include "absl/strings/str_cat.h"
#include "server/telemetry/logging/event_text.h"

namespace rasputin::server {

EventRecorder::EventRecorder(MetricsRegistry* registry) {
  constexpr char kName[] = "rasputin_protocol_events_total";
  constexpr char kHelp[] = "Events of the consensus protocol by type.";
  for (int type = 0; type < kTypes; ++type) {
    const std::string name = consensus::ToString(static_cast<consensus::EventType>(type));
    if (name == "unknown") continue;
    counters_[type] = registry->AddCounter(kName, kHelp, absl::StrCat("type=\"", name, "\""));
  }
  other_ = registry->AddCounter(kName, kHelp, "type=\"other\"");
}

void EventRecorder::Record(const consensus::Event& event) {
  const int type = static_cast<int>(event.type);
  Counter* counter = type < kTypes ? counters_[type] : nullptr;
  (counter != nullptr ? counter : other_)->Increment();
  EventWeight weight = WeightOf(event.type);
  if (event.type == consensus::EventType::kDiskStalled) disk_stalled_ = true;
  // The first write after each start counts as a recovery too.
  if (event.type == consensus::EventType::kDiskRecovered && !disk_stalled_) {
    weight = EventWeight::kStep;
  }
  if (weight == EventWeight::kCounted || (weight == EventWeight::kStep && !VLOG_IS_ON(1))) return;
  std::string text = SentenceOf(event);
  if (VLOG_IS_ON(1)) absl::StrAppend(&text, " (", consensus::ToString(event), ")");
  LOG_AT_LEVEL(weight == EventWeight::kWarning ? google::GLOG_WARNING : google::GLOG_INFO)
      << text << " event=" << consensus::ToString(event.type);
}

}  // namespace rasputin::server
