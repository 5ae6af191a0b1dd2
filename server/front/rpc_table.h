// The table of calls. Each RPC has one row, which says who serves it and what it demands.
//
// The build generates the enum of all RPCs from the protos, and an RPC without a row does not
// compile. The functions are pure and thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_RPC_TABLE_H_
#define RASPUTIN_SERVER_FRONT_RPC_TABLE_H_

#include <cstdint>
#include <optional>

#include "absl/strings/string_view.h"
#include "consensus/core/types.h"
#include "server/front/access/rules.h"
#include "server/front/ports/rpc.h"

namespace rasputin::server {

class CallTable;
class FrontPart;
struct OpenCall;

struct RpcRow {
  enum Trait {
    kCarriesValues = 1 << 0,  // It is a unary call of keys or values, and thus frequent.
    kGathers = 1 << 1,        // It is a single write, which may wait for others to share a sync.
    kEndless = 1 << 2,        // It may go on until its client ends it.
    kWaits = 1 << 3,          // It waits on purpose, but ends by itself.
    kOwnDeadline = 1 << 4,    // FrontOptions::call_duration_max does not apply to the whole call.
  };
  // Says who serves the call. server/loop/intake has all but the front end and the port.
  enum class Target : uint8_t { kFront, kInit, kSlow, kWhoAmI, kHealth, kReflection, kPort };

  bool Has(int any_of_traits) const { return (traits & any_of_traits) != 0; }

  Rpc rpc;
  Rule rule;
  int traits;
  Target target;
  // These two are set for kFront. The first tells whether a part has the call's handler, and the
  // second starts the call at that part.
  bool (*has_handler)(FrontPart* part) = nullptr;
  void (*start)(FrontPart* part, CallTable* calls, const consensus::ClockReading& now,
                OpenCall call) = nullptr;
};

const RpcRow& RowOf(Rpc rpc);
// `path` is like "/rasputin.kv.v1.KvService/Get". The search is linear.
std::optional<Rpc> FindRpc(absl::string_view path);
// The RPC must be one of the client port.
inline const char* PathOf(Rpc rpc) { return kRpcPaths[static_cast<int>(rpc)]; }

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_RPC_TABLE_H_
