// See damaged_messages.h.

#include "server/net/peer/damaged_messages.h"

#include <glog/logging.h>

#include <chrono>
#include <mutex>

#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

struct DamageTally {
  std::mutex mutex;
  DamagedMessages counted;
  consensus::Instant next_log = consensus::Instant::min();
};

DamageTally& TheDamageTally() {
  static auto* const tally = new DamageTally;
  return *tally;
}

}  // namespace

void CountDamagedMessage(const std::string& sender) {
  DamageTally& tally = TheDamageTally();
  const std::lock_guard<std::mutex> lock(tally.mutex);
  tally.counted = {tally.counted.count + 1, Now(), sender};
  if (tally.counted.last_at < tally.next_log) return;
  tally.next_log = tally.counted.last_at + std::chrono::minutes(1);
  LOG(WARNING) << "A message from " << sender << " did not match its checksum, and was dropped. "
               << "Check the network and the memory of both nodes. event=message-damaged";
}

DamagedMessages CountedDamagedMessages() {
  DamageTally& tally = TheDamageTally();
  const std::lock_guard<std::mutex> lock(tally.mutex);
  return tally.counted;
}

}  // namespace rasputin::server
