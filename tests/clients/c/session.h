// Holds what the driver keeps between its commands, and declares the groups of commands.
//
// Commands that run in parallel use only the client.

#ifndef RASPUTIN_TESTS_CLIENTS_C_SESSION_H_
#define RASPUTIN_TESTS_CLIENTS_C_SESSION_H_

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <rasputin.hpp>
#include <string_view>
#include <utility>
#include <vector>

#include "tests/clients/c/fields.h"

namespace rasputin::tests {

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

struct Session {
  template <typename T, typename Show>
  Json Open(const Fields& command, Range<T> range, Show show) {
    return OpenShared(command, std::make_shared<Range<T>>(std::move(range)), show);
  }

  template <typename Items, typename Show>
  Json OpenShared(const Fields& command, const std::shared_ptr<Items>& items, Show show) {
    next_item = nullptr;
    const bool has_begun = command.op() == "subscribe" || command.op() == "log_read";
    if (has_begun && !items->opened()) return Failure(items->opened().error());
    items_cancellation = *command.call().cancellation;
    next_item = [items, show]() -> Json {
      const auto item = items->Next();
      return item ? Answer(*item, show) : Json();
    };
    return Ok(nullptr);
  }

  std::shared_ptr<LoggedLines> logged = std::make_shared<LoggedLines>();
  std::optional<Client> client;
  std::optional<Lease> lease;
  std::optional<Lock> lock;
  std::optional<Cache> cache;
  LogPosition position;  // It is that of the last delivery.
  // It gives the next item of the open iterator as an answer, or null at the end.
  std::function<Json()> next_item;
  std::weak_ptr<Subscription> subscription;  // `next_item` owns it.
  std::vector<std::string> receipts;         // These name the batches that it has given.
  Cancellation items_cancellation;
  bool ends_unclosed = false;
};

// Each of these returns the answer, or null if the command belongs to another group.
Json RunKeyCommand(const Fields& command, Session* session);
Json RunTransactionCommand(const Fields& command, Session* session);
Json RunChangeCommand(const Fields& command, Session* session);
Json RunLeaseCommand(const Fields& command, Session* session);
Json RunCollectionCommand(const Fields& command, Session* session);
Json RunLogCommand(const Fields& command, Session* session);
Json RunObjectCommand(const Fields& command, Session* session);
Json RunTimeseriesCommand(const Fields& command, Session* session);
Json RunLockCommand(const Fields& command, Session* session);
Json RunCacheCommand(const Fields& command, Session* session);
Json RunWorkerCommand(const Fields& command, Session* session);

// Carries out the `steps` of a command, and adds what they have read.
Status RunSteps(const Fields& command, Transaction& transaction, Json* reads);

// These convert the `records` of a command, and one record of an answer.
std::vector<Record> RecordsOf(const Fields& command);
Json ShowRecord(const Record& record);

}  // namespace rasputin::tests

#endif  // RASPUTIN_TESTS_CLIENTS_C_SESSION_H_
