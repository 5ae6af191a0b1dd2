// See transaction.h.

#include "client/transaction.h"

#include <glog/logging.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <set>

#include "absl/strings/str_cat.h"
#include "api/route/retry_policy.h"
#include "api/text/reason.h"
#include "client/internal/attempts.h"
#include "client/internal/delivery_time.h"
#include "client/internal/position_watch.h"
#include "client/internal/queued_deadline.h"
#include "client/internal/request_stamp.h"
#include "client/internal/run_checks.h"
#include "client/internal/run_snapshot.h"
#include "client/internal/scan_stream.h"
#include "client/status.h"

namespace rasputin::client {

// What one run of a function has beyond a transaction that the program makes itself.
struct TransactionRun {
  TransactionRun(Client* client, TransactionOptions given, std::string turn)
      : options(std::move(given)),
        checks([client](txn::v1::CommitRequest one) { return client->Commit(std::move(one)); },
               std::move(turn)) {}

  const TransactionOptions options;
  RunChecks checks;
  std::optional<RunSnapshot> snapshot;  // Only a read-only transaction has one.
  // A run has lost because it asked for a version only at its end. Later ones ask after each read,
  // since a slow reader of a busy key would otherwise never end.
  bool asks_for_versions = false;
};

namespace {

using Clock = std::chrono::steady_clock;

// These limits are those of rasputin/txn/v1/txn.proto.
constexpr int kIntervalRowsMax = 1000;
constexpr size_t kKeyBytesMax = 1 << 20;
constexpr size_t kGetsPerBatchMax = 1024;
// A longer pause would leave a busy key to those who have just won it.
constexpr auto kPauseMax = std::chrono::milliseconds(64);
// With less time left, a transaction does not ask for a turn again.
constexpr auto kTurnTimeMin = std::chrono::milliseconds(50);
// A turn that nobody ends is soon over by itself.
constexpr std::chrono::milliseconds kTurnEndTimeMax = std::chrono::seconds(1);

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

absl::Status KeyWasUsedError() {
  v1::ErrorDetail detail;
  detail.set_reason(v1::ERROR_REASON_ALREADY_EXISTS);
  return ToAbslStatus({absl::StatusCode::kAlreadyExists,
                       "a transaction with this idempotency key was committed before, so nothing "
                       "was done again; read its result, or use a new key for new work",
                       detail});
}

kv::v1::ScanResponse WithoutRows(const kv::v1::ScanResponse& page) {
  kv::v1::ScanResponse rest;
  if (page.has_covered()) *rest.mutable_covered() = page.covered();
  rest.set_read_version(page.read_version());
  return rest;
}

// A node leaves out most responses without rows, so even a single one may cover only a part.
bool CoversAtOneInstant(const kv::v1::ScanResponse& response, const std::string& start,
                        const std::string& end) {
  const kv::v1::KeySpan& covered = response.covered();
  return response.has_covered() && covered.start() <= start &&
         (covered.end().empty() || (!end.empty() && end <= covered.end()));
}

// Leaves the first `limit` rows of a scan, and those of `seen` up to them. Returns the last key.
std::string CutToLimit(size_t limit, bool reverse, Transaction::Rows* rows,
                       std::vector<txn::v1::KeyVersion>* seen) {
  while (rows->size() > limit) rows->erase(reverse ? rows->begin() : --rows->end());
  std::string last = reverse ? rows->begin()->first : rows->rbegin()->first;
  while (!seen->empty() && (reverse ? seen->back().key() < last : seen->back().key() > last)) {
    seen->pop_back();
  }
  return last;
}

}  // namespace

absl::StatusOr<std::optional<std::string>> Transaction::Get(const std::string& key,
                                                            const std::string& collection) {
  CHECK(!outcome_.has_value()) << kEnded;
  if (run_ != nullptr && !run_->checks.conflict().ok()) return run_->checks.conflict();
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

absl::StatusOr<std::vector<std::optional<std::string>>> Transaction::GetMany(
    const std::vector<std::string>& keys, const std::string& collection) {
  CHECK(!outcome_.has_value()) << kEnded;
  if (run_ != nullptr && !run_->checks.conflict().ok()) return run_->checks.conflict();
  const std::string name = NameOf(collection);
  std::vector<std::string> unread;
  std::set<absl::string_view> named;
  for (const std::string& key : keys) {
    const auto written = writes_.find({name, key});
    const bool is_own = written != writes_.end() && !written->second.has_add();
    if (!is_own && values_.count({name, key}) == 0 && named.insert(key).second) {
      unread.push_back(key);
    }
  }
  if (!unread.empty()) {
    auto found = run_ == nullptr || IsReadOnly() ? FetchInBatches(name, unread)
                                                 : run_->checks.CheckAndGet(reads_, name, unread);
    if (!found.ok()) return found.status();
    for (size_t i = 0; i < unread.size(); ++i) {
      values_[{name, unread[i]}] = Remember({name, unread[i]}, &(*found)[i]);
    }
    if (absl::Status asked = AskForVersion(); !asked.ok()) return asked;
  }
  std::vector<std::optional<std::string>> values;
  for (const std::string& key : keys) {
    absl::StatusOr<std::optional<std::string>> value = Get(key, name);
    if (!value.ok()) return value.status();
    values.push_back(*std::move(value));
  }
  if (IsReadOnly()) values_.clear();  // Its reads have no limit, so it must not keep them.
  return values;
}

absl::Status Transaction::ShowSum(const Place& place, std::string* value) const {
  const auto written = writes_.find(place);
  if (written == writes_.end() || !written->second.has_add()) return absl::OkStatus();
  return AddToText(written->second.add().amount(), value);
}

absl::StatusOr<std::optional<std::string>> Transaction::Read(const Place& place) {
  if (const auto known = values_.find(place); known != values_.end()) return known->second;
  absl::StatusOr<kv::v1::GetResponse> response = Fetch(place);
  if (!response.ok()) return response.status();
  std::optional<std::string> value = Remember(place, &*response);
  if (IsReadOnly()) return value;
  values_[place] = value;
  if (absl::Status found = AskForVersion(); !found.ok()) return found;
  return value;
}

std::optional<std::string> Transaction::Remember(const Place& place,
                                                 kv::v1::GetResponse* response) {
  if (!IsReadOnly()) {
    txn::v1::Comparison& read = reads_.emplace_back();
    read.set_collection(place.first);
    read.set_key(place.second);
    if (response->found()) {
      read.set_version(response->version());
    } else {
      read.set_absent(true);
    }
  }
  if (!response->found()) return std::nullopt;
  return std::move(*response->mutable_value());
}

bool Transaction::IsReadOnly() const { return run_ != nullptr && run_->snapshot.has_value(); }

absl::StatusOr<uint64_t> Transaction::VersionFor(const std::string& collection) {
  if (!IsReadOnly()) return uint64_t{0};
  return run_->snapshot->VersionFor(collection, Clock::now());
}

absl::Status Transaction::AskForVersion() {
  if (run_ == nullptr || !run_->asks_for_versions || run_->checks.version() != 0 || !OnlyReads()) {
    return absl::OkStatus();
  }
  const absl::StatusOr<uint64_t> version = Send(/*with_writes=*/false, /*ends_run=*/false);
  if (version.ok()) run_->checks.HoldAt(*version);
  return version.status();
}

absl::StatusOr<kv::v1::GetResponse> Transaction::Fetch(const Place& place) {
  if (run_ != nullptr && !reads_.empty()) {
    auto found = run_->checks.CheckAndGet(reads_, place.first, {place.second});
    if (!found.ok()) return found.status();
    return std::move(found->front());
  }
  kv::v1::GetRequest request;
  request.set_collection(place.first);
  request.set_key(place.second);
  const absl::StatusOr<uint64_t> at = VersionFor(place.first);
  if (!at.ok()) return at.status();
  request.set_at(*at);
  absl::StatusOr<kv::v1::GetResponse> response = client_->Get(request);
  if (response.ok() && run_ != nullptr) run_->checks.HoldAt(response->read_version());
  return response;
}

absl::StatusOr<std::vector<kv::v1::GetResponse>> Transaction::FetchInBatches(
    const std::string& collection, const std::vector<std::string>& keys) {
  std::vector<kv::v1::GetResponse> found;
  while (found.size() < keys.size()) {
    const absl::StatusOr<uint64_t> at = VersionFor(collection);
    if (!at.ok()) return at.status();
    kv::v1::BatchRequest request;
    request.set_collection(collection);
    request.set_at(*at);
    const size_t end = std::min(keys.size(), found.size() + kGetsPerBatchMax);
    for (size_t i = found.size(); i < end; ++i) {
      request.add_operations()->mutable_get()->set_key(keys[i]);
    }
    absl::StatusOr<kv::v1::BatchResponse> response = client_->Batch(std::move(request));
    if (!response.ok()) return response.status();
    for (kv::v1::BatchResult& result : *response->mutable_results()) {
      if (result.has_get() && !result.get().value_omitted()) {
        found.push_back(std::move(*result.mutable_get()));
        continue;
      }
      if (result.has_error() &&
          !api::GivesReason(result.error().message(), api::Reason::kAnswerTooLarge)) {
        return StatusOf(result.error());
      }
      absl::StatusOr<kv::v1::GetResponse> single = Fetch({collection, keys[found.size()]});
      if (!single.ok()) return single.status();
      found.push_back(*std::move(single));
    }
  }
  return found;
}

size_t Transaction::OwnRows(const Place& start, const std::string& end, Rows* rows) const {
  size_t deletions = 0;
  for (auto own = writes_.lower_bound(start); own != writes_.end(); ++own) {
    if (own->first.first != start.first || (!end.empty() && own->first.second >= end)) break;
    if (own->second.has_set()) {
      (*rows)[own->first.second] = own->second.set().value();
    } else if (own->second.has_add()) {
      (*rows)[own->first.second] = std::string("0");
    } else {
      ++deletions;
    }
  }
  return deletions;
}

absl::StatusOr<Transaction::Rows> Transaction::Scan(const std::string& start,
                                                    const std::string& end, size_t limit,
                                                    const std::string& collection) {
  return ScanRows({NameOf(collection), start}, end, limit, /*reverse=*/false);
}

absl::StatusOr<Transaction::ReverseRows> Transaction::ScanReverse(const std::string& start,
                                                                  const std::string& end,
                                                                  size_t limit,
                                                                  const std::string& collection) {
  absl::StatusOr<Rows> rows = ScanRows({NameOf(collection), start}, end, limit, /*reverse=*/true);
  if (!rows.ok()) return rows.status();
  ReverseRows reversed;
  reversed.merge(*rows);
  return reversed;
}

absl::StatusOr<Transaction::Rows> Transaction::ScanRows(const Place& start, const std::string& end,
                                                        size_t limit, bool reverse) {
  CHECK(!outcome_.has_value()) << kEnded;
  if (run_ != nullptr && !run_->checks.conflict().ok()) return run_->checks.conflict();
  Rows rows;
  if (!end.empty() && start.second >= end) return rows;
  const std::string& name = start.first;
  const size_t deletions = OwnRows(start, end, &rows);
  const absl::StatusOr<uint64_t> at = VersionFor(name);
  if (!at.ok()) return at.status();
  const bool read_only = IsReadOnly();
  kv::v1::ScanRequest request;
  request.set_collection(name);
  request.set_start(start.second);
  request.set_end(end);
  request.set_reverse(reverse);
  if (limit != 0) request.set_limit(std::max(limit, limit + deletions));
  request.set_at(*at);
  request.set_each_page(!read_only);
  std::vector<txn::v1::KeyVersion> seen;
  size_t key_bytes = 0;
  const auto take = [&](const kv::v1::KeyValue& row) {
    const auto own = writes_.find({name, row.key()});
    if (own == writes_.end() || own->second.has_add()) rows[row.key()] = row.value();
    if (read_only) return true;
    seen.emplace_back().set_key(row.key());
    seen.back().set_version(row.version());
    key_bytes += row.key().size();
    return key_bytes <= kKeyBytesMax;
  };
  std::optional<kv::v1::ScanResponse> first;
  absl::Status read = client_->OpenScan(request)->ForEach([&](const kv::v1::ScanResponse& page) {
    if (!first.has_value()) first = WithoutRows(page);
    return std::all_of(page.rows().begin(), page.rows().end(), take);
  });
  if (!read.ok()) return read;
  if (key_bytes > kKeyBytesMax) {
    return InvalidRequestError(absl::StrCat("the scan has more than ", kKeyBytesMax,
                                            " bytes of keys, which a commit cannot compare; give "
                                            "it a limit, or read a snapshot with `read_only`"));
  }
  Place seen_start = start;
  std::string seen_end = end;
  if (limit != 0 && rows.size() >= limit) {
    // What lies behind the last row has no effect on the result, and may change.
    const std::string last = CutToLimit(limit, reverse, &rows, &seen);
    if (reverse) {
      seen_start.second = last;
    } else {
      seen_end = KeyAfter(last);
    }
  }
  if (reverse) std::reverse(seen.begin(), seen.end());
  if (run_ == nullptr) {
    Protect(seen_start, seen_end, std::move(seen));
  } else if (!read_only) {
    absl::Status checked = ProtectInRun(seen_start, seen_end, std::move(seen), *first);
    if (checked.ok()) checked = AskForVersion();
    if (!checked.ok()) return checked;
  }
  for (auto& [key, value] : rows) {
    if (absl::Status shown = ShowSum({name, key}, &value); !shown.ok()) return shown;
  }
  return rows;
}

absl::Status Transaction::ProtectInRun(const Place& start, const std::string& end,
                                       std::vector<txn::v1::KeyVersion> seen,
                                       const kv::v1::ScanResponse& first) {
  const size_t earlier = reads_.size();
  Protect(start, end, std::move(seen));
  if (earlier == 0 && CoversAtOneInstant(first, start.second, end)) {
    run_->checks.HoldAt(first.read_version());
    return absl::OkStatus();
  }
  absl::Status checked = run_->checks.Check(reads_);
  if (!checked.ok()) reads_.resize(earlier);
  return checked;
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
  txn::v1::Operation* const write = WriteOf(set.key(), collection);
  // With a lease the flag stays, so that the node refuses the two together.
  if (set.keep_expiry() && set.lease_id() == 0) {
    if (write->has_set()) return write->mutable_set()->mutable_value()->swap(*set.mutable_value());
    if (write->has_add()) set.set_expires_after_ms(write->add().expires_after_ms());
    if (write->has_delete_()) set.set_keep_expiry(false);
  }
  write->mutable_set()->Swap(&set);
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
  PositionWatch::NoteGiven(position);
  positions_.push_back(std::move(position));
}

absl::StatusOr<uint64_t> Transaction::Commit() {
  if (outcome_.has_value() && open_id_.client_id() == 0) return *outcome_;
  if (run_ != nullptr && !outcome_.has_value()) {
    outcome_ = OutcomeWithoutCommit();
    if (outcome_.has_value()) return *outcome_;
  }
  outcome_ = Send(/*with_writes=*/failed_add_.ok(), /*ends_run=*/true);
  // An add may have failed only because the reads behind it are out of date.
  if (!failed_add_.ok())
    outcome_ = outcome_->ok() ? failed_add_ : AsNotExecuted(outcome_->status());
  return *outcome_;
}

absl::Status Transaction::Validate() {
  CHECK(!outcome_.has_value()) << kEnded;
  if (run_ != nullptr && !run_->checks.conflict().ok()) return run_->checks.conflict();
  return Send(/*with_writes=*/false, /*ends_run=*/false).status();
}

bool Transaction::OnlyReads() const {
  return writes_.empty() && appends_.empty() && positions_.empty() && required_.empty();
}

std::optional<absl::StatusOr<uint64_t>> Transaction::OutcomeWithoutCommit() {
  using Outcome = absl::StatusOr<uint64_t>;
  RunChecks& checks = run_->checks;
  if (!checks.conflict().ok()) return Outcome(checks.conflict());
  if (run_->snapshot.has_value()) {
    if (OnlyReads()) return Outcome(run_->snapshot->version());
    return Outcome(UnmetConditionError(
        "a read-only transaction cannot write, append, set a position or require a condition; "
        "run it without `read_only`"));
  }
  if (!OnlyReads()) return std::nullopt;
  if (checks.version() != 0 || reads_.empty() || !run_->options.needs_version) {
    return Outcome(checks.version());
  }
  // No version is known at which all reads hold, so only a commit can find one [L-31].
  const Outcome version = Send(/*with_writes=*/false, /*ends_run=*/true);
  run_->asks_for_versions = true;
  return version.ok() ? version : AsNotExecuted(version.status());
}

absl::StatusOr<uint64_t> Transaction::Send(bool with_writes, bool ends_run) {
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
  if (run_ != nullptr && ends_run) request.set_turn(run_->checks.UseTurn());
  if (run_ != nullptr && with_writes) request.set_idempotency_key(run_->options.idempotency_key);
  const bool named = !request.idempotency_key().empty();
  const auto response = client_->Commit(std::move(request), &open_id_);
  if (named && (response.ok() ? response->repeated() : absl::IsAlreadyExists(response.status()))) {
    return KeyWasUsedError();
  }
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
  return run_ == nullptr ? ConflictOf(*response) : run_->checks.Lose(*response);
}

// Runs a function until it has committed, has failed or has no time left.
class TransactionRunner {
 public:
  using Body = std::function<absl::Status(Transaction*)>;

  TransactionRunner(Client* client, const TransactionOptions& options, const Body& body)
      : client_(client),
        options_(options),
        body_(body),
        usual_end_(EndAfter(client->options().deadline)),
        queued_end_(EndAfter(DeliveryTimeOf(client->options()))),
        end_(usual_end_),
        backoff_(Pauses(), RandomId()) {}

  Clock::time_point began() const { return began_; }

  absl::StatusOr<uint64_t> ReadSnapshot() {
    std::vector<std::string> names;
    for (const std::string& name : options_.collections) names.push_back(NameOf(name));
    if (names.empty()) names.push_back(NameOf(""));
    const auto run = std::make_shared<TransactionRun>(client_, options_, "");
    run->snapshot.emplace([client = client_](const auto& one) { return client->Snapshot(one); },
                          names, options_.timeout.value_or(client_->options().deadline));
    if (absl::Status held = run->snapshot->Hold(Clock::now()); !held.ok()) {
      return AsNotExecuted(held);
    }
    return RunOnce(run);
  }

  absl::StatusOr<uint64_t> RunUntilDone() {
    if (absl::Status unused = AskAboutKey(); !unused.ok()) return unused;
    for (bool asks_for_versions = false;;) {
      const auto run =
          std::make_shared<TransactionRun>(client_, options_, std::exchange(turn_, ""));
      run->asks_for_versions = asks_for_versions;
      absl::StatusOr<uint64_t> version = RunOnce(run);
      asks_for_versions = run->asks_for_versions;
      if (!IsConflict(version.status())) return version;
      absl::Status waited = WaitAfter(version.status(), run->checks);
      if (!waited.ok()) return waited;
    }
  }

 private:
  static api::RetryOptions Pauses() {
    api::RetryOptions pauses;
    pauses.backoff_max = kPauseMax;
    return pauses;
  }

  Clock::time_point EndAfter(std::chrono::milliseconds by_default) const {
    return std::min(began_ + options_.timeout.value_or(by_default), client_->options().ends_at);
  }

  absl::StatusOr<uint64_t> RunOnce(const std::shared_ptr<TransactionRun>& run) {
    Transaction transaction(client_);
    transaction.run_ = run;
    const absl::Status returned = body_(&transaction);
    const bool failed = !returned.ok() && !transaction.ended() && run->checks.conflict().ok();
    absl::StatusOr<uint64_t> version = uint64_t{0};
    if (failed) {
      version = AsNotExecuted(returned);
    } else {
      const QueuedDeadline queued(queued_end_);
      version = transaction.Commit();
    }
    EndTurn(&run->checks);
    // The run may have failed only because it has met the writes of an earlier try.
    if (failed || absl::IsFailedPrecondition(version.status())) {
      if (absl::Status unused = AskAboutKey(); !unused.ok()) return unused;
    }
    return version;
  }

  // Fails unless the idempotency key is known to be unused.
  absl::Status AskAboutKey() {
    if (options_.idempotency_key.empty()) return absl::OkStatus();
    txn::v1::CommitRequest request;
    request.set_idempotency_key(options_.idempotency_key);
    const absl::StatusOr<txn::v1::CommitResponse> response = client_->Commit(std::move(request));
    if (!response.ok()) return AsNotExecuted(response.status());
    return response->repeated() ? KeyWasUsedError() : absl::OkStatus();
  }

  void EndTurn(RunChecks* checks) {
    if (!checks->has_turn()) return;
    txn::v1::CommitRequest request;
    request.set_turn(checks->UseTurn());
    const CallOptions briefly{std::min(kTurnEndTimeMax, client_->options().deadline)};
    client_->With(briefly).Commit(std::move(request)).IgnoreError();
  }

  // Returns OK when the next run may begin, and otherwise the result of the transaction.
  absl::Status WaitAfter(const absl::Status& conflict, const RunChecks& lost) {
    if (lost.too_slow() && Clock::now() >= usual_end_) return conflict;
    if (!lost.queue().empty()) {
      if (!absl::IsPermissionDenied(WaitForTurn(lost.queue()))) end_ = queued_end_;
      if (!turn_.empty()) return absl::OkStatus();
      if (Clock::now() + kTurnTimeMin >= end_) return conflict;
    }
    api::AttemptResult result;
    result.failure = api::Failure::kHeldUp;
    result.time_left = end_ - Clock::now();
    const api::RetryDecision next = backoff_.Next(result);
    if (!next.retry) return conflict;
    if (WaitOptions{client_->cancellation()}.Pause(next.wait)) return absl::OkStatus();
    return AsNotExecuted(CancelledByCaller());
  }

  // Leaves `turn_` empty if the time is over or the call has failed.
  absl::Status WaitForTurn(const std::string& queue) {
    txn::v1::AwaitTurnRequest request;
    request.set_queue(queue);
    while (turn_.empty() && Clock::now() + kTurnTimeMin < queued_end_) {
      const auto age = std::chrono::ceil<std::chrono::milliseconds>(Clock::now() - began_);
      request.set_waited_ms(static_cast<uint64_t>(age.count()));
      const auto response = client_->AwaitTurn(request, {nullptr, queued_end_});
      if (!response.ok()) return response.status();
      turn_ = response->turn();
    }
    return absl::OkStatus();
  }

  Client* const client_;
  const TransactionOptions& options_;
  const Body& body_;
  const Clock::time_point began_ = Clock::now();
  const Clock::time_point usual_end_;
  const Clock::time_point queued_end_;
  Clock::time_point end_;  // It is the later one once the transaction has queued.
  api::Backoff backoff_;
  std::string turn_;  // The next run has it.
};

absl::StatusOr<uint64_t> RunTransaction(Client* client,
                                        const std::function<absl::Status(Transaction*)>& body) {
  return RunTransaction(client, body, std::nullopt);
}

absl::StatusOr<uint64_t> RunTransaction(Client* client,
                                        const std::function<absl::Status(Transaction*)>& body,
                                        std::optional<std::chrono::milliseconds> timeout) {
  return RunTransaction(client, TransactionOptions{timeout}, body);
}

absl::StatusOr<uint64_t> RunTransaction(Client* client, const TransactionOptions& options,
                                        const std::function<absl::Status(Transaction*)>& body) {
  if (options.read_only && !options.idempotency_key.empty()) {
    return InvalidRequestError("a read-only transaction takes no idempotency key; leave it out");
  }
  if (!options.read_only && !options.collections.empty()) {
    return InvalidRequestError(
        "only a read-only transaction names its collections; set `read_only`, or leave them out");
  }
  TransactionRunner runner(client, options, body);
  absl::StatusOr<uint64_t> version =
      options.read_only ? runner.ReadSnapshot() : runner.RunUntilDone();
  if (version.ok()) return version;
  // A cancellation counts as a timeout [L-16]. The code CANCELLED alone does not, because a body
  // may return that to skip a record.
  const bool cancelled = WaitOptions{client->cancellation()}.IsCancelled();
  PositionWatch::NoteFailedTransaction(
      runner.began(), cancelled ? absl::DeadlineExceededError("") : version.status());
  return version;
}

}  // namespace rasputin::client
