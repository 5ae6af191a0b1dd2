// Says in plain words what an event of the protocol means, and who needs to read that.
//
// consensus::ToString gives the exact fields, for the simulator and for --verbose. The function is
// pure and thread-safe.

#ifndef RASPUTIN_SERVER_TELEMETRY_LOGGING_EVENT_TEXT_H_
#define RASPUTIN_SERVER_TELEMETRY_LOGGING_EVENT_TEXT_H_

#include <cstdint>
#include <string>

#include "consensus/core/event.h"

namespace rasputin::server {

enum class EventWeight : uint8_t {
  kCounted,  // It is too frequent even for --verbose.
  kStep,     // It appears only with --verbose.
  kNews,
  kWarning,
};

EventWeight WeightOf(consensus::EventType type);

// Returns complete sentences without terms, indexes and epochs. They are empty for an unknown type.
std::string SentenceOf(const consensus::Event& event);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_LOGGING_EVENT_TEXT_H_
