// What a command of the C++ driver works with, and the tables of all commands.
//
// tests/clients/README.md defines the commands. Those that only call the library may run at the
// same time. Those that change the DriverState may not.

#ifndef RASPUTIN_TESTS_CLIENTS_CPP_COMMANDS_H_
#define RASPUTIN_TESTS_CLIENTS_CPP_COMMANDS_H_

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "client/admin.h"
#include "client/call_options.h"
#include "client/cancellation.h"
#include "client/client.h"
#include "client/lease_keeper.h"
#include "client/log.h"
#include "client/objects.h"
#include "client/reader.h"
#include "client/recipes/cache.h"
#include "client/recipes/lock.h"
#include "client/timeseries.h"
#include "client/transaction.h"
#include "tests/clients/cpp/messages.h"

namespace rasputin::tests {

struct Clients {
  client::Client keys;
  client::Log log;
  client::Objects objects;
  client::Timeseries timeseries;
  client::Admin admin;
};

struct OpenIterator {
  using Items = std::deque<Json>;
  // Adds any number of items, and returns false if no more will follow.
  using Fetch = std::function<absl::StatusOr<bool>(Items*)>;

  std::shared_ptr<client::Cancellation> cancellation;
  Fetch fetch;
  Items items{};
  absl::StatusOr<bool> goes_on = true;
  // Takes the batch that lies `back` before the last one, if this is a subscription.
  std::function<absl::Status(size_t back)> acknowledge{};
};

// Collects what the library logs. Thread-safe.
class LoggedLines {
 public:
  void Add(int severity, std::string_view line) {
    const char* const names[] = {"debug", "info", "warning"};
    const std::lock_guard<std::mutex> lock(mutex_);
    lines_.push_back({{"severity", names[severity]}, {"message", line}});
  }
  Json All() {
    const std::lock_guard<std::mutex> lock(mutex_);
    return lines_;
  }

 private:
  std::mutex mutex_;
  Json lines_ = Json::array();
};

struct DriverState {
  std::shared_ptr<LoggedLines> logged;
  std::unique_ptr<Clients> clients;
  std::unique_ptr<client::LeaseKeeper> lease;
  std::unique_ptr<client::Lock> lock;
  std::unique_ptr<client::Cache> cache;
  std::unique_ptr<OpenIterator> iterator;
  bool ends_unclosed = false;
  txn::v1::LogPosition position;  // It is that of the last delivery.
};

struct Invocation {
  template <typename Request>
  Request As() const {
    return MessageOf<Request>(command);
  }

  absl::StatusOr<Json> Open(OpenIterator::Fetch fetch) const {
    state.iterator = std::make_unique<OpenIterator>(OpenIterator{cancellation, std::move(fetch)});
    return Json();
  }

  // `convert` takes an item of the reader, and adds what the driver shows of it.
  template <typename Item, typename Convert>
  absl::StatusOr<Json> Open(std::unique_ptr<client::Reader<Item>> reader, Convert convert) const {
    return Open([reader = std::shared_ptr(std::move(reader)), convert](OpenIterator::Items* items) {
      Item item;
      absl::StatusOr<bool> found = reader->Next(&item);
      if (found.value_or(false)) convert(item, items);
      return found;
    });
  }

  const Json& command;
  DriverState& state;
  std::shared_ptr<client::Cancellation> cancellation;
  client::CallOptions options;
  // These apply `options`.
  std::shared_ptr<Clients> clients;
};

struct DriverCommand {
  enum Kind : uint8_t { kReads, kWrites };

  Kind kind;
  absl::StatusOr<Json> (*run)(const Invocation&);
};

using DriverCommands = std::map<std::string, DriverCommand>;

// Keys, batches, pipelines, scans and transactions.
DriverCommands KeyCommands();
// Subscriptions, watches and client leases.
DriverCommands ChangeCommands();
// Collections, logs, objects and time series.
DriverCommands CollectionCommands();
// Locks, elections, caches, producers and members of groups.
DriverCommands RecipeCommands();

// Returns when the command's `wait_ms` ends.
std::chrono::steady_clock::time_point EndOfWait(const Json& command);
// Adds the records of a log, as `log_read` shows them.
void AddRecords(const google::protobuf::RepeatedPtrField<log::v1::Batch>& batches,
                uint32_t partition, OpenIterator::Items* items);

// Carries out the `steps` of a command, and adds what they have read.
absl::Status RunSteps(const Json& command, client::Transaction* transaction, Json* reads);

// Returns an entry, or null.
Json EntryJson(const Json& key, const kv::v1::GetResponse& response);

}  // namespace rasputin::tests

#endif  // RASPUTIN_TESTS_CLIENTS_CPP_COMMANDS_H_
