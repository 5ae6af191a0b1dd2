// See permissions_holder.h.

#include "server/front/access/permissions_holder.h"

#include <utility>

namespace rasputin::server {

void PermissionsHolder::Set(storage::v1::AccessBook book) {
  auto permissions = std::make_shared<const Permissions>(std::move(book), Get().get());
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    permissions_.swap(permissions);  // The old copy is freed outside the lock.
  }
  if (++generation_ == 1 && on_first_copy_) on_first_copy_();
}

std::shared_ptr<const Permissions> PermissionsHolder::Get() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return permissions_;
}

bool PermissionsHolder::IsRefused(absl::string_view key_id) const {
  const std::shared_ptr<const Permissions> permissions = Get();
  return permissions != nullptr && permissions->IsRefused(key_id);
}

}  // namespace rasputin::server
