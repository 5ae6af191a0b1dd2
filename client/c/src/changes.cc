// Implements rasputin/changes.h: subscriptions, watches and the wait for a change.
//
// The C++ client resumes them at other nodes.

#include <algorithm>
#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "client/c/src/call.h"
#include "client/c/src/cursor.h"
#include "client/c/src/key_messages.h"
#include "client/c/src/views.h"
#include "client/recipes/follow_key.h"

struct rasputin_subscription
    : rasputin::client::c::Cursor<rasputin::change::v1::SubscribeResponse, rasputin_change_batch> {
  using Cursor::Cursor;
};

struct rasputin_watch
    : rasputin::client::c::Cursor<rasputin::kv::v1::GetResponse, rasputin_result> {
  using Cursor::Cursor;
};

namespace rasputin::client::c {
namespace {

rasputin_change ChangeOf(const change::v1::Change& change, bool keys_only) {
  const bool has_value = !keys_only && !change.deleted();
  return {{ViewOf(change.key()),
           has_value ? ViewOf(change.value()) : rasputin_bytes{},
           change.version(),
           change.expires(),
           change.lease_id(),
           {}},
          change.deleted(),
          ViewOf(change.position()),
          {}};
}

rasputin_error* WaitForChange(Call* call, change::v1::WatchRequest request, int64_t wait_ms,
                              const rasputin_wait_options* options, rasputin_wait_result* result) {
  call->Out(result, "the place for the result");
  const rasputin_wait_options& given = call->Options(options);
  request.set_collection(call->Collection(given.collection));
  request.set_after(given.after);
  const WaitOptions wait{nullptr, call->EndOfWait(wait_ms)};
  if (rasputin_error* error = call->Begin()) return error;
  const auto answer = call->keys().Watch(std::move(request), wait);
  if (answer.ok()) *result = {answer->changed(), answer->version(), {}};
  return call->End(answer.status());
}

}  // namespace

extern "C" {

rasputin_error* rasputin_subscription_open(rasputin_client* client, rasputin_interval keys,
                                           const rasputin_subscription_options* options,
                                           rasputin_subscription** subscription) noexcept {
  auto cursor = std::make_unique<rasputin_subscription>(client, options);
  Call& call = cursor->call;
  call.Out(subscription, "the place for the subscription");
  const rasputin_subscription_options& given = call.Options(options);
  change::v1::SubscribeRequest request;
  request.set_collection(call.Collection(given.collection));
  std::tie(*request.mutable_start(), *request.mutable_end()) = call.Bounds(keys);
  request.set_after(given.after);
  request.set_by_key(given.by_key);
  request.set_keys_only(given.keys_only);
  if (rasputin_error* error = call.Begin()) return error;
  const auto unpack = [keys_only = given.keys_only](const change::v1::SubscribeResponse& response,
                                                    Lists* lists,
                                                    std::vector<rasputin_change_batch>* batches) {
    rasputin_change_batch& batch = batches->emplace_back();
    batch.complete_to = response.complete_to();
    lists->Add(response.changes(), &batch.changes, &batch.count,
               [&](const change::v1::Change& change) { return ChangeOf(change, keys_only); });
  };
  cursor->Start(call.keys().OpenSubscription(std::move(request)), unpack);
  if (given.after == 0) {
    if (rasputin_error* error = cursor->Turn()) return error;
  }
  *subscription = cursor.release();
  return nullptr;
}

rasputin_error* rasputin_subscription_next(rasputin_subscription* subscription,
                                           const rasputin_change_batch** batch) noexcept {
  return rasputin_subscription::Next(subscription, batch);
}

void rasputin_subscription_free(rasputin_subscription* subscription) noexcept {
  FreeHandle(subscription);
}

rasputin_error* rasputin_watch_open(rasputin_client* client, const char* collection,
                                    rasputin_bytes key, const rasputin_call_options* options,
                                    rasputin_watch** watch) noexcept {
  auto cursor = std::make_unique<rasputin_watch>(client, options);
  Call& call = cursor->call;
  call.Out(watch, "the place for the watch");
  const std::string name = call.Collection(collection);
  const std::string watched = call.Key(key);
  if (rasputin_error* error = call.Begin()) return error;
  cursor->Start(OpenKeyStates(call.keys(), name, watched),
                [](const kv::v1::GetResponse& state, Lists*, std::vector<rasputin_result>* states) {
                  states->push_back(ResultOf(state));
                });
  *watch = cursor.release();
  return nullptr;
}

rasputin_error* rasputin_watch_next(rasputin_watch* watch, const rasputin_result** state) noexcept {
  return rasputin_watch::Next(watch, state);
}

void rasputin_watch_free(rasputin_watch* watch) noexcept { FreeHandle(watch); }

rasputin_error* rasputin_wait_for_change(rasputin_client* client, rasputin_bytes key,
                                         int64_t wait_ms, const rasputin_wait_options* options,
                                         rasputin_wait_result* result) noexcept {
  Call call(client, options);
  change::v1::WatchRequest request;
  request.set_key(call.Key(key));
  return WaitForChange(&call, std::move(request), wait_ms, options, result);
}

rasputin_error* rasputin_wait_for_change_in(rasputin_client* client, rasputin_interval keys,
                                            int64_t wait_ms, const rasputin_wait_options* options,
                                            rasputin_wait_result* result) noexcept {
  Call call(client, options);
  change::v1::WatchRequest request;
  std::tie(*request.mutable_key(), *request.mutable_end()) = call.Bounds(keys);
  request.set_to_end(request.end().empty());
  return WaitForChange(&call, std::move(request), wait_ms, options, result);
}

}  // extern "C"
}  // namespace rasputin::client::c
