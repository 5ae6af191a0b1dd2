// Defines Client, from which all calls of the C++ interface begin.
//
// Calls block, and repeat what may be repeated [L-5]. A client is thread-safe, and one serves all
// threads of a process.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_CLIENT_HPP_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_CLIENT_HPP_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "caches.hpp"
#include "changes.hpp"
#include "client_options.hpp"
#include "collections.hpp"
#include "keys.hpp"
#include "leases.hpp"
#include "locks.hpp"
#include "logs.hpp"
#include "objects.hpp"
#include "pipeline.hpp"
#include "timeseries.hpp"
#include "transactions.hpp"
#include "workers.hpp"

namespace rasputin {

// The connections to one cluster. Its copies are the same client, which closes when the last of
// them and of all that they have made is gone.
class Client {
 public:
  // Makes a client without waiting for the network. `endpoints` has one or more `host:port`,
  // separated by commas.
  static Result<Client> Connect(const std::string& endpoints, const ClientOptions& options = {}) {
    const Result<detail::ClientHandle> handle = detail::NewClient(endpoints, options);
    if (!handle) return handle.error();
    return Client(*handle);
  }

  // Waits for the client's producers and pipelines, and then ends all its calls. Returns their
  // first failure that no call has reported. See rasputin_client_finish.
  Status Finish() const { return detail::Check(rasputin_client_finish(native_handle())); }
  // Does the same, but logs that failure.
  void Close() const { rasputin_client_close(native_handle()); }
  // Lends the handle of the C interface.
  rasputin_client* native_handle() const { return handle_.get(); }

  // Reads a key, or returns nothing if it is absent.
  Result<std::optional<Entry>> Get(std::string_view key, const GetOptions& options = {}) const {
    const rasputin_get_options plain = detail::ToC(options);
    rasputin_result* out = nullptr;
    const Status status =
        detail::Check(rasputin_get(native_handle(), detail::Bytes(key), &plain, &out));
    if (!status) return status.error();
    return detail::EntryOf(key, *detail::Owned<rasputin_result>(out, rasputin_result_free));
  }

  // Writes a key.
  Result<Outcome> Set(std::string_view key, std::string_view value,
                      const WriteOptions& options = {}) const {
    const rasputin_write_options plain = detail::ToC(options);
    rasputin_result* out = nullptr;
    return OutcomeOf(
        rasputin_set(native_handle(), detail::Bytes(key), detail::Bytes(value), &plain, &out),
        &out);
  }

  // Writes a key if it has a value or a version, or if it is absent. Check `success`.
  Result<Outcome> CompareAndSet(std::string_view key, std::string_view value,
                                const Condition& condition,
                                const WriteOptions& options = {}) const {
    const rasputin_write_options plain = detail::ToC(options);
    rasputin_result* out = nullptr;
    return OutcomeOf(
        rasputin_compare_and_set(native_handle(), detail::Bytes(key), detail::Bytes(value),
                                 detail::ToC(condition), &plain, &out),
        &out);
  }

  // Removes a key.
  Result<Outcome> Delete(std::string_view key, const WriteOptions& options = {}) const {
    const rasputin_write_options plain = detail::ToC(options);
    rasputin_result* out = nullptr;
    return OutcomeOf(rasputin_delete(native_handle(), detail::Bytes(key), &plain, &out), &out);
  }

  // Adds to a decimal 64-bit integer without any conflict, and returns the sum. See rasputin_add.
  Result<std::int64_t> Add(std::string_view key, std::int64_t amount,
                           const WriteOptions& options = {}) const {
    const rasputin_write_options plain = detail::ToC(options);
    std::int64_t sum = 0;
    const Status status =
        detail::Check(rasputin_add(native_handle(), detail::Bytes(key), amount, &plain, &sum));
    if (!status) return status.error();
    return sum;
  }

  // Removes the keys of an interval, and counts them [L-43]. After any error some may be gone.
  Result<std::uint64_t> DeleteInterval(const Interval& keys,
                                       const WriteOptions& options = {}) const {
    const rasputin_write_options plain = detail::ToC(options);
    std::uint64_t count = 0;
    return detail::Take(
        rasputin_delete_interval(native_handle(), detail::ToC(keys), &plain, &count), &count);
  }

  // Carries out independent operations, in any order and not atomically. Check each result.
  Result<std::vector<Result<Outcome>>> Batch(const std::vector<Operation>& operations,
                                             const BatchOptions& options = {}) const {
    const auto all = detail::AllToC<rasputin_operation>(operations, detail::ToC);
    const rasputin_batch_options plain = detail::ToC(options);
    rasputin_batch_result* out = nullptr;
    return detail::Take<std::vector<Result<Outcome>>>(
        rasputin_batch(native_handle(), all.data(), all.size(), &plain, &out), &out,
        rasputin_batch_result_free, detail::From);
  }

  // Reads keys in order, as they were at one moment [L-8].
  ScanRange Scan(const Interval& keys = {}, const ScanOptions& options = {}) const {
    const rasputin_scan_options plain = detail::ToC(options);
    rasputin_scan* scan = nullptr;
    rasputin_error* const error =
        rasputin_scan_open(native_handle(), detail::ToC(keys), &plain, &scan);
    const auto shared = detail::Share(handle_, scan, rasputin_scan_free);
    return {detail::RangeOf<Entry>(error, shared, rasputin_scan_next, detail::From), shared};
  }

  // Counts the keys that a scan would give.
  Result<std::uint64_t> Count(const Interval& keys = {}, const ScanOptions& options = {}) const {
    const rasputin_scan_options plain = detail::ToC(options);
    std::uint64_t count = 0;
    return detail::Take(rasputin_count(native_handle(), detail::ToC(keys), &plain, &count), &count);
  }

  // Makes a pipeline.
  Result<Pipeline> OpenPipeline(const PipelineOptions& options = {}) const {
    const rasputin_pipeline_options plain = {detail::ToC(options.call),
                                             options.operations_max,
                                             options.bytes_max,
                                             options.unordered,
                                             {}};
    rasputin_pipeline* pipeline = nullptr;
    const Status status = detail::Check(rasputin_pipeline_new(native_handle(), &plain, &pipeline));
    if (!status) return status.error();
    return Pipeline(detail::Share(handle_, pipeline, rasputin_pipeline_free));
  }

  // Runs a transaction atomically and at most once. Check `success`.
  Result<CommitResult> Commit(const CommitRequest& request, const CallOptions& call = {}) const {
    const detail::CommitLists lists(request);
    const rasputin_commit_request whole = lists.request();
    const rasputin_call_options plain = detail::ToC(call);
    rasputin_commit_result* out = nullptr;
    return detail::Take<CommitResult>(rasputin_commit(native_handle(), &whole, &plain, &out), &out,
                                      rasputin_commit_result_free, detail::From);
  }

  // Runs `function` and commits, and does both again if what it read has changed. Returns the
  // version of the commit. An error or an exception of the function writes nothing, and comes out
  // unless a read of that run has failed with a conflict. See rasputin_transact.
  Result<std::uint64_t> Transact(const std::function<Status(Transaction&)>& function,
                                 const CallOptions& call = {}) const {
    Attempt attempt{function};
    const rasputin_call_options plain = detail::ToC(call);
    std::uint64_t version = 0;
    const Status status =
        attempt.relay.Finish(rasputin_transact(native_handle(), Run, &attempt, &plain, &version));
    if (!status) return status.error();
    return version;
  }
  // Does the same with an idempotency key, or reads a snapshot.
  Result<std::uint64_t> Transact(const TransactOptions& options,
                                 const std::function<Status(Transaction&)>& function) const {
    Attempt attempt{function};
    std::vector<const char*> names;
    names.reserve(options.collections.size());
    for (const std::string& name : options.collections) names.push_back(detail::Text(name));
    const rasputin_transact_options plain = {detail::ToC(options.call),
                                             detail::IdempotencyKey(options.idempotency_key),
                                             options.read_only,
                                             names.data(),
                                             names.size(),
                                             {}};
    std::uint64_t version = 0;
    const Status status = attempt.relay.Finish(
        rasputin_transact_with(native_handle(), Run, &attempt, &plain, &version));
    if (!status) return status.error();
    return version;
  }

  // Returns one version for several spans. Pass it to reads as `at`, or to Subscribe as
  // `after_version`.
  Result<std::uint64_t> Snapshot(const std::vector<Span>& spans,
                                 const SnapshotOptions& options = {}) const {
    const auto all = detail::AllToC<rasputin_span>(spans, detail::ToC);
    const rasputin_snapshot_options plain = {
        detail::ToC(options.call), options.hold.ms(), options.at, {}};
    std::uint64_t version = 0;
    return detail::Take(
        rasputin_snapshot(native_handle(), all.data(), all.size(), &plain, &version), &version);
  }
  // Does the same for an interval of the collection `default`.
  Result<std::uint64_t> Snapshot(const Interval& keys, const SnapshotOptions& options = {}) const {
    return Snapshot(std::vector<Span>{Span{keys}}, options);
  }

  // Delivers every change of an interval once. The first batch is empty, and others may be.
  // Without a version or position, it has begun when the call returns, or has failed as `opened`
  // tells [L-40].
  Subscription Subscribe(const Interval& keys, const SubscriptionOptions& options = {}) const {
    const rasputin_subscription_options plain = detail::ToC(options);
    rasputin_subscription* handle = nullptr;
    rasputin_error* const error =
        rasputin_subscription_open(native_handle(), detail::ToC(keys), &plain, &handle);
    const auto shared = detail::Share(handle_, handle, rasputin_subscription_free);
    return {detail::RangeOf<ChangeBatch>(error, shared, rasputin_subscription_next, detail::From),
            shared};
  }

  // Creates a subscriber whose position the cluster stores [L-45].
  Result<Subscriber> CreateSubscriber(const std::string& name, const Interval& keys,
                                      const SubscriberOptions& options = {}) const {
    const rasputin_subscriber_options plain = detail::ToC(options);
    rasputin_subscriber* out = nullptr;
    return detail::Take<Subscriber>(rasputin_subscriber_create(native_handle(), detail::Text(name),
                                                               detail::ToC(keys), &plain, &out),
                                    &out, rasputin_subscriber_free, detail::From);
  }
  // Lists the named subscribers of a collection.
  Result<std::vector<Subscriber>> ListSubscribers(const std::string& collection = "",
                                                  const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    rasputin_subscriber_list* out = nullptr;
    return detail::Take<std::vector<Subscriber>>(
        rasputin_subscribers(native_handle(), detail::Text(collection), &plain, &out), &out,
        rasputin_subscriber_list_free, detail::From);
  }
  // Removes a named subscriber with its position, and says whether it existed.
  Result<bool> RemoveSubscriber(const std::string& name, const std::string& collection = "",
                                const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    bool found = false;
    const Status status = detail::Check(rasputin_subscriber_remove(
        native_handle(), detail::Text(collection), detail::Text(name), &plain, &found));
    if (!status) return status.error();
    return found;
  }

  // Delivers the present state of a key, and then each newer one that it finds.
  Range<std::optional<Entry>> Watch(std::string_view key, const WatchOptions& options = {}) const {
    using State = Result<std::optional<Entry>>;
    const rasputin_call_options plain = detail::ToC(options.call);
    rasputin_watch* watch = nullptr;
    const Status opened = detail::Check(rasputin_watch_open(
        native_handle(), detail::Text(options.collection), detail::Bytes(key), &plain, &watch));
    const auto shared = detail::Share(handle_, watch, rasputin_watch_free);
    return Range<std::optional<Entry>>([opened, shared, name = std::string(key)] {
      const rasputin_result* state = nullptr;
      const Status status =
          opened ? detail::Check(rasputin_watch_next(shared.get(), &state)) : opened;
      return std::optional(status ? State(detail::EntryOf(name, *state)) : State(status.error()));
    });
  }

  // Waits until a key may have changed. It misses no change, but may report one too many.
  Result<WaitResult> WaitForChange(std::string_view key, Duration wait = kForever,
                                   const WaitOptions& options = {}) const {
    return detail::Wait(native_handle(), rasputin_wait_for_change, detail::Bytes(key), wait,
                        options);
  }
  // Does the same for any key of an interval.
  Result<WaitResult> WaitForChangeIn(const Interval& keys, Duration wait = kForever,
                                     const WaitOptions& options = {}) const {
    return detail::Wait(native_handle(), rasputin_wait_for_change_in, detail::ToC(keys), wait,
                        options);
  }

  // Grants a lease of 1 s to 365 days, and keeps it alive.
  Result<Lease> GrantLease(Duration ttl, const CallOptions& call = {}) const {
    return Hold(rasputin_lease_grant, ttl.ms(), call);
  }
  // Keeps a lease alive that exists. kNotFound means that it has ended.
  Result<Lease> KeepLease(std::uint64_t id, const CallOptions& call = {}) const {
    return Hold(rasputin_lease_keep, id, call);
  }
  // Ends any lease, and waits until its keys are deleted.
  Status RevokeLease(std::uint64_t id, const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    return detail::Check(rasputin_lease_revoke_id(native_handle(), id, &plain));
  }
  // Describes a lease without renewing it. kNotFound means that it has ended.
  Result<LeaseInfo> DescribeLease(std::uint64_t id, const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    rasputin_lease_info* out = nullptr;
    return detail::Take<LeaseInfo>(rasputin_lease_describe(native_handle(), id, &plain, &out), &out,
                                   rasputin_lease_info_free, detail::From);
  }
  // Lists the leases that the caller may describe, ordered by id.
  Range<ListedLease> ListLeases(const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    rasputin_lease_list* list = nullptr;
    rasputin_error* const error = rasputin_lease_list_open(native_handle(), &plain, &list);
    return detail::RangeOf<ListedLease>(error,
                                        detail::Share(handle_, list, rasputin_lease_list_free),
                                        rasputin_lease_list_next, detail::From);
  }

  // Waits for a lock behind those who asked earlier, also through outages.
  Result<Lock> AcquireLock(std::string_view key, const LockOptions& options = {}) const {
    return Lock::Certain(TryLock(key, kForever, options));
  }
  // Does the same, but returns nothing if another still holds the lock after `wait`.
  Result<std::optional<Lock>> TryLock(std::string_view key, Duration wait = {},
                                      const LockOptions& options = {}) const {
    return Lock::Acquire(handle_, key, wait, options);
  }
  // Gives the calls for the election on a key. It does not use the network.
  Election election(std::string_view key, std::string_view collection = "") const {
    return {handle_, key, collection};
  }

  // Loads the keys that begin with `prefix`, and keeps them up to date.
  Result<Cache> OpenCache(std::string_view prefix, const CacheOptions& options = {}) const {
    const rasputin_cache_options plain = {
        detail::ToC(options.call), detail::Text(options.collection), options.bytes_max, {}};
    rasputin_cache* cache = nullptr;
    const Status status =
        detail::Check(rasputin_cache_open(native_handle(), detail::Bytes(prefix), &plain, &cache));
    if (!status) return status.error();
    return Cache(detail::Share(handle_, cache, rasputin_cache_free));
  }

  // Makes a producer for a stream.
  Result<Producer> OpenProducer(const std::string& collection, std::string_view name,
                                const ProducerOptions& options = {}) const {
    const rasputin_producer_options plain = {detail::ToC(options.call), options.quorum, {}};
    rasputin_producer* producer = nullptr;
    const Status status = detail::Check(rasputin_producer_new(
        native_handle(), {detail::Text(collection), detail::Bytes(name)}, &plain, &producer));
    if (!status) return status.error();
    return Producer(detail::Share(handle_, producer, rasputin_producer_free));
  }
  // Makes a member of a group of readers, which joins when it is first asked for a delivery.
  Member JoinGroup(const std::string& collection, std::string_view name, std::string_view group,
                   const MemberOptions& options = {}) const {
    const rasputin_member_options plain = detail::ToC(options);
    rasputin_member* member = nullptr;
    rasputin_error* const error =
        rasputin_member_open(native_handle(), {detail::Text(collection), detail::Bytes(name)},
                             detail::Bytes(group), &plain, &member);
    const auto shared = detail::Share(handle_, member, rasputin_member_free);
    return {detail::RangeOf<Delivery>(error, shared, rasputin_member_next, detail::From), shared};
  }

  // Creates a collection. It succeeds too if one of this name and type exists.
  Status CreateCollection(const std::string& name, CollectionType type,
                          const CollectionOptions& options = {}) const {
    detail::SettingsLists lists;
    rasputin_collection_settings settings{};
    lists.Fill(options.settings, &settings);
    const rasputin_collection_options plain = {
        detail::ToC(options.call), options.partitions, &settings, {}};
    return detail::Check(rasputin_collection_create(
        native_handle(), detail::Text(name), static_cast<rasputin_collection_type>(type), &plain));
  }
  // Describes a collection, or fails with kNotFound.
  Result<CollectionInfo> GetCollection(const std::string& name,
                                       const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    rasputin_collection_info* out = nullptr;
    return detail::Take<CollectionInfo>(
        rasputin_collection_get(native_handle(), detail::Text(name), &plain, &out), &out,
        rasputin_collection_info_free, detail::From);
  }
  // Lists the collections.
  Result<CollectionList> ListCollections(const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    rasputin_collection_list* out = nullptr;
    return detail::Take<CollectionList>(rasputin_collections(native_handle(), &plain, &out), &out,
                                        rasputin_collection_list_free, detail::From);
  }
  // Reads the settings, runs `edit` once, and stores its changes. Other updates stay.
  Status UpdateCollection(const std::string& name,
                          const std::function<void(CollectionSettings&)>& edit,
                          const CallOptions& call = {}) const {
    return UpdateCollection(name, UpdateOptions{call}, edit);
  }
  // Does the same with options. Only they can allow an update that deletes data.
  Status UpdateCollection(const std::string& name, const UpdateOptions& options,
                          const std::function<void(CollectionSettings&)>& edit) const {
    const rasputin_update_options plain = {detail::ToC(options.call), options.allow_deletion, {}};
    detail::SettingsEditor editor{edit};
    return editor.relay.Finish(rasputin_collection_update_with(
        native_handle(), detail::Text(name), detail::SettingsEditor::Run, &editor, &plain));
  }
  // Drops a collection with all its data.
  Status DropCollection(const std::string& name, const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    return detail::Check(rasputin_collection_drop(native_handle(), detail::Text(name), &plain));
  }

  // Lists the streams of a log whose names begin with `prefix`.
  Range<std::string> ListStreams(const std::string& collection, std::string_view prefix = "",
                                 const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    rasputin_stream_list* list = nullptr;
    rasputin_error* const error = rasputin_stream_list_open(
        native_handle(), detail::Text(collection), detail::Bytes(prefix), &plain, &list);
    return detail::RangeOf<std::string>(error,
                                        detail::Share(handle_, list, rasputin_stream_list_free),
                                        rasputin_stream_list_next, detail::From);
  }

  // These three give the calls for the other types of collections. They do not use the network.
  Stream stream(std::string_view collection, std::string_view name) const {
    return {handle_, collection, name};
  }
  Objects objects(std::string_view collection) const { return {handle_, collection}; }
  Timeseries timeseries(std::string_view collection) const { return {handle_, collection}; }

 private:
  struct Attempt {
    const std::function<Status(Transaction&)>& function;
    detail::Relay relay{};
  };

  explicit Client(detail::ClientHandle handle) : handle_(std::move(handle)) {}

  static Result<Outcome> OutcomeOf(rasputin_error* error, rasputin_result* const* out) {
    return detail::Take<Outcome>(error, out, rasputin_result_free, detail::From);
  }

  static rasputin_error* Run(void* context, rasputin_transaction* handle) noexcept {
    auto* const attempt = static_cast<Attempt*>(context);
    Transaction transaction(handle);
    return attempt->relay.Run([&] { return attempt->function(transaction); });
  }

  template <typename Function, typename Number>
  Result<Lease> Hold(Function function, Number number, const CallOptions& call) const {
    const rasputin_call_options plain = detail::ToC(call);
    rasputin_lease* lease = nullptr;
    const Status status = detail::Check(function(native_handle(), number, &plain, &lease));
    if (!status) return status.error();
    return Lease(detail::Share(handle_, lease, rasputin_lease_free));
  }

  detail::ClientHandle handle_;
};

}  // namespace rasputin

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_CLIENT_HPP_
