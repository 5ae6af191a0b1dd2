// See transaction.h.

#include "client/transaction.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "client/internal/attempts.h"
#include "client/internal/request_stamp.h"
#include "client/internal/scan_pages.h"
#include "client/route/retry_policy.h"
#include "client/status.h"

namespace rasputin::client {
namespace {

using Clock = std::chrono::steady_clock;

// These limits are those of rasputin/txn/v1/txn.proto.
constexpr int kIntervalRowsMax = 1000;
constexpr size_t kKeyBytesMax = 1 << 20;
// A longer pause would leave a busy key to those who have just won it.
constexpr auto kPauseMax = std::chrono::milliseconds(64);

constexpr char kEnded[] = "a transaction cannot be used after Commit; make a new one";

std::string NameOf(const std::string& collection) {
  return collection.empty() ? "default" : collection;
}

}  // namespace

absl::StatusOr<std::optional<std::string>> Transaction::Get(const std::string& key,
                                                            const std::string& collection) {
  CHECK(!outcome_.has_value()) << kEnded;
  const Place place{NameOf(collection), key};
  if (const auto written = writes_.find(place); written != writes_.end()) {
    if (!written->second.has_set()) return std::optional<std::string>();
    return std::optional(written->second.set().value());
  }
  if (const auto known = values_.find(place); known != values_.end()) return known->second;
  kv::v1::GetRequest request;
  request.set_collection(place.first);
  request.set_key(key);
  absl::StatusOr<kv::v1::GetResponse> response = client_->Get(request);
  if (!response.ok()) return response.status();
  txn::v1::Comparison& read = reads_.emplace_back();
  read.set_collection(place.first);
  read.set_key(key);
  std::optional<std::string>& value = values_[place];
  if (response->found()) {
    read.set_version(response->version());
    value = std::move(*response->mutable_value());
  } else {
    read.set_absent(true);
  }
  return value;
}

absl::StatusOr<Transaction::Rows> Transaction::Scan(const std::string& start,
                                                    const std::string& end, size_t limit,
                                                    const std::string& collection) {
  CHECK(!outcome_.has_value()) << kEnded;
  Rows rows;
  if (!end.empty() && start >= end) return rows;
  const std::string name = NameOf(collection);
  size_t deletions = 0;
  for (auto own = writes_.lower_bound({name, start}); own != writes_.end(); ++own) {
    if (own->first.first != name || (!end.empty() && own->first.second >= end)) break;
    if (own->second.has_set()) {
      rows[own->first.second] = own->second.set().value();
    } else {
      ++deletions;
    }
  }
  kv::v1::ScanRequest request;
  request.set_collection(name);
  request.set_start(start);
  request.set_end(end);
  if (limit != 0) request.set_limit(std::max(limit, limit + deletions));
  std::vector<txn::v1::KeyVersion> seen;
  size_t key_bytes = 0;
  const absl::Status status = client_->Scan(request, [&](const kv::v1::KeyValue& row) {
    seen.emplace_back().set_key(row.key());
    seen.back().set_version(row.version());
    if (writes_.count({name, row.key()}) == 0) rows[row.key()] = row.value();
    key_bytes += row.key().size();
    return key_bytes <= kKeyBytesMax;
  });
  if (!status.ok()) return status;
  if (key_bytes > kKeyBytesMax) {
    return InvalidRequestError(absl::StrCat(
        "the scan has more than ", kKeyBytesMax,
        " bytes of keys, which a commit cannot compare; give it a limit, or read a snapshot"));
  }
  const bool full = limit != 0 && rows.size() >= limit;
  if (full) {
    // What lies behind the last row has no effect on the result, and may change.
    while (rows.size() > limit) rows.erase(--rows.end());
    while (!seen.empty() && seen.back().key() > rows.rbegin()->first) seen.pop_back();
  }
  Protect({name, start}, full ? KeyAfter(rows.rbegin()->first) : end, std::move(seen));
  return rows;
}

void Transaction::Protect(const Place& start, const std::string& end,
                          std::vector<txn::v1::KeyVersion> seen) {
  const auto begin_at = [&](const std::string& key) {
    txn::v1::Comparison& read = reads_.emplace_back();
    read.set_collection(start.first);
    read.set_key(key);
    return read.mutable_interval();
  };
  txn::v1::IntervalContent* interval = begin_at(start.second);
  for (txn::v1::KeyVersion& row : seen) {
    if (interval->rows_size() == kIntervalRowsMax) {
      interval->set_end(row.key());
      interval = begin_at(row.key());
    }
    *interval->add_rows() = std::move(row);
  }
  interval->set_end(end);
}

txn::v1::Operation* Transaction::WriteOf(const std::string& key, const std::string& collection) {
  CHECK(!outcome_.has_value()) << kEnded;
  txn::v1::Operation* write = &writes_[{NameOf(collection), key}];
  write->set_collection(NameOf(collection));
  return write;
}

void Transaction::Set(std::string key, std::string value, const std::string& collection) {
  kv::v1::SetOperation set;
  set.set_key(std::move(key));
  set.set_value(std::move(value));
  Set(std::move(set), collection);
}

void Transaction::Set(kv::v1::SetOperation set, const std::string& collection) {
  WriteOf(set.key(), collection)->mutable_set()->Swap(&set);
}

void Transaction::Delete(const std::string& key, const std::string& collection) {
  WriteOf(key, collection)->mutable_delete_()->set_key(key);
}

void Transaction::Require(txn::v1::Comparison condition) {
  CHECK(!outcome_.has_value()) << kEnded;
  required_.push_back(std::move(condition));
}

void Transaction::SetPosition(txn::v1::LogPosition position) {
  CHECK(!outcome_.has_value()) << kEnded;
  positions_.push_back(std::move(position));
}

absl::StatusOr<uint64_t> Transaction::Commit() {
  if (!outcome_.has_value() || open_id_.client_id() != 0) outcome_ = Send(/*with_writes=*/true);
  return *outcome_;
}

absl::Status Transaction::Validate() {
  CHECK(!outcome_.has_value()) << kEnded;
  return Send(/*with_writes=*/false).status();
}

absl::StatusOr<uint64_t> Transaction::Send(bool with_writes) {
  txn::v1::CommitRequest request;
  for (const txn::v1::Comparison& condition : required_) *request.add_comparisons() = condition;
  for (const txn::v1::Comparison& read : reads_) *request.add_comparisons() = read;
  if (with_writes) {
    for (const auto& [place, write] : writes_) *request.add_operations() = write;
    for (const txn::v1::LogPosition& position : positions_) *request.add_positions() = position;
  }
  if (request.comparisons().empty() && request.operations().empty() && request.positions().empty())
    return uint64_t{0};
  const auto response = client_->Commit(std::move(request), &open_id_);
  if (!response.ok()) return response.status();
  if (response->success()) return response->version();
  if (response->failed_comparison() < required_.size()) {
    return UnmetConditionError(absl::StrCat(
        "required condition ", response->failed_comparison() + 1,
        " does not hold, so nothing was written; if it guards a lock, acquire that again"));
  }
  if (!positions_.empty() && response->failed_comparison() >= required_.size() + reads_.size()) {
    return UnmetConditionError(
        "the claim or the position of a partition has changed, so nothing was written; join the "
        "group anew");
  }
  return ConflictError("others have changed what the transaction read; run it again");
}

absl::StatusOr<uint64_t> RunTransaction(Client* client,
                                        const std::function<absl::Status(Transaction*)>& body) {
  const Clock::time_point end =
      std::min(Clock::now() + client->options().deadline, client->options().ends_at);
  RetryOptions pauses;
  pauses.backoff_max = kPauseMax;
  Backoff backoff(pauses, RandomId());
  while (true) {
    Transaction transaction(client);
    absl::Status status = body(&transaction);
    if (status.ok() || transaction.ended()) {
      absl::StatusOr<uint64_t> version = transaction.Commit();
      if (version.ok()) return version;
      status = version.status();
    } else {
      if (absl::Status valid = transaction.Validate(); !valid.ok()) status = std::move(valid);
      status = AsNotExecuted(status);
    }
    if (!IsConflict(status)) return status;
    AttemptResult result;
    result.failure = Failure::kHeldUp;
    result.time_left = end - Clock::now();
    const RetryDecision next = backoff.Next(result);
    if (!next.retry) return status;
    if (!WaitOptions{client->cancellation()}.Pause(next.wait)) {
      return AsNotExecuted(CancelledByCaller());
    }
  }
}

}  // namespace rasputin::client
