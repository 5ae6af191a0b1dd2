// Defines Transaction, and the requests and results of commits and snapshots.
//
// An empty collection means `default`. Only one thread at a time may use a transaction.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_TRANSACTIONS_HPP_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_TRANSACTIONS_HPP_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keys.hpp"
#include "logs.hpp"
#include "transactions.h"

namespace rasputin {

// A condition of any kind on one key.
struct Comparison {
  std::string key{};
  Condition condition{};
  std::string collection{};
};

// Records that a commit appends to a log. See rasputin_commit_append.
struct LogAppend {
  std::string collection{};
  std::string stream{};
  std::vector<Record> records{};
  std::optional<std::uint32_t> partition{};
};

// Says where the records of a commit begin in one partition.
struct LogAppended {
  std::string collection{};
  std::string stream{};
  std::uint32_t partition = 0;
  std::uint64_t first_offset = 0;
};

// A whole transaction. See rasputin_commit_request.
struct CommitRequest {
  std::vector<Comparison> comparisons{};
  std::vector<Operation> operations{};
  std::vector<Operation> otherwise{};
  std::vector<LogPosition> positions{};
  std::vector<LogAppend> appends{};
  std::optional<std::string> idempotency_key{};
};

// What a commit did. See rasputin_commit_result.
struct CommitResult {
  bool success = false;
  std::uint32_t failed_comparison = 0;
  std::uint64_t version = 0;
  std::vector<Outcome> results{};
  std::vector<LogAppended> appended{};
  bool repeated = false;
};

// The options of a transaction. See rasputin_transact_options.
struct TransactOptions {
  CallOptions call{};
  std::optional<std::string> idempotency_key{};
  bool read_only = false;
  std::vector<std::string> collections{};
};

// A part of the keys of a collection.
struct Span {
  Interval keys{};
  std::string collection{};
};

// The options of a snapshot. See rasputin_snapshot_options.
struct SnapshotOptions {
  CallOptions call{};
  Duration hold{};
  std::uint64_t at = 0;
};

namespace detail {

inline rasputin_comparison ToC(const Comparison& in) {
  return {Text(in.collection), Bytes(in.key), ToC(in.condition), {}};
}

inline rasputin_span ToC(const Span& in) { return {Text(in.collection), ToC(in.keys)}; }

inline rasputin_commit_append ToC(const LogAppend& in, RecordLists* lists) {
  return {{Text(in.collection), Bytes(in.stream)},
          lists->Add(in.records),
          in.records.size(),
          {in.partition.value_or(0), in.partition.has_value()},
          {}};
}

// Owns the lists that the C form of a commit points to.
class CommitLists {
 public:
  explicit CommitLists(const CommitRequest& in)
      : comparisons_(AllToC<rasputin_comparison>(in.comparisons, ToC)),
        operations_(AllToC<rasputin_operation>(in.operations, ToC)),
        otherwise_(AllToC<rasputin_operation>(in.otherwise, ToC)),
        positions_(AllToC<rasputin_log_position>(in.positions, ToC)),
        idempotency_key_(IdempotencyKey(in.idempotency_key)) {
    for (const LogAppend& append : in.appends) appends_.push_back(ToC(append, &records_));
  }

  rasputin_commit_request request() const {
    return {comparisons_.data(), comparisons_.size(), operations_.data(), operations_.size(),
            otherwise_.data(),   otherwise_.size(),   positions_.data(),  positions_.size(),
            appends_.data(),     appends_.size(),     idempotency_key_,   {}};
  }

 private:
  std::vector<rasputin_comparison> comparisons_;
  std::vector<rasputin_operation> operations_;
  std::vector<rasputin_operation> otherwise_;
  std::vector<rasputin_log_position> positions_;
  const char* idempotency_key_;
  std::vector<rasputin_commit_append> appends_;
  RecordLists records_;
};

inline LogAppended From(const rasputin_appended& in) {
  return {in.stream.collection, From(in.stream.name), in.partition, in.first_offset};
}

inline CommitResult From(const rasputin_commit_result& in) {
  return {in.success,
          in.failed_comparison,
          in.version,
          AllFrom<Outcome>(in.results, in.count, From),
          AllFrom<LogAppended>(in.appended, in.appended_count, From),
          in.repeated};
}

}  // namespace detail

// Remembers reads, collects writes, and sees its own writes. It exists while its function runs. If
// an argument of a write is wrong, Client::Transact fails with that error.
class Transaction {
 public:
  Transaction(const Transaction&) = delete;
  Transaction& operator=(const Transaction&) = delete;

  // Returns the value of a key, or nothing if it is absent.
  Result<std::optional<std::string>> Get(std::string_view key, const std::string& collection = "") {
    rasputin_bytes value{};
    const Status status = detail::Check(
        rasputin_transaction_get(handle_, detail::Text(collection), detail::Bytes(key), &value));
    if (!status) return status.error();
    return detail::IfAvailable(value);
  }

  // Does the same for each key, in their order, with one round trip.
  Result<std::vector<std::optional<std::string>>> GetMany(const std::vector<std::string>& keys,
                                                          const std::string& collection = "") {
    const auto all = detail::AllToC<rasputin_bytes>(keys);
    std::vector<rasputin_bytes> values(all.size());
    const Status status = detail::Check(rasputin_transaction_get_many(
        handle_, detail::Text(collection), all.data(), all.size(), values.data()));
    if (!status) return status.error();
    return detail::AllFrom(values.data(), values.size(), detail::IfAvailable);
  }

  // Returns the first `limit` keys of an interval, or all with 0, and protects it against new keys.
  Result<std::map<std::string, std::string>> Scan(const Interval& keys, std::size_t limit = 0,
                                                  const std::string& collection = "") {
    return ScanWith<std::less<std::string>>(rasputin_transaction_scan, keys, limit, collection);
  }
  // Does the same for the last `limit` keys, in descending order.
  Result<std::map<std::string, std::string, std::greater<>>> ScanReverse(
      const Interval& keys, std::size_t limit = 0, const std::string& collection = "") {
    return ScanWith<std::greater<>>(rasputin_transaction_scan_reverse, keys, limit, collection);
  }

  // Writes a key. The field `call` of the options must stay empty.
  void Set(std::string_view key, std::string_view value, const WriteOptions& options = {}) {
    const rasputin_write_options plain = detail::ToC(options);
    rasputin_transaction_set(handle_, detail::Bytes(key), detail::Bytes(value), &plain);
  }

  // Removes a key.
  void Delete(std::string_view key, const std::string& collection = "") {
    rasputin_transaction_delete(handle_, detail::Text(collection), detail::Bytes(key));
  }

  // Works like Client::Add. It reads nothing, but a later get or scan does, and shows the sum.
  void Add(std::string_view key, std::int64_t amount, const WriteOptions& options = {}) {
    const rasputin_write_options plain = detail::ToC(options);
    rasputin_transaction_add(handle_, detail::Bytes(key), amount, &plain);
  }

  // Appends records together with the writes.
  void Append(const LogAppend& append) {
    detail::RecordLists lists;
    const rasputin_commit_append plain = detail::ToC(append, &lists);
    rasputin_transaction_append(handle_, &plain);
  }

  // Adds a condition that running again cannot mend. If it fails, the error is kFailedPrecondition.
  void Require(std::string_view key, const Condition& condition,
               const std::string& collection = "") {
    rasputin_transaction_require(handle_, detail::Text(collection), detail::Bytes(key),
                                 detail::ToC(condition));
  }
  // Does the same for a comparison, such as the guard of a lock.
  void Require(const Comparison& guard) { Require(guard.key, guard.condition, guard.collection); }

  // Sets the position of a group of readers together with the writes. Its conditions are required.
  void SetPosition(const LogPosition& position) {
    const rasputin_log_position plain = detail::ToC(position);
    rasputin_transaction_set_position(handle_, &plain);
  }

 private:
  friend class Client;
  explicit Transaction(rasputin_transaction* handle) : handle_(handle) {}

  template <typename Order, typename Function>
  Result<std::map<std::string, std::string, Order>> ScanWith(Function function,
                                                             const Interval& keys,
                                                             std::size_t limit,
                                                             const std::string& collection) {
    const rasputin_pair* rows = nullptr;
    std::size_t count = 0;
    const Status status = detail::Check(
        function(handle_, detail::Text(collection), detail::ToC(keys), limit, &rows, &count));
    if (!status) return status.error();
    return detail::PairsFrom<std::map<std::string, std::string, Order>>(rows, count);
  }

  rasputin_transaction* handle_;
};

}  // namespace rasputin

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_TRANSACTIONS_HPP_
