// See follow_key.h.

#include "client/recipes/follow_key.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

#include "client/internal/repeat_status.h"
#include "client/internal/request_stamp.h"
#include "client/versions.h"
#include "rasputin/change/v1/change.pb.h"

namespace rasputin::client {
namespace {

constexpr auto kPause = std::chrono::milliseconds(200);

absl::Status AwaitChange(Client* client, const kv::v1::GetRequest& get,
                         const kv::v1::GetResponse& seen, WaitOptions wait) {
  if (seen.expires() != 0) {
    // Expiry is no change [T-24], so the watch need not report it.
    const auto left =
        std::chrono::milliseconds(MsOfVersion(seen.expires())) - std::chrono::milliseconds(NowMs());
    wait.until = std::min(wait.until, std::chrono::steady_clock::now() + std::max(left, kPause));
  }
  change::v1::WatchRequest watch;
  watch.set_collection(get.collection());
  watch.set_key(get.key());
  // With 0, the watch would miss a change between the get and its own start.
  watch.set_after(std::max<uint64_t>({seen.read_version(), seen.version(), 1}));
  return client->Watch(watch, wait).status();
}

// Returns whether AwaitChange may have failed only because the expiry left it too little time.
bool IsAboutToExpire(const kv::v1::GetResponse& seen) {
  return seen.expires() != 0 && MsOfVersion(seen.expires()) <= NowMs() + kPause.count();
}

class KeyStates : public Reader<kv::v1::GetResponse> {
 public:
  KeyStates(const Client& client, const std::string& collection, const std::string& key)
      : client_(client.With({})) {
    get_.set_collection(collection);
    get_.set_key(key);
  }

 private:
  absl::StatusOr<bool> Read(kv::v1::GetResponse* state) override {
    while (true) {
      if (seen_.has_value()) {
        const absl::Status woken = AwaitChange(&client_, get_, *seen_, {});
        if (!woken.ok() && !(MayPass(woken) && IsAboutToExpire(*seen_))) return woken;
      }
      absl::StatusOr<kv::v1::GetResponse> now = client_.Get(get_);
      if (!now.ok()) return now.status();
      const bool is_new = !seen_.has_value() || seen_->found() != now->found() ||
                          (now->found() && seen_->version() != now->version());
      seen_ = *std::move(now);
      if (!is_new) continue;
      *state = *seen_;
      return true;
    }
  }

  Client client_;
  kv::v1::GetRequest get_;
  std::optional<kv::v1::GetResponse> seen_;
};

}  // namespace

std::unique_ptr<Reader<kv::v1::GetResponse>> OpenKeyStates(const Client& client,
                                                           const std::string& collection,
                                                           const std::string& key) {
  return std::make_unique<KeyStates>(client, collection, key);
}

absl::Status FollowKey(Client* client, const std::string& collection, const std::string& key,
                       const std::function<absl::StatusOr<bool>(const kv::v1::GetResponse&)>& take,
                       const WaitOptions& wait) {
  const WaitOptions limit{wait.cancellation, std::min(wait.until, client->options().ends_at)};
  kv::v1::GetRequest get;
  get.set_collection(collection);
  get.set_key(key);
  while (!limit.IsCancelled()) {
    const absl::StatusOr<kv::v1::GetResponse> seen = client->Get(get);
    const absl::StatusOr<bool> goes_on = seen.ok() ? take(*seen) : seen.status();
    if (goes_on.ok() && !*goes_on) return absl::OkStatus();
    absl::Status status = goes_on.ok() ? AwaitChange(client, get, *seen, limit) : goes_on.status();
    if (!status.ok()) {
      if (!MayPass(status)) return status;
      limit.Pause(kPause);
    }
    if (limit.IsOver() && !limit.IsCancelled()) {
      if (!goes_on.ok()) return status;
      return absl::DeadlineExceededError("the key did not reach the awaited state in time");
    }
  }
  return absl::CancelledError("the caller has cancelled the wait");
}

}  // namespace rasputin::client
