// What a collection type tells the leader about a write that it may answer before the quorum.
//
// This is a plain value. range/async/README.md gives the rules.

#ifndef RASPUTIN_KV_FORMAT_LEADER_ONLY_ACK_H_
#define RASPUTIN_KV_FORMAT_LEADER_ONLY_ACK_H_

#include <cstdint>
#include <string>
#include <vector>

#include "kv/format/command.h"

namespace rasputin::kv {

// A type gives one only for a command that it is certain to execute in full, whichever of its own
// commands are applied first [C-16]. The range rules out other generations, locks and repeats.
struct LeaderOnlyAck {
  // The encoded response. It has the command's version, and has `early` set.
  std::string response;
  // A loss of the command counts as this many lost writes: sets, records or cells.
  uint64_t writes = 1;
  // The command uses the sequence of its RequestId plus each of these.
  std::vector<uint32_t> positions = {0};
  // A combined batch uses these instead [H-24].
  std::vector<RequestId> own_ids{};
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_FORMAT_LEADER_ONLY_ACK_H_
