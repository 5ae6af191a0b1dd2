// See plaintext_callers.h.

#include "server/telemetry/audit/plaintext_callers.h"

#include <algorithm>

#include "absl/strings/escaping.h"

namespace rasputin::server {

namespace {

constexpr size_t kAddressBytesMax = 64;

}  // namespace

void PlaintextCallers::Note(consensus::Instant now, absl::string_view address, bool peer_port) {
  address = address.substr(0, kAddressBytesMax);
  const auto known = std::find_if(entries_.begin(), entries_.end(), [&](const Entry& entry) {
    return entry.peer_port == peer_port && entry.address == address;
  });
  if (known != entries_.end()) {
    entries_.erase(known);
  } else if (entries_.size() == kCallersMax) {
    incomplete_until_ = entries_.front().seen + kMemory;
    entries_.erase(entries_.begin());
  }
  entries_.push_back({std::string(address), peer_port, now});
}

void PlaintextCallers::Describe(consensus::Instant now, admin::v1::StoreSecurity* security) const {
  for (auto it = entries_.rbegin(); it != entries_.rend() && now - it->seen < kMemory; ++it) {
    admin::v1::PlaintextCaller* caller = security->add_plaintext_callers();
    caller->set_address(absl::CHexEscape(it->address));
    caller->set_peer_port(it->peer_port);
    caller->set_seconds_ago((now - it->seen) / std::chrono::seconds(1));
  }
  security->set_more_plaintext_callers(now < incomplete_until_);
}

}  // namespace rasputin::server
