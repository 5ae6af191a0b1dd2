// Defines Subscription, and the options and results of the calls for changes.
//
// Their fields are those of the C interface. An empty collection means `default`.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_CHANGES_HPP_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_CHANGES_HPP_

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "changes.h"
#include "keys.hpp"
#include "range.hpp"

namespace rasputin {

// One write or deletion. See rasputin_change.
struct Change {
  std::string key{};
  // It is missing after a deletion, and if only keys were asked for.
  std::optional<std::string> value{};
  std::uint64_t version = 0;
  bool deleted = false;
  std::uint64_t expires = 0;
  std::uint64_t lease = 0;
  std::string position{};
  bool expired = false;
  std::uint64_t transaction = 0;
  std::optional<Entry> previous{};
};

// The changes of whole transactions. See rasputin_change_batch.
struct ChangeBatch {
  std::vector<Change> changes{};
  std::uint64_t complete_to = 0;
  // Save it, and pass it as `after` to go on behind the batch [L-44].
  std::string position{};
  // It names the batch for Subscription::Acknowledge.
  std::string receipt{};
};

// The options of a subscription. See rasputin_subscription_options.
struct SubscriptionOptions {
  CallOptions call{};
  std::string collection{};
  // This is for the version of a snapshot.
  std::uint64_t after_version = 0;
  bool by_key = false;
  bool keys_only = false;
  // This is the `position` of a batch.
  std::optional<std::string> after{};
  std::optional<std::string> name{};
  bool previous = false;
};

// The batches of a subscription. With a `name`, changes come again in the next subscription
// unless the program acknowledges them [L-45].
class Subscription : public Range<ChangeBatch> {
 public:
  // Marks a batch and all earlier ones as processed. See rasputin_subscription_acknowledge.
  Status Acknowledge(const ChangeBatch& batch) {
    if (!opened()) return opened();
    return detail::Check(rasputin_subscription_acknowledge(handle_.get(), batch.receipt.c_str()));
  }

 private:
  friend class Client;
  Subscription(Range<ChangeBatch> batches, std::shared_ptr<rasputin_subscription> handle)
      : Range(std::move(batches)), handle_(std::move(handle)) {}

  std::shared_ptr<rasputin_subscription> handle_;
};

// A subscriber whose position the cluster stores. See rasputin_subscriber.
struct Subscriber {
  std::string name{};
  std::string user{};
  std::string start{};
  std::string end{};
  std::uint64_t complete_to = 0;
  std::chrono::milliseconds lag{};
};

// The options of a new subscriber. See rasputin_subscriber_options.
struct SubscriberOptions {
  CallOptions call{};
  std::string collection{};
  // This is the `position` of a batch.
  std::optional<std::string> after{};
};

// The options of a watch.
struct WatchOptions {
  CallOptions call{};
  std::string collection{};
};

// The options of a wait for a change. See rasputin_wait_options.
struct WaitOptions {
  CallOptions call{};
  std::string collection{};
  std::uint64_t after = 0;
};

// How a wait has ended. See rasputin_wait_result.
struct WaitResult {
  bool changed = false;
  std::uint64_t version = 0;
};

namespace detail {

inline const char* TextOrNull(const std::optional<std::string>& text) {
  return text ? Text(*text) : nullptr;
}

inline rasputin_subscription_options ToC(const SubscriptionOptions& in) {
  return {ToC(in.call),         Text(in.collection), in.after_version, in.by_key, in.keys_only,
          TextOrNull(in.after), TextOrNull(in.name), in.previous,      {}};
}

inline rasputin_subscriber_options ToC(const SubscriberOptions& in) {
  return {ToC(in.call), Text(in.collection), TextOrNull(in.after), {}};
}

inline rasputin_wait_options ToC(const WaitOptions& in) {
  return {ToC(in.call), Text(in.collection), in.after, {}};
}

inline Change From(const rasputin_change& in) {
  return {From(in.entry.key),
          IfAvailable(in.entry.value),
          in.entry.version,
          in.deleted,
          in.entry.expires,
          in.entry.lease,
          From(in.position),
          in.expired,
          in.transaction,
          in.previous == nullptr ? std::nullopt : std::optional(From(*in.previous))};
}

inline ChangeBatch From(const rasputin_change_batch& in) {
  return {AllFrom<Change>(in.changes, in.count, From), in.complete_to, in.position, in.receipt};
}

inline Subscriber From(const rasputin_subscriber& in) {
  return {in.name,      in.user,        From(in.start),
          From(in.end), in.complete_to, std::chrono::milliseconds(in.lag_ms)};
}

inline std::vector<Subscriber> From(const rasputin_subscriber_list& in) {
  return AllFrom<Subscriber>(in.subscribers, in.count, From);
}

template <typename Function, typename Keys>
Result<WaitResult> Wait(rasputin_client* client, Function function, Keys keys, Duration wait,
                        const WaitOptions& options) {
  const rasputin_wait_options plain = ToC(options);
  rasputin_wait_result out{};
  const Status status = Check(function(client, keys, wait.ms(), &plain, &out));
  if (!status) return status.error();
  return WaitResult{out.changed, out.version};
}

}  // namespace detail

}  // namespace rasputin

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_CHANGES_HPP_
