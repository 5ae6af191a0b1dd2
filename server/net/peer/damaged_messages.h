// Counts the messages of other nodes that did not match their checksums [H-25].
//
// The figures belong to the process, because all its connections share the network and the memory.
// The functions are thread-safe.

#ifndef RASPUTIN_SERVER_NET_PEER_DAMAGED_MESSAGES_H_
#define RASPUTIN_SERVER_NET_PEER_DAMAGED_MESSAGES_H_

#include <cstdint>
#include <string>

#include "consensus/core/types.h"

namespace rasputin::server {

struct DamagedMessages {
  uint64_t count = 0;
  consensus::Instant last_at = consensus::Instant::min();
  std::string last_sender;  // This is an address.
};

// Also writes to the log, at most once a minute.
void CountDamagedMessage(const std::string& sender);
DamagedMessages CountedDamagedMessages();

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_PEER_DAMAGED_MESSAGES_H_
