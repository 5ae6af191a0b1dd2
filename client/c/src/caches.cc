// Implements rasputin/caches.h over the Cache of the C++ client.
//
// The program gets copies, because the cache's thread changes its rows at any time.

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/c/src/call.h"
#include "client/c/src/views.h"
#include "client/recipes/cache.h"

struct rasputin_cache {
  rasputin_cache(const rasputin_client* client, const rasputin_cache_options* options)
      : call(client, options) {}

  rasputin::client::c::Call call;
  std::optional<rasputin::client::Client> keys;
  std::unique_ptr<rasputin::client::Cache> copy;
};

namespace rasputin::client::c {
namespace {

using CopiedRows = std::map<std::string, std::string>;
using HeldRows = Held<rasputin_rows, CopiedRows>;

// A wait notices after this time that the cache has dropped its rows.
constexpr std::chrono::milliseconds kCacheCheckPeriod(100);

// Returns why the cache must not be used.
rasputin_error* CacheRefusal(const rasputin_cache* cache, Arguments* arguments) {
  arguments->NotNull(cache, "the cache");
  return arguments->status().ok() ? cache->call.Interruption() : NewError(arguments->status());
}

rasputin_rows* HandOverRows(CopiedRows rows) {
  auto* const held = new HeldRows(std::move(rows));
  held->lists.Add(held->message, &held->rows, &held->count, [](const auto& row) {
    return rasputin_pair{ViewOf(row.first), ViewOf(row.second)};
  });
  return held;
}

}  // namespace

extern "C" {

rasputin_error* rasputin_cache_open(rasputin_client* client, rasputin_bytes prefix,
                                    const rasputin_cache_options* options,
                                    rasputin_cache** cache) noexcept {
  auto made = std::make_unique<rasputin_cache>(client, options);
  Call& call = made->call;
  call.Out(cache, "the place for the cache");
  const rasputin_cache_options& given = call.Options(options);
  CacheOptions wanted{call.Bytes(prefix, "the prefix"), call.Collection(given.collection)};
  if (given.bytes_max != 0) wanted.bytes_max = given.bytes_max;
  if (rasputin_error* error = call.Begin()) return error;
  auto opened = Cache::Open(&made->keys.emplace(call.keys()), wanted);
  if (!opened.ok()) return call.End(opened.status());
  made->copy = *std::move(opened);
  *cache = made.release();
  return nullptr;
}

rasputin_error* rasputin_cache_get(const rasputin_cache* cache, rasputin_bytes key,
                                   rasputin_rows** rows) noexcept {
  Arguments arguments;
  arguments.Out(rows, "the place for the rows");
  const std::string wanted = arguments.Key(key);
  if (rasputin_error* error = CacheRefusal(cache, &arguments)) return error;
  absl::StatusOr<std::optional<std::string>> value = cache->copy->TryGet(wanted);
  if (!value.ok()) return cache->call.End(value.status());
  CopiedRows found;
  if (value->has_value()) found.emplace(wanted, std::move(**value));
  *rows = HandOverRows(std::move(found));
  return nullptr;
}

rasputin_error* rasputin_cache_rows(const rasputin_cache* cache, rasputin_bytes prefix,
                                    rasputin_rows** rows) noexcept {
  Arguments arguments;
  arguments.Out(rows, "the place for the rows");
  const std::string wanted = arguments.Bytes(prefix, "the prefix");
  if (rasputin_error* error = CacheRefusal(cache, &arguments)) return error;
  absl::StatusOr<CopiedRows> found = cache->copy->TryRows(wanted);
  if (!found.ok()) return cache->call.End(found.status());
  *rows = HandOverRows(*std::move(found));
  return nullptr;
}

void rasputin_rows_free(rasputin_rows* rows) noexcept { HeldRows::Free(rows); }

uint64_t rasputin_cache_version(const rasputin_cache* cache) noexcept {
  return cache == nullptr || cache->call.IsInherited() ? 0 : cache->copy->version();
}

rasputin_error* rasputin_cache_await(const rasputin_cache* cache, uint64_t version,
                                     int64_t wait_ms) noexcept {
  Arguments arguments;
  const WaitOptions wait{nullptr, arguments.EndOfWait(wait_ms)};
  do {
    if (rasputin_error* error = CacheRefusal(cache, &arguments)) return error;
    const auto left =
        std::chrono::ceil<std::chrono::milliseconds>(wait.until - std::chrono::steady_clock::now());
    if (cache->copy->Await(version, std::min(left, kCacheCheckPeriod))) return nullptr;
    if (rasputin_error* error = cache->call.End(cache->copy->TryGet("").status())) return error;
  } while (!wait.IsOver());
  return NewError(absl::DeadlineExceededError(
      "the cache has not reached the version in time; check whether it follows"));
}

rasputin_error* rasputin_cache_check(const rasputin_cache* cache) noexcept {
  Arguments arguments;
  if (rasputin_error* error = CacheRefusal(cache, &arguments)) return error;
  return cache->call.End(cache->copy->status());
}

void rasputin_cache_free(rasputin_cache* cache) noexcept { FreeHandle(cache); }

}  // extern "C"
}  // namespace rasputin::client::c
