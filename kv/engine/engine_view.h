// The base of what Engine::NewView returns: an engine that refuses all changes.
//
// A view must be owned by a std::shared_ptr. Its state never changes, so it is its own view.

#ifndef RASPUTIN_KV_ENGINE_ENGINE_VIEW_H_
#define RASPUTIN_KV_ENGINE_ENGINE_VIEW_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"

namespace rasputin::kv {

class EngineView : public Engine, public std::enable_shared_from_this<EngineView> {
 public:
  std::shared_ptr<const Engine> NewView() const final { return shared_from_this(); }

  absl::Status Write(const EngineBatch& /*batch*/) final { return Refusal(); }
  absl::Status StartFlush() final { return Refusal(); }
  absl::StatusOr<std::optional<std::string>> GetPersisted(absl::string_view /*key*/) const final {
    return Refusal();
  }
  uint64_t UnflushedBytes() const final { return 0; }
  absl::StatusOr<std::unique_ptr<EngineIngest>> NewIngest(std::vector<KeySpan> /*spans*/) final {
    return Refusal();
  }
  absl::Status Ingest(EngineIngest* /*staged*/) final { return Refusal(); }
  void SetBeforeFlush(std::function<absl::Status()> /*step*/) final {}

 private:
  static absl::Status Refusal() { return absl::InternalError("a view only shows its own rows"); }
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ENGINE_VIEW_H_
