// Implements port_memo.h.

#include "server/net/rpc/port_memo.h"

#include <cstddef>
#include <memory>

namespace rasputin::server {

PortMemo* PortMemo::Of(ServerStream* stream) {
  std::unique_ptr<ConnectionMemo>& slot = stream->connection_memo();
  if (slot == nullptr) slot = std::make_unique<PortMemo>();
  return static_cast<PortMemo*>(slot.get());
}

CallWindow* PortMemo::WindowOf(Rpc rpc, absl::string_view collection) {
  constexpr size_t kKindsMax = 16;
  Kind* idle = nullptr;
  for (Kind& kind : kinds_) {
    if (kind.rpc == rpc && kind.collection == collection) return &kind.window;
    if (kind.window.is_idle()) idle = &kind;
  }
  if (kinds_.size() < kKindsMax) idle = &kinds_.emplace_back();
  if (idle == nullptr) return nullptr;
  *idle = {rpc, std::string(collection), {}};
  return &idle->window;
}

}  // namespace rasputin::server
