// An interactive transaction: it reads, collects writes, and commits if nothing that it read has
// changed [T-8]. It takes no locks before the commit, so an abandoned one holds nobody up.
//
// Reads see the transaction's own writes. Reads of different keys may not fit together, but such a
// transaction never commits. Not thread-safe.

#ifndef RASPUTIN_CLIENT_TRANSACTION_H_
#define RASPUTIN_CLIENT_TRANSACTION_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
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

// In all methods, an empty collection means `default`.
class Transaction {
 public:
  using Rows = std::map<std::string, std::string>;

  // The client must outlive the transaction.
  explicit Transaction(Client* client) : client_(client) {}

  // Returns the value, or nothing if the key is absent. A second get returns the same.
  absl::StatusOr<std::optional<std::string>> Get(const std::string& key,
                                                 const std::string& collection = "");
  // Returns the first `limit` rows from `start` to before `end`. 0 and "" set no bound. A new key
  // among them fails the commit too. The keys count towards the 1 MiB that a commit may name.
  absl::StatusOr<Rows> Scan(const std::string& start, const std::string& end, size_t limit = 0,
                            const std::string& collection = "");

  // The last write of a key counts.
  void Set(std::string key, std::string value, const std::string& collection = "");
  // Writes a value that expires or has a client lease.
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
  friend absl::StatusOr<uint64_t> RunTransaction(Client*,
                                                 const std::function<absl::Status(Transaction*)>&,
                                                 std::optional<std::chrono::milliseconds>);
  using Place = std::pair<std::string, std::string>;  // Holds a collection and a key.

  // Returns the value without the transaction's own writes.
  absl::StatusOr<std::optional<std::string>> Read(const Place& place);
  // Applies the transaction's own add to a value that was read, if there is such an add.
  absl::Status ShowSum(const Place& place, std::string* value) const;
  txn::v1::Operation* WriteOf(const std::string& key, const std::string& collection);
  // Has the commit compare an interval with the rows that it had.
  void Protect(const Place& start, const std::string& end, std::vector<txn::v1::KeyVersion> seen);
  absl::StatusOr<uint64_t> Send(bool with_writes, const std::string& turn);

  Client* const client_;
  std::vector<txn::v1::Comparison> required_;
  std::vector<txn::v1::Comparison> reads_;
  std::map<Place, std::optional<std::string>> values_;
  std::map<Place, txn::v1::Operation> writes_;
  std::vector<txn::v1::LogPosition> positions_;
  std::vector<txn::v1::LogAppend> appends_;
  std::vector<txn::v1::LogAppended> appended_;
  absl::Status failed_add_;
  std::string turn_;             // The commit that ends this run hands it on [L-21].
  std::string queue_;            // A conflict has named it.
  type::v1::RequestId open_id_;  // It is set while a repeat can find the outcome.
  std::optional<absl::StatusOr<uint64_t>> outcome_;
};

// Runs `body` and commits, and does both again after a conflict, until the client's deadline. So
// `body` must have no effect outside the transaction. If it returns an error, nothing is written,
// and that error is the result unless the reads behind it are out of date. An unknown outcome is
// returned as such, and never leads to another run. If `body` calls Commit itself, that outcome
// counts instead of what `body` returns.
//
// Transactions on a busy key take turns. One that has queued for a turn gets five minutes in all,
// unless the client's deadline was changed from its default [L-21].
absl::StatusOr<uint64_t> RunTransaction(Client* client,
                                        const std::function<absl::Status(Transaction*)>& body);
// Does the same, but begins no run after `timeout`, if that is set.
absl::StatusOr<uint64_t> RunTransaction(Client* client,
                                        const std::function<absl::Status(Transaction*)>& body,
                                        std::optional<std::chrono::milliseconds> timeout);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_TRANSACTION_H_
