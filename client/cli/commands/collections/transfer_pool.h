// Runs the transfers of one command side by side, shows their progress, and sums them up.
//
// A failure is reported by name, and the others go on unless it would hit them too. One thread
// calls the methods. The memory does not grow with the number of transfers.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_TRANSFER_POOL_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_TRANSFER_POOL_H_

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "client/cli/context/context.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/progress.h"
#include "client/cli/output/output.h"

namespace rasputin::client {

struct TransferResult {
  static TransferResult Unchanged();
  // The error concerns this machine or this one name.
  static TransferResult Failed(const absl::Status& error, ExitCode code = kRefused);
  static TransferResult FailedInCluster(const absl::Status& error, bool mutation);

  ExitCode code = kDone;
  std::string why{};
  bool is_unchanged = false;
  bool is_from_cluster = false;
  bool stops = false;          // The other transfers would fail as well.
  bool is_overloaded = false;  // The transfer may succeed with fewer others beside it.
};

class TransferPool {
 public:
  // Takes the number of bytes that a transfer has dealt with so far.
  using OnProgress = std::function<void(uint64_t bytes)>;
  struct Transfer {
    std::string source;
    std::string target;  // It is empty for a removal.
    uint64_t bytes = 0;
    std::function<TransferResult(const OnProgress&)> run;
  };
  enum Kind { kPut, kGet, kRemove };

  // With --dry-run, transfers are only listed. `context` must outlive the object.
  TransferPool(const Context& context, Kind kind, size_t parallel);
  ~TransferPool() { Join(); }
  TransferPool(const TransferPool&) = delete;
  TransferPool& operator=(const TransferPool&) = delete;

  // Waits while many transfers are queued.
  void Add(Transfer transfer);
  // Counts a failure that needed no transfer.
  void Report(const std::string& source, const TransferResult& result);
  // Tells that further transfers would be dropped.
  bool stopped();
  // Waits for all transfers, writes the result, and returns the exit code of the gravest failure.
  int Finish();

 private:
  void Work();
  void Join();
  // The caller of these holds `mutex_`.
  bool MayStart() const;
  void Count(const std::string& source, uint64_t bytes, const TransferResult& result);
  void ShowProgress();

  const Context& context_;
  const Kind kind_;
  const size_t parallel_;
  const bool dry_run_;
  Progress progress_;
  std::vector<std::thread> threads_;

  std::mutex mutex_;
  std::condition_variable work_;
  std::condition_variable room_;
  std::deque<Transfer> queue_;
  bool all_added_ = false;
  bool stopped_ = false;
  size_t under_way_ = 0;
  size_t under_way_max_ = parallel_;  // It falls when the cluster refuses so many.
  uint64_t weight_under_way_ = 0;
  uint64_t total_ = 0;  // These two count bytes, or else removals.
  uint64_t passed_ = 0;
  uint64_t done_ = 0;
  uint64_t done_bytes_ = 0;
  uint64_t unchanged_ = 0;
  uint64_t failed_ = 0;
  uint64_t refused_ = 0;
  ExitCode code_ = kDone;
  Json failures_ = Json::array();
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_TRANSFER_POOL_H_
