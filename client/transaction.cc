// See transaction.h.

#include "client/transaction.h"

#include <glog/logging.h>

#include <algorithm>
#include <charconv>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "client/internal/attempts.h"
#include "client/internal/delivery_time.h"
#include "client/internal/queued_deadline.h"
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
// With less time left, a transaction does not ask for a turn again.
constexpr auto kTurnTimeMin = std::chrono::milliseconds(50);

constexpr char kEnded[] = "a transaction cannot be used after Commit; make a new one";

std::string NameOf(const std::string& collection) {
  return collection.empty() ? "default" : collection;
}

absl::Status AddToNumber(int64_t amount, int64_t* number) {
  if (!__builtin_add_overflow(*number, amount, number)) return absl::OkStatus();
  return UnmetConditionError(
      "the sum of an add does not fit into 64 bits; add less, or set the key");
}

absl::Status AddToText(int64_t amount, std::string* text) {
  int64_t number = 0;
  const char* const end = text->data() + text->size();
  const std::from_chars_result parsed = std::from_chars(text->data(), end, number);
  if (parsed.ec != std::errc() || parsed.ptr != end) {
    return UnmetConditionError(
        "an add needs a value that is a decimal 64-bit integer; set or delete the key first");
  }
  absl::Status status = AddToNumber(amount, &number);
  if (status.ok()) *text = absl::StrCat(number);
  return status;
}

// Returns "" if the time is over or the call has failed.
std::string WaitForTurn(Client* client, const std::string& queue, Clock::time_point began,
                        Clock::time_point end) {
  txn::v1::AwaitTurnRequest request;
  request.set_queue(queue);
  while (Clock::now() + kTurnTimeMin < end) {
    const auto age = std::chrono::ceil<std::chrono::milliseconds>(Clock::now() - began);
    request.set_waited_ms(static_cast<uint64_t>(age.count()));
    const auto response = client->AwaitTurn(request, {nullptr, end});
    if (!response.ok()) break;
    if (!response->turn().empty()) return response->turn();
  }
  return "";
}

}  // namespace

absl::StatusOr<std::optional<std::string>> Transaction::Get(const std::string& key,
                                                            const std::string& collection) {
  CHECK(!outcome_.has_value()) << kEnded;
  const Place place{NameOf(collection), key};
  const auto written = writes_.find(place);
  if (written == writes_.end()) return Read(place);
  if (written->second.has_set()) return std::optional(written->second.set().value());
  if (written->second.has_delete_()) return std::optional<std::string>();
  absl::StatusOr<std::optional<std::string>> stored = Read(place);
  if (!stored.ok()) return stored;
  std::string sum = stored->value_or("0");
  if (absl::Status shown = ShowSum(place, &sum); !shown.ok()) return shown;
  return std::optional(sum);
}

absl::Status Transaction::ShowSum(const Place& place, std::string* value) const {
  const auto written = writes_.find(place);
  if (written == writes_.end() || !written->second.has_add()) return absl::OkStatus();
  return AddToText(written->second.add().amount(), value);
}

absl::StatusOr<std::optional<std::string>> Transaction::Read(const Place& place) {
  if (const auto known = values_.find(place); known != values_.end()) return known->second;
  kv::v1::GetRequest request;
  request.set_collection(place.first);
  request.set_key(place.second);
  absl::StatusOr<kv::v1::GetResponse> response = client_->Get(request);
  if (!response.ok()) return response.status();
  txn::v1::Comparison& read = reads_.emplace_back();
  read.set_collection(place.first);
  read.set_key(place.second);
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
    } else if (own->second.has_add()) {
      rows[own->first.second] = std::string("0");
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
    const auto own = writes_.find({name, row.key()});
    if (own == writes_.end() || own->second.has_add()) rows[row.key()] = row.value();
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
  for (auto& [key, value] : rows) {
    if (absl::Status shown = ShowSum({name, key}, &value); !shown.ok()) return shown;
  }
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

void Transaction::Add(std::string key, int64_t amount, const std::string& collection) {
  kv::v1::AddOperation add;
  add.set_key(std::move(key));
  add.set_amount(amount);
  Add(std::move(add), collection);
}

// A commit writes each key once, so an add is merged with the write before it.
void Transaction::Add(kv::v1::AddOperation add, const std::string& collection) {
  txn::v1::Operation* const write = WriteOf(add.key(), collection);
  if (write->has_set()) {
    failed_add_.Update(AddToText(add.amount(), write->mutable_set()->mutable_value()));
  } else if (write->has_delete_()) {
    write->mutable_set()->set_key(add.key());
    write->mutable_set()->set_value(absl::StrCat(add.amount()));
    write->mutable_set()->set_expires_after_ms(add.expires_after_ms());
  } else if (write->has_add()) {
    int64_t amount = write->add().amount();
    failed_add_.Update(AddToNumber(add.amount(), &amount));
    write->mutable_add()->set_amount(amount);
  } else {
    write->mutable_add()->Swap(&add);
  }
}

void Transaction::Append(txn::v1::LogAppend append) {
  CHECK(!outcome_.has_value()) << kEnded;
  if (!append.records().empty()) appends_.push_back(std::move(append));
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
  if (outcome_.has_value() && open_id_.client_id() == 0) return *outcome_;
  outcome_ = Send(/*with_writes=*/failed_add_.ok(), turn_);
  // An add may have failed only because the reads behind it are out of date.
  if (!failed_add_.ok())
    outcome_ = outcome_->ok() ? failed_add_ : AsNotExecuted(outcome_->status());
  return *outcome_;
}

absl::Status Transaction::Validate() {
  CHECK(!outcome_.has_value()) << kEnded;
  return Send(/*with_writes=*/false, /*turn=*/"").status();
}

absl::StatusOr<uint64_t> Transaction::Send(bool with_writes, const std::string& turn) {
  txn::v1::CommitRequest request;
  for (const txn::v1::Comparison& condition : required_) *request.add_comparisons() = condition;
  for (const txn::v1::Comparison& read : reads_) *request.add_comparisons() = read;
  if (with_writes) {
    for (const auto& [place, write] : writes_) *request.add_operations() = write;
    for (const txn::v1::LogPosition& position : positions_) *request.add_positions() = position;
    for (const txn::v1::LogAppend& append : appends_) *request.add_appends() = append;
  }
  if (request.comparisons().empty() && request.operations().empty() &&
      request.positions().empty() && request.appends().empty()) {
    return uint64_t{0};
  }
  request.set_turn(turn);
  const auto response = client_->Commit(std::move(request), &open_id_);
  if (!response.ok()) return response.status();
  appended_.assign(response->appended().begin(), response->appended().end());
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
  queue_ = response->queue();
  return ConflictError("others have changed what the transaction read; run it again");
}

absl::StatusOr<uint64_t> RunTransaction(Client* client,
                                        const std::function<absl::Status(Transaction*)>& body) {
  return RunTransaction(client, body, std::nullopt);
}

absl::StatusOr<uint64_t> RunTransaction(Client* client,
                                        const std::function<absl::Status(Transaction*)>& body,
                                        std::optional<std::chrono::milliseconds> timeout) {
  const ClientOptions& options = client->options();
  const Clock::time_point began = Clock::now();
  Clock::time_point end = std::min(began + timeout.value_or(options.deadline), options.ends_at);
  const Clock::time_point queued_end =
      std::min(began + timeout.value_or(DeliveryTimeOf(options)), options.ends_at);
  RetryOptions pauses;
  pauses.backoff_max = kPauseMax;
  Backoff backoff(pauses, RandomId());
  std::string turn;
  while (true) {
    Transaction transaction(client);
    transaction.turn_.swap(turn);
    absl::Status status = body(&transaction);
    if (const QueuedDeadline queued(queued_end); status.ok() || transaction.ended()) {
      absl::StatusOr<uint64_t> version = transaction.Commit();
      if (version.ok()) return version;
      status = version.status();
    } else {
      absl::Status valid = transaction.Send(/*with_writes=*/false, transaction.turn_).status();
      if (!valid.ok()) status = std::move(valid);
      status = AsNotExecuted(status);
    }
    if (!IsConflict(status)) return status;
    if (!transaction.queue_.empty()) {
      end = queued_end;
      turn = WaitForTurn(client, transaction.queue_, began, end);
      if (!turn.empty()) continue;
      if (Clock::now() + kTurnTimeMin >= end) return status;
    }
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
