// Remembers the addresses that have lately called in plaintext.
//
// When it is full, a new address replaces the one that was seen longest ago. The class is not
// thread-safe.

#ifndef RASPUTIN_SERVER_TELEMETRY_AUDIT_PLAINTEXT_CALLERS_H_
#define RASPUTIN_SERVER_TELEMETRY_AUDIT_PLAINTEXT_CALLERS_H_

#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "consensus/core/types.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::server {

class PlaintextCallers {
 public:
  static constexpr size_t kCallersMax = 64;
  static constexpr consensus::Duration kMemory = std::chrono::minutes(10);

  void Note(consensus::Instant now, absl::string_view address, bool peer_port);
  // Sets the two fields about callers.
  void Describe(consensus::Instant now, admin::v1::StoreSecurity* security) const;

 private:
  struct Entry {
    std::string address;
    bool peer_port = false;
    consensus::Instant seen;
  };

  std::vector<Entry> entries_;  // The latest is last.
  consensus::Instant incomplete_until_ = consensus::Instant::min();
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_AUDIT_PLAINTEXT_CALLERS_H_
