// An interactive transaction: it reads, collects writes, and commits if nothing that it read has
// changed [T-8]. It takes no locks before the commit, so an abandoned one holds nobody up.
//
// Reads see the transaction's own writes. Within RunTransaction, all reads show one state of the
// store [L-31]. In a transaction that the program makes itself, only Validate and Commit report a
// conflict, so reads of different keys may not fit together until then. Not thread-safe.

#ifndef RASPUTIN_CLIENT_TRANSACTION_H_
#define RASPUTIN_CLIENT_TRANSACTION_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/client.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "rasputin/type/v1/request.pb.h"

namespace rasputin::client {

struct TransactionRun;

// In all methods, an empty collection means `default`.
class Transaction {
 public:
  using Rows = std::map<std::string, std::string>;
  using ReverseRows = std::map<std::string, std::string, std::greater<>>;

  // The client must outlive the transaction.
  explicit Transaction(Client* client) : client_(client) {}

  // Returns the value, or nothing if the key is absent. A second get returns the same. Within
  // RunTransaction, a read fails with a conflict if an earlier one is out of date. Return that.
  absl::StatusOr<std::optional<std::string>> Get(const std::string& key,
                                                 const std::string& collection = "");
  // Returns what Get would for each key, in their order, but takes one round trip for all [L-31].
  absl::StatusOr<std::vector<std::optional<std::string>>> GetMany(
      const std::vector<std::string>& keys, const std::string& collection = "");
  // Returns the first `limit` rows from `start` to before `end`. 0 and "" set no bound. A new key
  // among them fails the commit too. The keys count towards the 1 MiB that a commit may name.
  absl::StatusOr<Rows> Scan(const std::string& start, const std::string& end, size_t limit = 0,
                            const std::string& collection = "");
  // Works like Scan, but returns the last `limit` rows, in descending order.
  absl::StatusOr<ReverseRows> ScanReverse(const std::string& start, const std::string& end,
                                          size_t limit = 0, const std::string& collection = "");

  // The last write of a key counts.
  void Set(std::string key, std::string value, const std::string& collection = "");
  // Writes a value that expires or has a client lease. With `keep_expiry`, it keeps those that the
  // key has after the transaction's own earlier writes [L-34].
  void Set(kv::v1::SetOperation set, const std::string& collection = "");
  void Delete(const std::string& key, const std::string& collection = "");
  // Adds to a decimal 64-bit integer as Client::Add does. That reads nothing, and so causes no
  // conflict. A later get or scan of the key does read it, and shows the sum [L-20].
  void Add(std::string key, int64_t amount, const std::string& collection = "");
  void Add(kv::v1::AddOperation add, const std::string& collection = "");
  // Appends records to a log together with the writes. Without a partition, their keys place them.
  void Append(txn::v1::LogAppend append);
  // Adds a condition that running again cannot mend, such as the guard of a lock.
  void Require(txn::v1::Comparison condition);
  // Sets the position of a group of readers together with the writes. Its conditions are required.
  void SetPosition(txn::v1::LogPosition position);

  // Returns the version of the commit, or 0 if nothing was read or written. IsConflict (status.h)
  // means that a new transaction may succeed, and FAILED_PRECONDITION that a required condition is
  // false or that an add is impossible. After an unknown outcome, call it again to learn the
  // outcome. It never writes twice. Only const methods may follow it (CHECK).
  absl::StatusOr<uint64_t> Commit();
  // Checks, without writing, that all reads still hold. The errors are those of Commit.
  absl::Status Validate();
  // Returns whether Commit was called.
  bool ended() const { return outcome_.has_value(); }
  // After a commit, says for each partition where its records begin.
  const std::vector<txn::v1::LogAppended>& appended() const { return appended_; }

 private:
  friend class TransactionRunner;
  using Place = std::pair<std::string, std::string>;  // Holds a collection and a key.

  // Returns the value without the transaction's own writes.
  absl::StatusOr<std::optional<std::string>> Read(const Place& place);
  absl::StatusOr<kv::v1::GetResponse> Fetch(const Place& place);
  // Reads keys that nothing has to check now, in batches.
  absl::StatusOr<std::vector<kv::v1::GetResponse>> FetchInBatches(
      const std::string& collection, const std::vector<std::string>& keys);
  // Has the commit compare a key with what was read, and returns its value.
  std::optional<std::string> Remember(const Place& place, kv::v1::GetResponse* response);
  bool IsReadOnly() const;
  // Returns the version at which to read a collection, or 0 for its newest state.
  absl::StatusOr<uint64_t> VersionFor(const std::string& collection);
  absl::StatusOr<Rows> ScanRows(const Place& start, const std::string& end, size_t limit,
                                bool reverse);
  // Puts the transaction's own sets and adds into `rows`, and returns the number of its deletions.
  size_t OwnRows(const Place& start, const std::string& end, Rows* rows) const;
  // Applies the transaction's own add to a value that was read, if there is such an add.
  absl::Status ShowSum(const Place& place, std::string* value) const;
  txn::v1::Operation* WriteOf(const std::string& key, const std::string& collection);
  // Has the commit compare an interval with the rows that it had.
  void Protect(const Place& start, const std::string& end, std::vector<txn::v1::KeyVersion> seen);
  // Does the same within a run, if the rows show one state together with the earlier reads.
  absl::Status ProtectInRun(const Place& start, const std::string& end,
                            std::vector<txn::v1::KeyVersion> seen,
                            const kv::v1::ScanResponse& first);
  bool OnlyReads() const;
  // Finds a version at which the reads hold, if the run needs that before its end.
  absl::Status AskForVersion();
  // Returns the outcome of a run that needs no commit, or must not have one.
  std::optional<absl::StatusOr<uint64_t>> OutcomeWithoutCommit();
  absl::StatusOr<uint64_t> Send(bool with_writes, bool ends_run);

  Client* const client_;
  std::vector<txn::v1::Comparison> required_;
  std::vector<txn::v1::Comparison> reads_;
  std::map<Place, std::optional<std::string>> values_;
  std::map<Place, txn::v1::Operation> writes_;
  std::vector<txn::v1::LogPosition> positions_;
  std::vector<txn::v1::LogAppend> appends_;
  std::vector<txn::v1::LogAppended> appended_;
  absl::Status failed_add_;
  std::shared_ptr<TransactionRun> run_;  // It is null outside of RunTransaction.
  type::v1::RequestId open_id_;          // It is set while a repeat can find the outcome.
  std::optional<absl::StatusOr<uint64_t>> outcome_;
};

struct TransactionOptions {
  // No run begins after this time. It replaces the client's deadline, and the five minutes below.
  std::optional<std::chrono::milliseconds> timeout{};
  // If a transaction with this key was committed in the last 24 hours, nothing is done, and the
  // result is ALREADY_EXISTS [L-33]. A run that only reads does not use the key up.
  std::string idempotency_key{};
  // The function runs exactly once, and reads a snapshot without any limit on its reads [L-32]. A
  // write or a required condition makes the result FAILED_PRECONDITION.
  bool read_only = false;
  // The snapshot covers these collections, or `default` if there are none.
  std::vector<std::string> collections{};
  // With false, a run that only reads may return 0 as its version, which can save a call and a
  // further run.
  bool needs_version = true;
};

// Runs `body` and commits, and does both again after a conflict, until the client's deadline. So
// `body` must have no effect outside the transaction. After a read has failed with a conflict, it
// runs again whatever it returns. Otherwise an error that it returns is the result, and nothing is
// written. A run that only reads needs no commit. An unknown outcome is returned as such, and never
// leads to another run. If `body` calls Commit itself, that outcome counts instead of what `body`
// returns.
//
// Transactions on a busy key take turns. One that has queued for a turn gets five minutes in all,
// unless the client's deadline was changed from its default [L-21].
absl::StatusOr<uint64_t> RunTransaction(Client* client,
                                        const std::function<absl::Status(Transaction*)>& body);
// Does the same, but begins no run after `timeout`, if that is set.
absl::StatusOr<uint64_t> RunTransaction(Client* client,
                                        const std::function<absl::Status(Transaction*)>& body,
                                        std::optional<std::chrono::milliseconds> timeout);
// Does the same with options.
absl::StatusOr<uint64_t> RunTransaction(Client* client, const TransactionOptions& options,
                                        const std::function<absl::Status(Transaction*)>& body);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_TRANSACTION_H_
