// Implements rasputin/changes.h: subscriptions, subscribers, watches and the wait for a change.
//
// The C++ client resumes them at other nodes.

#include <algorithm>
#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/types/span.h"
#include "client/c/src/call.h"
#include "client/c/src/cursor.h"
#include "client/c/src/key_messages.h"
#include "client/c/src/views.h"
#include "client/recipes/follow_key.h"

struct rasputin_subscription
    : rasputin::client::c::Cursor<rasputin::change::v1::SubscribeResponse, rasputin_change_batch> {
  using Cursor::Cursor;

  std::shared_ptr<rasputin::client::Subscription> batches;
  std::string receipt;  // It is that of the batch that is lent.
};

struct rasputin_watch
    : rasputin::client::c::Cursor<rasputin::kv::v1::GetResponse, rasputin_result> {
  using Cursor::Cursor;
};

namespace rasputin::client::c {
namespace {

using HeldSubscriber = Held<rasputin_subscriber, change::v1::Subscriber>;
using HeldSubscribers = Held<rasputin_subscriber_list, change::v1::ListSubscribersResponse>;

// `State` is a change, or what that has replaced.
template <typename State>
rasputin_entry ViewOfState(const std::string& key, const State& state, bool has_value) {
  return {ViewOf(key),      has_value ? ViewOf(state.value()) : rasputin_bytes{},
          state.version(),  state.expires(),
          state.lease_id(), {}};
}

rasputin_change ChangeOf(const change::v1::Change& change, bool keys_only, Lists* lists) {
  rasputin_change view = {ViewOfState(change.key(), change, !keys_only && !change.deleted()),
                          change.deleted(),
                          change.expired(),
                          ViewOf(change.position()),
                          change.transaction(),
                          nullptr};
  size_t count = 0;
  lists->Add(
      absl::MakeSpan(&change.previous(), change.has_previous() ? 1 : 0), &view.previous, &count,
      [&](const change::v1::Previous& one) { return ViewOfState(change.key(), one, !keys_only); });
  return view;
}

rasputin_subscriber ViewOfSubscriber(const change::v1::Subscriber& in) {
  return {in.name().c_str(),
          in.user().c_str(),
          ViewOf(in.start()),
          ViewOf(in.end()),
          in.complete_to(),
          in.lag_ms(),
          {}};
}

std::string SubscriberName(const char* name, Arguments* arguments) {
  arguments->NotNull(name, "the name of the subscriber");
  return arguments->OptionalText(name, "the name of the subscriber");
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
  request.set_after(given.after_version);
  request.set_position(call.OptionalText(given.after_position, "the position"));
  request.set_name(call.OptionalText(given.name, "the name of the subscriber"));
  request.set_previous(given.previous != 0);
  request.set_by_key(given.by_key);
  request.set_keys_only(given.keys_only);
  if (rasputin_error* error = call.Begin()) return error;
  const auto unpack = [keys_only = given.keys_only, self = cursor.get()](
                          const change::v1::SubscribeResponse& response, Lists* lists,
                          std::vector<rasputin_change_batch>* batches) {
    rasputin_change_batch& batch = batches->emplace_back();
    batch.complete_to = response.complete_to();
    batch.position = response.position().c_str();
    self->receipt = self->batches->Receipt();
    batch.receipt = self->receipt.c_str();
    lists->Add(
        response.changes(), &batch.changes, &batch.count,
        [&](const change::v1::Change& change) { return ChangeOf(change, keys_only, lists); });
  };
  cursor->batches = call.keys().OpenSubscription(std::move(request));
  cursor->Start(cursor->batches, unpack);
  if (given.after_version == 0 && given.after_position == nullptr) {
    if (rasputin_error* error = cursor->Turn()) return error;
  }
  *subscription = cursor.release();
  return nullptr;
}

rasputin_error* rasputin_subscription_next(rasputin_subscription* subscription,
                                           const rasputin_change_batch** batch) noexcept {
  return rasputin_subscription::Next(subscription, batch);
}

rasputin_error* rasputin_subscription_acknowledge(rasputin_subscription* subscription,
                                                  const char* receipt) noexcept {
  Arguments arguments;
  arguments.NotNull(subscription, "the subscription");
  arguments.NotNull(receipt, "the receipt");
  if (!arguments.status().ok()) return NewError(arguments.status());
  if (rasputin_error* error = subscription->call.Interruption()) return error;
  return subscription->call.End(subscription->batches->Acknowledge(receipt), Effect::kWrites);
}

void rasputin_subscription_free(rasputin_subscription* subscription) noexcept {
  FreeHandle(subscription);
}

rasputin_error* rasputin_subscriber_create(rasputin_client* client, const char* name,
                                           rasputin_interval keys,
                                           const rasputin_subscriber_options* options,
                                           rasputin_subscriber** subscriber) noexcept {
  Call call(client, options);
  call.Clear(subscriber);
  const rasputin_subscriber_options& given = call.Options(options);
  change::v1::CreateSubscriberRequest request;
  request.set_collection(call.Collection(given.collection));
  request.set_name(SubscriberName(name, &call));
  std::tie(*request.mutable_start(), *request.mutable_end()) = call.Bounds(keys);
  request.set_position(call.OptionalText(given.after_position, "the position"));
  if (rasputin_error* error = call.Begin()) return error;
  absl::StatusOr<change::v1::Subscriber> made = call.keys().CreateSubscriber(std::move(request));
  if (made.ok() && subscriber != nullptr) {
    auto* const held = new HeldSubscriber(*std::move(made));
    *subscriber = held;
    **subscriber = ViewOfSubscriber(held->message);
    return nullptr;
  }
  return call.End(made.status(), Effect::kWrites);
}

void rasputin_subscriber_free(rasputin_subscriber* subscriber) noexcept {
  HeldSubscriber::Free(subscriber);
}

rasputin_error* rasputin_subscribers(rasputin_client* client, const char* collection,
                                     const rasputin_call_options* options,
                                     rasputin_subscriber_list** list) noexcept {
  Call call(client, options);
  call.Out(list, "the place for the list");
  const std::string name = call.Collection(collection);
  if (rasputin_error* error = call.Begin()) return error;
  absl::StatusOr<change::v1::ListSubscribersResponse> found = call.keys().ListSubscribers(name);
  if (!found.ok()) return call.End(found.status());
  auto* const held = new HeldSubscribers(*std::move(found));
  held->lists.Add(held->message.subscribers(), &held->subscribers, &held->count, ViewOfSubscriber);
  *list = held;
  return nullptr;
}

void rasputin_subscriber_list_free(rasputin_subscriber_list* list) noexcept {
  HeldSubscribers::Free(list);
}

rasputin_error* rasputin_subscriber_remove(rasputin_client* client, const char* collection,
                                           const char* name, const rasputin_call_options* options,
                                           bool* found) noexcept {
  Call call(client, options);
  call.Clear(found);
  change::v1::RemoveSubscriberRequest request;
  request.set_collection(call.Collection(collection));
  request.set_name(SubscriberName(name, &call));
  if (rasputin_error* error = call.Begin()) return error;
  const absl::StatusOr<bool> existed = call.keys().RemoveSubscriber(std::move(request));
  if (existed.ok() && found != nullptr) *found = *existed;
  return call.End(existed.status(), Effect::kWrites);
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
