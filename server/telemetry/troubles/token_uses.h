// Remembers when each token was last used at this node, to warn of those that will be missed.
//
// Times are in seconds since 1970-01-01 UTC. The class is thread-safe.

#ifndef RASPUTIN_SERVER_TELEMETRY_TROUBLES_TOKEN_USES_H_
#define RASPUTIN_SERVER_TELEMETRY_TROUBLES_TOKEN_USES_H_

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "rasputin/type/v1/rights.pb.h"
#include "server/front/access/permissions.h"

namespace rasputin::server {

class TokenUses {
 public:
  // The caller must have shown the token's secret, so that unauthenticated callers cannot fill the
  // table.
  void Note(absl::string_view id, int64_t now_seconds);
  // Lists the tokens that expire within their notice and were used within as long, the earliest
  // first. The notice is a tenth of a token's life, and at most 14 days, so a token that is rotated
  // in time never appears. An expired one appears while it is still tried. This also forgets the
  // tokens that `rights` lacks, so it must be called regularly.
  std::vector<type::v1::Token> ListExpiring(const Permissions& permissions, int64_t now_seconds);

 private:
  std::mutex mutex_;
  std::map<std::string, int64_t> used_at_;  // The key is the id.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_TROUBLES_TOKEN_USES_H_
