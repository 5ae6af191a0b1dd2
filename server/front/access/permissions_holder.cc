// See permissions_holder.h.

#include "server/front/access/permissions_holder.h"

#include <utility>

namespace rasputin::server {

void RightsHolder::Set(storage::v1::AccessBook book) {
  auto rights = std::make_shared<const Rights>(std::move(book), Get().get());
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    rights_.swap(rights);  // The old copy is freed outside the lock.
  }
  if (++generation_ == 1 && on_first_copy_) on_first_copy_();
}

std::shared_ptr<const Rights> RightsHolder::Get() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return rights_;
}

bool RightsHolder::IsRefused(absl::string_view key_id) const {
  const std::shared_ptr<const Rights> rights = Get();
  return rights != nullptr && rights->IsRefused(key_id);
}

}  // namespace rasputin::server
