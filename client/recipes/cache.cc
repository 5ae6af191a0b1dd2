// See cache.h.

#include "client/recipes/cache.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/internal/fork_guard.h"
#include "client/internal/quiet_thread.h"
#include "client/internal/repeat_status.h"
#include "client/internal/request_stamp.h"
#include "client/prefix.h"
#include "client/status.h"
#include "client/versions.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::client {
namespace {

constexpr size_t kCacheEntryBytes = 128;
constexpr auto kCachePause = std::chrono::milliseconds(500);

absl::Status TooLarge(const CacheOptions& options) {
  return absl::ResourceExhaustedError(
      absl::StrCat("the cache needs more than ", options.bytes_max,
                   " bytes; raise bytes_max, or choose a longer prefix"));
}

// Neither patience nor a new snapshot helps against such an error.
bool IsRefusalOfCache(const absl::Status& status) {
  if (status.ok() || HistoryIsGone(status) || absl::IsInternal(status)) return false;
  return absl::IsNotFound(status) || !MayPass(status);
}

}  // namespace

void Cache::State::Set(const std::string& key, Entry entry) {
  Erase(key);
  bytes += kCacheEntryBytes + key.size() + entry.value.size();
  if (entry.expires != 0) expiries.emplace(entry.expires, key);
  entries.emplace(key, std::move(entry));
}

void Cache::State::Erase(const std::string& key) {
  const auto old = entries.extract(key);
  if (old.empty()) return;
  bytes -= kCacheEntryBytes + old.key().size() + old.mapped().value.size();
  expiries.erase({old.mapped().expires, old.key()});
}

absl::StatusOr<std::unique_ptr<Cache>> Cache::Open(Client* client, const CacheOptions& options) {
  std::unique_ptr<Cache> cache(new Cache(client, options));
  if (const absl::Status loaded = cache->Load(); !loaded.ok()) return loaded;
  cache->thread_ = StartQuietThread("cache", [self = cache.get()] { self->Run(); });
  return cache;
}

Cache::Cache(Client* client, const CacheOptions& options)
    : guard_(std::make_unique<ThreadGuard>()), client_(client), options_(options) {}

Cache::~Cache() {
  if (guard_->IsInherited()) {
    Abandon(&closing_, &position_, &advanced_, &state_, &status_, &dropped_, &thread_);
    return;
  }
  closing_.Cancel();
  if (thread_.joinable()) thread_.join();
}

std::optional<std::string> Cache::Get(const std::string& key) const {
  return TryGet(key).value_or(std::nullopt);
}

std::map<std::string, std::string> Cache::Rows(const std::string& prefix) const {
  return TryRows(prefix).value_or(std::map<std::string, std::string>());
}

absl::StatusOr<std::optional<std::string>> Cache::TryGet(const std::string& key) const {
  if (guard_->IsInherited()) return guard_->Check();
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!dropped_.ok()) return dropped_;
  const auto found = state_.entries.find(key);
  if (found == state_.entries.end() || !found->second.LivesAt(VersionAtMs(NowMs()))) {
    return std::optional<std::string>();
  }
  return std::optional(found->second.value);
}

absl::StatusOr<std::map<std::string, std::string>> Cache::TryRows(const std::string& prefix) const {
  if (guard_->IsInherited()) return guard_->Check();
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!dropped_.ok()) return dropped_;
  const uint64_t now = VersionAtMs(NowMs());
  std::map<std::string, std::string> rows;
  for (auto row = state_.entries.lower_bound(prefix);
       row != state_.entries.end() && absl::StartsWith(row->first, prefix); ++row) {
    if (row->second.LivesAt(now)) rows.emplace_hint(rows.end(), row->first, row->second.value);
  }
  return rows;
}

uint64_t Cache::version() const {
  if (guard_->IsInherited()) return 0;
  const std::lock_guard<std::mutex> lock(mutex_);
  return state_.version;
}

bool Cache::Await(uint64_t version, std::chrono::milliseconds patience) const {
  if (guard_->IsInherited()) return false;
  std::unique_lock<std::mutex> lock(mutex_);
  const auto has_it = [&] { return dropped_.ok() && state_.version >= version; };
  advanced_.wait_for(lock, patience, [&] { return has_it() || stopped_; });
  return has_it();
}

bool Cache::stopped() const {
  if (guard_->IsInherited()) return true;
  const std::lock_guard<std::mutex> lock(mutex_);
  return stopped_;
}

absl::Status Cache::status() const {
  if (guard_->IsInherited()) return guard_->Check();
  const std::lock_guard<std::mutex> lock(mutex_);
  return status_;
}

absl::Status Cache::Load() {
  kv::v1::ScanRequest request;
  request.set_collection(options_.collection);
  request.set_start(options_.prefix);
  request.set_end(EndOfPrefix(options_.prefix));
  request.set_snapshot(true);
  State loaded;
  const auto add = [&](const kv::v1::KeyValue& row) {
    loaded.Set(row.key(), {row.value(), row.expires()});
    too_large_ = loaded.bytes > options_.bytes_max;
    return !too_large_ && !closing_.cancelled();
  };
  absl::Status status = client_->Scan(request, add, &loaded.version);
  if (too_large_) return TooLarge(options_);
  if (!status.ok() || closing_.cancelled()) return status;
  const std::lock_guard<std::mutex> lock(mutex_);
  std::swap(state_, loaded);
  position_.clear();
  status_ = dropped_ = absl::OkStatus();
  advanced_.notify_all();
  return status;
}

absl::Status Cache::Follow() {
  change::v1::SubscribeRequest request;
  request.set_collection(options_.collection);
  request.set_start(options_.prefix);
  request.set_end(EndOfPrefix(options_.prefix));
  request.set_position(position_);
  if (position_.empty()) request.set_after(version());
  const auto apply = [this](const change::v1::SubscribeResponse& response) {
    position_ = response.position();
    Apply(response);
    return !too_large_;
  };
  const absl::Status status = client_->Subscribe(request, apply, {&closing_});
  return too_large_ ? TooLarge(options_) : status;
}

void Cache::Apply(const change::v1::SubscribeResponse& response) {
  const std::lock_guard<std::mutex> lock(mutex_);
  for (const change::v1::Change& change : response.changes()) {
    if (change.deleted()) {
      state_.Erase(change.key());
    } else {
      state_.Set(change.key(), {change.value(), change.expires()});
    }
  }
  state_.version = response.complete_to();
  // The deletion of an expired key comes later than its expiry.
  while (!state_.expiries.empty() && state_.expiries.begin()->first <= state_.version) {
    state_.Erase(state_.expiries.begin()->second);
  }
  too_large_ = state_.bytes > options_.bytes_max;
  status_ = too_large_ ? TooLarge(options_) : absl::OkStatus();
  if (too_large_) DropRows(status_);
  advanced_.notify_all();
}

void Cache::DropRows(const absl::Status& cause) {
  dropped_ = cause;
  state_ = {{}, {}, 0, state_.version};
}

void Cache::Run() {
  const WaitOptions life_of_client{client_->cancellation(), client_->options().ends_at};
  bool must_load = false;
  do {
    absl::Status status = must_load ? Load() : absl::OkStatus();
    if (status.ok()) {
      status = Follow();
      must_load = HistoryIsGone(status) || absl::IsInternal(status);
    }
    if (closing_.cancelled()) return;
    const bool stops = too_large_ || life_of_client.IsOver();
    if (stops) status.Update(absl::DeadlineExceededError("the client has ended; make a new one"));
    // A right may be granted again, and a dropped collection may come back with other keys.
    const bool drops = stops || IsRefusalOfCache(status);
    must_load |= drops;
    const std::lock_guard<std::mutex> lock(mutex_);
    if (drops) DropRows(status);
    status_ = status;
    stopped_ = stops;
    advanced_.notify_all();
  } while (!stopped() && WaitOptions{&closing_}.Pause(kCachePause));
}

}  // namespace rasputin::client
