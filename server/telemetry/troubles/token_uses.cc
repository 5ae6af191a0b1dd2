// See token_uses.h.

#include "server/telemetry/troubles/token_uses.h"

#include <algorithm>
#include <iterator>

namespace rasputin::server {
namespace {

constexpr int64_t kNoticeSecondsMax = 14 * 86400;
constexpr int64_t kExpiredUseSeconds = 600;

bool WillBeMissed(const type::v1::Token& token, int64_t used_at, int64_t now) {
  const auto expires_at = static_cast<int64_t>(token.expires_at_seconds());
  if (now >= expires_at) return used_at >= expires_at && now - used_at <= kExpiredUseSeconds;
  const int64_t life = expires_at - static_cast<int64_t>(token.created_at_seconds());
  const int64_t notice = std::min(life / 10, kNoticeSecondsMax);
  return expires_at - now <= notice && now - used_at <= notice;
}

}  // namespace

void TokenUses::Note(absl::string_view id, int64_t now_seconds) {
  const std::lock_guard<std::mutex> lock(mutex_);
  used_at_[std::string(id)] = now_seconds;
}

std::vector<type::v1::Token> TokenUses::ListExpiring(const Permissions& permissions,
                                                     int64_t now_seconds) {
  std::vector<type::v1::Token> expiring;
  std::unique_lock<std::mutex> lock(mutex_);
  for (auto use = used_at_.begin(); use != used_at_.end();) {
    const storage::v1::TokenRecord* record = permissions.FindToken(use->first);
    if (record != nullptr && WillBeMissed(record->token(), use->second, now_seconds)) {
      expiring.push_back(record->token());
    }
    use = record == nullptr ? used_at_.erase(use) : std::next(use);
  }
  lock.unlock();
  std::stable_sort(expiring.begin(), expiring.end(), [](const auto& one, const auto& other) {
    return one.expires_at_seconds() < other.expires_at_seconds();
  });
  return expiring;
}

}  // namespace rasputin::server
