// See accepted_tokens.h.

#include "server/front/services/etcd/link/accepted_tokens.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "absl/strings/cord.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::server {
namespace {

// This is the default of etcd's --auth-token-ttl.
constexpr uint64_t kTokenIdleMsMax = 300'000;
constexpr uint64_t kTokenNoteMs = 30'000;
// A further token is checked anew in each call, and lasts five minutes from its last noted use.
constexpr size_t kRememberedTokensMax = 100'000;
constexpr size_t kTokensPerNote = 1000;

}  // namespace

const AcceptedTokens::Use* AcceptedTokens::Find(uint64_t keyspace, const std::string& text) const {
  const auto tokens = keyspaces_.find(keyspace);
  if (tokens == keyspaces_.end()) return nullptr;
  const auto use = tokens->second.uses.find(text);
  return use == tokens->second.uses.end() ? nullptr : &use->second;
}

bool AcceptedTokens::Renew(const ClockReading& now, uint64_t keyspace, const std::string& text,
                           const KeyspaceToken& token, uint64_t stamp, uint64_t known_ms) {
  const uint64_t now_ms = store_->ClockVersion(now) >> 16;
  OfKeyspace& tokens = keyspaces_[keyspace];
  if (!std::exchange(is_tended_, true)) tasks_.Spawn(Tend());
  auto place = tokens.uses.find(text);
  const bool is_new = place == tokens.uses.end();
  const uint64_t used_ms = std::max(known_ms, is_new ? token.issued_ms : place->second.used_ms);
  if (used_ms + kTokenIdleMsMax < now_ms) return false;
  if (is_new) {
    if (count_ >= kRememberedTokensMax) return true;
    ++count_;
    place = tokens.uses.emplace(text, Use{token, 0, 0, token.issued_ms}).first;
  }
  Use& use = place->second;
  use.stamp = stamp;
  use.used_ms = now_ms;
  if (use.noted_ms + kTokenNoteMs <= now_ms) {
    use.noted_ms = now_ms;
    tokens.unnoted.push_back(use.token.id);
  }
  return true;
}

Task<> AcceptedTokens::Tend() {
  while (!keyspaces_.empty()) {
    co_await Sleep(std::chrono::milliseconds(kTokenNoteMs));
    const uint64_t now_ms = store_->ClockVersion(now()) >> 16;
    for (auto entry = keyspaces_.begin(); entry != keyspaces_.end();) {
      auto& [uses, unnoted] = entry->second;
      if (!unnoted.empty()) tasks_.Spawn(Note(entry->first, std::exchange(unnoted, {})));
      count_ -= uses.size();
      absl::erase_if(uses, [now_ms](const auto& use) {
        return use.second.used_ms + kTokenIdleMsMax < now_ms;
      });
      count_ += uses.size();
      entry = uses.empty() ? keyspaces_.erase(entry) : std::next(entry);
    }
  }
  is_tended_ = false;
}

// A failure does little harm, because each token that stays in use is noted again.
Task<> AcceptedTokens::Note(uint64_t keyspace, std::vector<uint64_t> ids) {
  for (size_t first = 0; first < ids.size(); first += kTokensPerNote) {
    storage::v1::KeyspaceUsersChange change;
    change.set_kind(storage::v1::KeyspaceUsersChange::KIND_USE_TOKENS);
    const size_t end = std::min(ids.size(), first + kTokensPerNote);
    for (size_t i = first; i < end; ++i) change.add_tokens(ids[i]);
    const KeyspaceWriteReply reply = co_await link_->Write(keyspace, kv::Operation::kKeyspaceUsers,
                                                           absl::Cord(change.SerializeAsString()),
                                                           now().boot + kEtcdCallDuration);
    if (reply.error.has_value()) co_return;
  }
}

}  // namespace rasputin::server
