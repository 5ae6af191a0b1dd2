// See log_workload.h.

#include "tests/sim/collections/log_workload.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/status.h"
#include "kv/log/log_keys.h"
#include "kv/log/log_rows.h"
#include "rasputin/change/v1/change.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/lease/v1/lease.pb.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/storage/v1/log.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "tests/sim/collections/log_ledger.h"
#include "tests/sim/collections/order_book.h"

namespace rasputin::sim::collections {
namespace {

constexpr char kLogCollection[] = "log";
constexpr char kLogGroup[] = "g";
// The members of this group poll and stop, so it never has a position.
constexpr char kStoppedGroup[] = "stopped";
// Each commit of a position also writes such a key of `default`.
constexpr char kReceiptPrefix[] = "log-receipt/";

template <typename Request>
Request RequestFor(const LogLedger& ledger) {
  Request request;
  request.set_collection(kLogCollection);
  request.set_stream(ledger.stream);
  request.set_partition(ledger.partition);
  return request;
}

// Checks the responses of a read in one partition as they come.
class LogReading {
 public:
  LogReading(LogLedger* ledger, const log::v1::ReadRequest& request)
      : ledger_(ledger),
        request_(request),
        newest_(request.at() == 0 && request.staleness_max_ms() == 0),
        oldest_(newest_ ? ledger->oldest : 0),
        end_(newest_ ? ledger->end : 0),
        start_moves_(request.has_from_group()) {}

  bool is_done() const { return next_ == until_; }

  void OnPage(const absl::Cord& bytes) { OnPage(Parse<log::v1::ReadResponse>(bytes)); }
  void OnPage(const log::v1::ReadResponse& page) {
    ledger_->end = std::max(ledger_->end, page.end_offset());
    if (!next_.has_value()) OnFirst(page);
    for (const log::v1::Batch& batch : page.batches()) {
      ledger_->Require(batch.first_offset() == *next_ && batch.records_size() > 0,
                       "a read has a gap");
      *next_ += batch.records_size();
      ledger_->read.push_back(batch);
      start_moves_ = false;
      if (*next_ > end_) ledger_->stage->Hit("log: a follower got a new record");
    }
    const bool may_skip = request_.skip_trimmed() || start_moves_;
    if (may_skip && page.batches().empty() && page.next_offset() > *next_) {
      next_ = page.next_offset();
      OnSkip();
    }
    ledger_->Require(page.next_offset() == *next_ && *next_ <= until_,
                     "a read names a wrong next offset");
  }

  void OnEnd(const Reply& reply) {
    if (reply.ok()) return ledger_->Require(next_ == until_, "a read has ended too soon");
    ledger_->Require(reply.code != absl::StatusCode::kInvalidArgument, reply.message);
    if (reply.reason != v1::ERROR_REASON_OFFSET_OUT_OF_RANGE) return;
    const uint64_t oldest =
        client::MakeCallError(reply.code, reply.message, reply.details).detail->oldest_offset();
    ledger_->Require(next_.value_or(request_.from_offset()) < oldest && !request_.skip_trimmed(),
                     reply.message);
    ledger_->OnOldest(oldest);
    ledger_->stage->Hit(next_.has_value() ? "log: a trim has overtaken a reader"
                                          : "log: a trimmed offset was refused");
  }

 private:
  // The read has come to the oldest record.
  void OnSkip() {
    ledger_->OnOldest(*next_);
    if (!request_.has_from_group() || request_.skip_trimmed()) return;
    uint64_t& skipped_to = ledger_->debts[request_.from_group()].skipped_to;
    skipped_to = std::max(skipped_to, *next_);
  }

  void OnFirst(const log::v1::ReadResponse& page) {
    const uint64_t first = page.next_offset();
    ledger_->Require(first >= oldest_ && page.end_offset() >= end_, "a read has seen old bounds");
    next_ = first;
    end_ = page.end_offset();
    until_ = request_.follow() ? ~uint64_t{0} : end_;
    if (request_.limit() != 0) until_ = std::min(until_, first + request_.limit());
    if (request_.at() != 0) ledger_->ends_at.emplace_back(request_.at(), end_);
    if (request_.has_from_time_ms()) {
      // A follower may have learnt of a later end while it searched.
      ledger_->searches.push_back({request_.from_time_ms(), first, request_.follow() ? 0 : end_});
    } else if (request_.from_end()) {
      ledger_->Require(first == end_, "a read did not begin at the end");
      ledger_->starts.push_back({ledger_->stage->now(), first, 0});
    } else if (request_.has_from_offset() &&
               (!request_.skip_trimmed() || first <= request_.from_offset())) {
      ledger_->Require(first == request_.from_offset(), "a read did not begin at its offset");
    } else if (!request_.has_from_group() || ledger_->positions_asked.count(first) == 0) {
      OnSkip();
    }
  }

  LogLedger* const ledger_;
  const log::v1::ReadRequest request_;
  const bool newest_;
  const uint64_t oldest_;
  uint64_t end_;
  bool start_moves_;  // A trim that overtakes the read need not end it.
  uint64_t until_ = 0;
  std::optional<uint64_t> next_;
};

// Checks a read of all partitions over several calls, as a library makes them.
class StreamReading {
 public:
  StreamReading(const std::vector<LogLedger*>& ledgers, log::v1::ReadRequest request)
      : ledgers_(ledgers), request_(std::move(request)), limit_(request_.limit()) {
    request_.set_partition(0);
    request_.set_all_partitions(true);
    log::v1::ReadRequest each = request_;
    each.clear_limit();
    for (LogLedger* ledger : ledgers) parts_.emplace_back(ledger, each);
  }

  const log::v1::ReadRequest& request() const { return request_; }
  bool has_begun() const { return !request_.places().empty(); }
  uint64_t next(uint32_t partition) const {
    return request_.places(static_cast<int>(partition)).next_offset();
  }

  void OnPage(const absl::Cord& bytes) {
    const auto page = Parse<log::v1::ReadResponse>(bytes);
    request_.set_history(page.history());
    if (!page.places().empty()) return OnPlaces(page);
    Require(has_begun() && page.partition() < parts_.size(), "a response has no partition");
    if (ledgers_[0]->stage->Failed()) return;
    for (uint32_t i = 0; i < page.partition() && !request_.follow(); ++i)
      Require(parts_[i].is_done(), "a read has left a partition before its end");
    parts_[page.partition()].OnPage(page);
    const uint64_t count = page.next_offset() - next(page.partition());
    request_.mutable_places(static_cast<int>(page.partition()))
        ->set_next_offset(page.next_offset());
    if (limit_ == 0) return;
    Require(count <= request_.limit(), "a read has exceeded its limit");
    request_.set_limit(request_.limit() - count);
  }

  // Returns whether the read may be resumed.
  bool OnEnd(const Reply& reply) {
    Require(reply.code != absl::StatusCode::kInvalidArgument, reply.message);
    if (reply.reason == v1::ERROR_REASON_OFFSET_OUT_OF_RANGE) {
      Require(!request_.skip_trimmed() && absl::StrContains(reply.message, "is trimmed"),
              reply.message);
      return false;
    }
    if (limit_ != 0 && request_.limit() == 0) return false;
    if (!reply.ok()) return has_begun();
    for (LogReading& part : parts_) part.OnEnd(reply);
    return false;
  }

 private:
  void Require(bool holds, const std::string& what) const { ledgers_[0]->Require(holds, what); }

  void OnPlaces(const log::v1::ReadResponse& first) {
    Require(first.batches().empty() && static_cast<size_t>(first.places_size()) == parts_.size(),
            "a first response lacks partitions");
    if (ledgers_[0]->stage->Failed()) return;
    if (has_begun()) ledgers_[0]->stage->Hit("log: a read of all partitions was resumed");
    if (!has_begun()) *request_.mutable_places() = first.places();
    request_.clear_start();
    for (int i = 0; i < first.places_size(); ++i) {
      log::v1::ReadResponse own;
      own.set_next_offset(first.places(i).next_offset());
      own.set_end_offset(first.places(i).end_offset());
      parts_[i].OnPage(own);
      request_.mutable_places(i)->set_next_offset(own.next_offset());
    }
  }

  const std::vector<LogLedger*> ledgers_;
  log::v1::ReadRequest request_;  // It resumes the read.
  const uint64_t limit_;
  std::deque<LogReading> parts_;
};

class LogClients final : public Workload {
 public:
  explicit LogClients(Stage* stage)
      : stage_(stage),
        random_(stage->random),
        trims_(stage->Setting("log.trims", 0, 2)),
        members_(2 * stage->Setting("log.members", 0, 1)),
        orders_(4 * stage->Setting("log.orders", 0, 2)),
        splits_(stage->Setting("log.splits", 0, 2)),
        whole_reads_(2 * stage->Setting("log.whole_reads", 0, 2)),
        polls_(stage->Setting("log.polls", 0, 2)),
        subscriptions_(stage->Setting("log.subscriptions", 0, 1)) {}

  void Prepare() override {
    options_.set_partitions(static_cast<uint32_t>(stage_->Setting("log.partitions", 1, 4)));
    if (stage_->Setting("log.retention_age", 0, 3) == 3)
      options_.set_retention_ms(random_.Between(200, 700));
    if (stage_->Setting("log.retention_size", 0, 3) == 3)
      options_.set_retention_bytes(random_.Between(100, 1000));
    collection_ = stage_->CreateCollection(kLogCollection, type::v1::COLLECTION_TYPE_LOG, options_);
    for (const std::string& stream : {std::string("s"), std::string("s\0", 2)}) {
      for (uint32_t partition = 0; partition < options_.partitions(); ++partition) {
        LogLedger& ledger = ledgers_.emplace_back();
        ledger.stage = stage_;
        ledger.stream = stream;
        ledger.partition = partition;
      }
    }
    busy_ = random_.Below(ledgers_.size());
    if (orders_ > 0) book_.Prepare();
  }

  void Act(Then done) override {
    LogLedger* const ledger = SomePartition();
    if (random_.Chance(0.04 * static_cast<double>(splits_)))
      stage_->Split(kLogCollection, SplitKey(kLogCollection));
    int64_t draw = random_.Between(
        0, 11 + trims_ + members_ + orders_ + whole_reads_ + polls_ + subscriptions_);
    if ((draw -= whole_reads_) < 0) return ReadWhole(ledger, done);
    if ((draw -= polls_) < 0) return PollAndStop(ledger, done);
    if ((draw -= subscriptions_) < 0) return SubscribeFromNow(ledger, done);
    if ((draw -= orders_) < 0) return Order(ledger, done);
    if ((draw -= trims_) < 0) return Trim(ledger, done);
    if ((draw -= members_) < 0) return BeMember(ledger, done);
    if (draw < 4) return Read(ledger, DrawRead(*ledger), done);
    if (draw < 6) return AppendSeveral(ledger, done);
    Append(ledger, DrawAppend(ledger), done);
  }

  void ReadAt(const Snapshot& snapshot, Then done) override {
    LogLedger* const ledger = SomePartition();
    auto request = RequestFor<log::v1::ReadRequest>(*ledger);
    request.set_at(snapshot.version);
    request.set_skip_trimmed(true);
    Read(ledger, request, done);
  }

  std::string SplitKey(const std::string&) override {
    const LogLedger& ledger = *SomePartition();
    const std::string partition = kv::LogPartitionKey(ledger.stream, ledger.partition);
    if (random_.Chance(0.1)) return kv::LogGroupKey(partition, kLogGroup, kv::LogRow::kClaim);
    if (random_.Chance(0.7)) return kv::LogOffsetKey(partition, random_.Below(ledger.end + 1));
    stage_->Hit("log: a split beyond the end was asked for");
    return kv::LogOffsetKey(partition, ledger.end + random_.Between(1, 20));
  }

  void OnApplied(int, range::RangeId, const kv::Command& command, bool first) override {
    if (!first) return;
    if (command.operation == kv::Operation::kLogAppend && !command.session.has_value())
      stage_->Hit("log: appends shared a command");
    if (command.operation != kv::Operation::kLogRemove) return;
    const auto trim = Parse<storage::v1::LogTrimCommand>(command.body);
    const auto earlier =
        removals_.try_emplace({trim.partition_key(), trim.before().offset()}, trim.from_offset());
    if (earlier.first->second != trim.from_offset())
      stage_->Hit("log: a trim went over several ranges");
  }

  void Finish() override {
    if (whole_reads_ > 0) FollowAllPartitions();
    stage_->Await([this] { return AwaitedUpkeep(); });
    std::set<std::string> used;
    for (LogLedger& ledger : ledgers_) {
      if (ledger.partition == 0) Describe(ledger.stream);
      const log::v1::Partition& last = last_[{ledger.stream, ledger.partition}];
      ledger.OnOldest(last.oldest_offset());
      for (const auto& [group, debt] : ledger.debts) {
        if (debt.baseline.has_value()) used.insert(ledger.stream);
      }
      if (last.end_offset() == 0) continue;
      used.insert(ledger.stream);
      const auto request = RequestFor<log::v1::ReadRequest>(ledger);
      LogReading reading(&ledger, request);
      const Reply reply = stage_->Demand(Rpc::kLogRead, request);
      for (const absl::Cord& page : reply.pages) reading.OnPage(page);
      reading.OnEnd(reply);
    }
    log::v1::ListRequest list;
    list.set_collection(kLogCollection);
    const auto listed = Parse<log::v1::ListResponse>(stage_->Demand(Rpc::kLogList, list).body);
    if (!std::equal(used.begin(), used.end(), listed.streams().begin(), listed.streams().end())) {
      stage_->Violate("Log", "the list of streams is wrong");
    }
    if (!receipts_.empty()) CheckReceipts();
    if (orders_ > 0) book_.Finish();
  }

  void Judge(const std::vector<Feed>& given) override {
    std::vector<Feed> feeds = given;
    feeds.insert(feeds.end(), feeds_.begin(), feeds_.end());
    for (const LogLedger& ledger : ledgers_) {
      ledger.JudgeStarts();
      ledger.JudgeDebts();
      ledger.Judge(last_[{ledger.stream, ledger.partition}], options_, feeds);
      ledger.JudgeGroup(last_positions_[{ledger.stream, ledger.partition}]);
    }
    for (const auto& [key, row] : stage_->Rows(collection_)) {
      const kv::LogKeyParts parts = kv::ParseLogKey(key).value();
      if (parts.row != kv::LogRow::kBatches || row.empty()) continue;
      if (parts.offset < last_[{parts.stream, parts.partition}].oldest_offset()) {
        stage_->Violate("Log", absl::StrCat("a trimmed row is left at ", parts.offset));
      }
      const auto batches = Parse<log::v1::ReadResponse>(absl::Cord(row.substr(kv::kLogBatchesAt)));
      if (batches.batches(0).version() != batches.batches().rbegin()->version())
        stage_->Hit("log: a packed row");
    }
  }

 private:
  using Place = std::pair<std::string, uint64_t>;

  LogLedger* SomePartition() {
    return &ledgers_[random_.Chance(0.75) ? busy_ : random_.Below(ledgers_.size())];
  }

  std::vector<LogLedger*> PartitionsOf(const std::string& stream) {
    std::vector<LogLedger*> partitions;
    for (LogLedger& ledger : ledgers_) {
      if (ledger.stream == stream) partitions.push_back(&ledger);
    }
    return partitions;
  }

  LogLedger::Append* DrawAppend(LogLedger* ledger) {
    auto request = RequestFor<log::v1::AppendRequest>(*ledger);
    *request.mutable_request_id() = stage_->NewRequestId();
    if (random_.Chance(0.15)) request.set_expected_offset(ledger->end + random_.Below(2));
    if (random_.Chance(0.15))
      request.set_time_ms(stage_->clocks.TrueMs() + random_.Between(-500, 500));
    const size_t padding = random_.Chance(0.2) ? random_.Below(200) : 0;
    for (int64_t left = random_.Between(1, 4); left > 0; --left) {
      log::v1::Record* record = request.add_records();
      record->set_value(absl::StrCat(++records_, std::string(padding, '.')));
      if (random_.Chance(0.1)) record->set_key("k");
      if (random_.Chance(0.1)) record->add_headers()->set_name("h");
    }
    return &ledger->appends.emplace_back(
        LogLedger::Append{.request = request, .began = stage_->now()});
  }

  // The ledger needs every outcome, so an append is repeated for as long as that can help.
  void Append(LogLedger* ledger, LogLedger::Append* append, const Then& done) {
    stage_->Write(Rpc::kLogAppend, append->request, [=, this](const Reply& reply) {
      ledger->Require(reply.code != absl::StatusCode::kInvalidArgument, reply.message);
      if (reply.ok()) ledger->OnAnswer(append, Parse<log::v1::AppendResponse>(reply.body));
      append->unknown |= reply.unknown;
      if (append->response.has_value() || !append->unknown ||
          reply.reason == v1::ERROR_REASON_SESSION_EXPIRED)
        return done();
      stage_->After(100 * kMillisecond, [=, this] { Append(ledger, append, done); });
    });
  }

  // These reach one node in one turn, the last of them twice. Later each is repeated alone.
  void AppendSeveral(LogLedger* ledger, const Then& done) {
    Node& node = stage_->cluster.node(stage_->SomeNode());
    LogLedger::Append* const first = DrawAppend(ledger);
    LogLedger::Append* const second = DrawAppend(ledger);
    for (LogLedger::Append* append : {first, second, second}) {
      append->unknown = true;
      node.Call(Rpc::kLogAppend, absl::Cord(append->request.SerializeAsString()),
                300 * kMillisecond, [ledger, append](const FrontAnswer& answer) {
                  if (answer.result.code != absl::StatusCode::kOk) return;
                  ledger->OnAnswer(append, Parse<log::v1::AppendResponse>(answer.result.body));
                });
    }
    Append(ledger, first, [=, this] { Append(ledger, second, done); });
  }

  // A read right after the answer comes before the resolve, and must see the event all the same.
  void Order(LogLedger* ledger, const Then& done) {
    OrderBook::Events events;
    if (random_.Chance(0.85)) events.emplace_back(ledger, DrawAppend(ledger));
    if (LogLedger* other = SomePartition(); other != ledger)
      events.emplace_back(other, DrawAppend(other));
    if (random_.Chance(0.7)) return book_.Place(events, done);
    book_.Place(events, [=, this] { Read(ledger, DrawRead(*ledger), done); });
  }

  log::v1::ReadRequest DrawRead(const LogLedger& ledger) {
    auto request = RequestFor<log::v1::ReadRequest>(ledger);
    const uint64_t start = random_.Below(8);
    if (start < 3) request.set_from_offset(random_.Below(ledger.end + 1));
    if (start == 3) request.set_from_end(true);
    if (start == 4) request.set_from_group(kLogGroup);
    if (start > 5 && !ledger.appends.empty()) {
      const auto& some = ledger.appends[random_.Below(ledger.appends.size())].response;
      request.set_from_time_ms((some.has_value() ? some->version() >> 16 : 0) + random_.Below(2));
    }
    if (random_.Chance(0.3)) request.set_limit(random_.Between(1, 8));
    if (random_.Chance(0.25)) request.set_staleness_max_ms(random_.Between(1, 1000));
    request.set_follow(request.from_end() || random_.Chance(0.2));
    request.set_skip_trimmed(random_.Chance(0.3));
    return request;
  }

  void Read(LogLedger* ledger, const log::v1::ReadRequest& request, const Then& done) {
    const auto reading = std::make_shared<LogReading>(ledger, request);
    const auto on_page = [reading](const absl::Cord& page) {
      reading->OnPage(page);
      return true;
    };
    const auto on_end = [reading, done](const Reply& reply) {
      reading->OnEnd(reply);
      done();
    };
    stage_->Stream(Rpc::kLogRead, request, on_page, on_end,
                   request.follow() ? 300 * kMillisecond : kSecond);
  }

  void ReadWhole(LogLedger* ledger, const Then& done) {
    log::v1::ReadRequest request = DrawRead(*ledger);
    if (request.has_from_offset() && options_.partitions() > 1) request.clear_start();
    if (random_.Chance(0.2)) request.set_from_group(kStoppedGroup);
    Resume(std::make_shared<StreamReading>(PartitionsOf(ledger->stream), request), 3, done);
  }

  // The client breaks some calls itself, so that a short read is resumed too.
  void Resume(const std::shared_ptr<StreamReading>& reading, int calls, const Then& done) {
    const auto on_page = [=, this](const absl::Cord& page) {
      reading->OnPage(page);
      return random_.Chance(0.85);
    };
    const auto on_end = [=, this](const Reply& reply) {
      if (!reading->OnEnd(reply) || calls == 1) return done();
      stage_->After(random_.ExponentialNs(30 * kMillisecond),
                    [=, this] { Resume(reading, calls - 1, done); });
    };
    stage_->Stream(Rpc::kLogRead, reading->request(), on_page, on_end,
                   reading->request().follow() ? 200 * kMillisecond : kSecond);
  }

  // Without faults, a follower must get the next record of each partition, also of an unused one.
  void FollowAllPartitions() {
    const std::vector<LogLedger*> ledgers = PartitionsOf(ledgers_[busy_].stream);
    auto request = RequestFor<log::v1::ReadRequest>(*ledgers[0]);
    request.set_from_end(true);
    request.set_follow(true);
    request.set_skip_trimmed(true);
    const auto reading = std::make_shared<StreamReading>(ledgers, request);
    const auto is_over = std::make_shared<bool>(false);
    KeepFollowing(reading, is_over);
    stage_->Await([&] { return reading->has_begun() ? "" : "a read does not begin"; });
    if (stage_->Failed()) return;
    const auto open = std::make_shared<size_t>(ledgers.size());
    for (LogLedger* ledger : ledgers) Append(ledger, DrawAppend(ledger), [open] { --*open; });
    stage_->Await([&] {
      const bool has_all = std::all_of(ledgers.begin(), ledgers.end(), [&](const LogLedger* one) {
        return reading->next(one->partition) >= one->end;
      });
      return *open == 0 && has_all ? "" : "a follower of all partitions lacks a record";
    });
    *is_over = true;
  }

  void KeepFollowing(const std::shared_ptr<StreamReading>& reading,
                     const std::shared_ptr<bool>& is_over) {
    const auto on_page = [=](const absl::Cord& page) {
      if (!*is_over) reading->OnPage(page);
      return !*is_over;
    };
    const auto on_end = [=, this](const Reply& reply) {
      if (*is_over) return;
      reading->OnEnd(reply);
      stage_->After(20 * kMillisecond, [=, this] { KeepFollowing(reading, is_over); });
    };
    stage_->Stream(Rpc::kLogRead, reading->request(), on_page, on_end, 3600 * kSecond);
  }

  // The first response is followed by an append at once.
  void SubscribeFromNow(LogLedger* ledger, const Then& done) {
    change::v1::SubscribeRequest request;
    request.set_collection(kLogCollection);
    Feed* const feed = &feeds_.emplace_back(Feed{kLogCollection});
    const auto on_page = [=, this](const absl::Cord& bytes) {
      const auto page = Parse<change::v1::SubscribeResponse>(bytes);
      if (feed->mark == 0) {
        feed->after = page.complete_to();
        for (LogLedger& one : ledgers_) one.starts.push_back({stage_->now(), 0, feed->after});
      }
      feed->mark = page.complete_to();
      feed->changes.insert(feed->changes.end(), page.changes().begin(), page.changes().end());
      return true;
    };
    const auto open = std::make_shared<int>(1);
    const Then end = [open, done] {
      if (--*open == 0) done();
    };
    const auto then_append = [=, this](const absl::Cord& bytes) {
      if (feed->mark == 0) {
        ++*open;
        stage_->After(1, [=, this] { Append(ledger, DrawAppend(ledger), end); });
      }
      return on_page(bytes);
    };
    stage_->Stream(
        Rpc::kChangeSubscribe, request, then_append, [end](const Reply&) { end(); },
        200 * kMillisecond);
  }

  // `is_known` says that the group has got a claim, and otherwise that it is about to try.
  void NoteClaim(const std::string& stream, const std::string& group, bool is_known) {
    for (LogLedger* ledger : PartitionsOf(stream)) {
      LogLedger::Debt& debt = ledger->debts[group];
      if (!debt.end_before.has_value()) debt.end_before = ledger->end;
      if (is_known && !debt.claimed.has_value()) debt.claimed = stage_->now();
    }
  }

  void PollAndStop(LogLedger* ledger, const Then& done) {
    lease::v1::GrantRequest grant;
    grant.set_ttl_ms(random_.Between(150, 300));
    stage_->Call(Rpc::kLeaseGrant, grant, [=, this](const Reply& granted) {
      if (!granted.ok()) return done();
      log::v1::PollRequest poll;
      poll.set_collection(kLogCollection);
      poll.set_stream(ledger->stream);
      poll.set_group(kStoppedGroup);
      poll.set_lease_id(Parse<lease::v1::GrantResponse>(granted.body).lease_id());
      NoteClaim(ledger->stream, kStoppedGroup, /*is_known=*/false);
      stage_->Call(Rpc::kLogPoll, poll, [=, this](const Reply& reply) {
        if (reply.reason == v1::ERROR_REASON_OFFSET_OUT_OF_RANGE)
          stage_->Hit("log: a group without a position has learnt of its loss");
        const auto polled = Parse<log::v1::PollResponse>(reply.body);
        for (const log::v1::Delivery& delivery : polled.deliveries()) {
          NoteClaim(ledger->stream, kStoppedGroup, /*is_known=*/true);
          LogLedger* const own = PartitionsOf(ledger->stream).at(delivery.progress().partition());
          own->Require(!delivery.batches().empty(), "a delivery has no records");
          if (delivery.batches().empty()) continue;
          uint64_t& skipped_to = own->debts[kStoppedGroup].skipped_to;
          skipped_to = std::max(skipped_to, delivery.batches(0).first_offset());
        }
        done();
      });
    });
  }

  void Trim(LogLedger* ledger, const Then& done) {
    auto request = RequestFor<log::v1::TrimRequest>(*ledger);
    request.set_before(random_.Below(ledger->end + 1));
    ledger->trim_asked = std::max(ledger->trim_asked, request.before());
    const auto check = [ledger,
                        least = std::max(request.before(), ledger->oldest)](const Reply& reply) {
      ledger->Require(reply.code != absl::StatusCode::kOutOfRange, reply.message);
      if (!reply.ok()) return;
      const uint64_t oldest = Parse<log::v1::TrimResponse>(reply.body).oldest_offset();
      ledger->Require(oldest >= least, "a trim has left records");
      ledger->OnOldest(oldest);
    };
    const auto then = [check, done](const Reply& reply) {
      check(reply);
      done();
    };
    stage_->Write(Rpc::kLogTrim, request, then, check);
  }

  // Nobody keeps the lease alive, so a slow member outlives its claim.
  void BeMember(LogLedger* ledger, const Then& done) {
    lease::v1::GrantRequest grant;
    grant.set_ttl_ms(random_.Between(100, 250));
    stage_->Call(Rpc::kLeaseGrant, grant, [=, this](const Reply& granted) {
      if (!granted.ok()) return done();
      auto request = RequestFor<log::v1::ClaimRequest>(*ledger);
      *request.mutable_request_id() = stage_->NewRequestId();
      request.set_group(kLogGroup);
      request.set_lease_id(Parse<lease::v1::GrantResponse>(granted.body).lease_id());
      NoteClaim(ledger->stream, kLogGroup, /*is_known=*/false);
      stage_->Write(Rpc::kLogClaim, request, [=, this](const Reply& reply) {
        const auto claim = Parse<log::v1::ClaimResponse>(reply.body);
        if (!claim.success()) return done();
        NoteClaim(ledger->stream, kLogGroup, /*is_known=*/true);
        ledger->group_steps[claim.claim()] = {claim.claim(), claim.next_offset(),
                                              claim.next_offset()};
        if (random_.Chance(0.3)) Release(*ledger, claim.claim());
        stage_->After(random_.ExponentialNs(100 * kMillisecond),
                      [=, this] { Consume(ledger, claim, done); });
      });
    });
  }

  void Release(const LogLedger& ledger, uint64_t claim) {
    auto request = RequestFor<log::v1::ReleaseRequest>(ledger);
    request.set_group(kLogGroup);
    request.set_claim(claim);
    stage_->Call(Rpc::kLogRelease, request, [](const Reply&) {});
  }

  void Consume(LogLedger* ledger, const log::v1::ClaimResponse& claim, const Then& done) {
    const LogLedger::GroupStep step{claim.claim(), claim.next_offset(),
                                    std::min(ledger->end, claim.next_offset() + 3)};
    if (step.to <= step.from) return done();
    ledger->positions_asked.insert(step.to);
    txn::v1::CommitRequest commit;
    *commit.mutable_request_id() = stage_->NewRequestId();
    txn::v1::LogPosition& position = *commit.add_positions() =
        RequestFor<txn::v1::LogPosition>(*ledger);
    position.set_group(kLogGroup);
    position.set_claim(step.claim);
    position.set_next_offset(step.to);
    if (random_.Chance(0.5)) position.set_expected_offset(step.from);
    const std::string receipt = absl::StrCat(kReceiptPrefix, commit.request_id().client_id());
    commit.add_operations()->mutable_set()->set_key(receipt);
    stage_->Write(Rpc::kTxnCommit, commit, [=, this](const Reply& reply) {
      const auto response = Parse<txn::v1::CommitResponse>(reply.body);
      ledger->group_unknown |= reply.unknown;
      if (!reply.unknown) receipts_[receipt] = response.success() ? response.version() : 0;
      if (response.success()) ledger->group_steps[response.version()] = step;
      if (reply.ok())
        stage_->Hit(response.success() ? "log: a position was committed"
                                       : "log: an old claim was refused");
      if (random_.Chance(0.7)) Release(*ledger, step.claim);
      done();
    });
  }

  // Returns what the cluster has still to do by itself, or "".
  std::string AwaitedUpkeep() {
    for (const auto& [key, row] : stage_->Rows(collection_)) {
      const kv::LogRow kind = kv::ParseLogKey(key).value().row;
      if (kind == kv::LogRow::kMember) return "a member outlives its lease";
      if (kind == kv::LogRow::kClaim) return "a claim outlives its lease";
      if (kind != kv::LogRow::kHead || row.empty()) continue;
      const auto head = Parse<storage::v1::LogHead>(absl::Cord(row.substr(kv::kRowHeaderBytes)));
      const uint64_t bytes = head.end().size_bytes() - head.oldest().size_bytes();
      if (head.removed_before() < head.oldest().offset()) return "a trim is not finished";
      if (options_.retention_ms() != 0 && bytes > 0) return "old records are not trimmed";
      if (options_.retention_bytes() != 0 && bytes > options_.retention_bytes())
        return "a partition stays too large";
    }
    return "";
  }

  void Describe(const std::string& stream) {
    log::v1::DescribeRequest request;
    request.set_collection(kLogCollection);
    request.set_stream(stream);
    if (polls_ == 0 && random_.Chance(0.5)) request.set_group(kLogGroup);
    do {
      const auto page =
          Parse<log::v1::DescribeResponse>(stage_->Demand(Rpc::kLogDescribe, request).body);
      for (const auto& one : page.partitions()) last_[{stream, one.partition()}] = one;
      for (const auto& one : page.positions())
        last_positions_[{stream, one.partition()}] = one.next_offset();
      for (const auto& one : page.baselines())
        PartitionsOf(stream).at(one.partition())->debts[one.group()].baseline = one.offset();
      request.set_page_token(page.next_page_token());
    } while (!request.page_token().empty());
  }

  void CheckReceipts() {
    kv::v1::ScanRequest scan;
    scan.set_start(kReceiptPrefix);
    std::map<std::string, uint64_t> written;
    const Reply reply = stage_->Demand(Rpc::kKvScan, scan);
    for (const absl::Cord& bytes : reply.pages) {
      const auto page = Parse<kv::v1::ScanResponse>(bytes);
      for (const auto& row : page.rows()) written[row.key()] = row.version();
    }
    for (const auto& [key, version] : receipts_) {
      if (written[key] != version)
        stage_->Violate("Log", key + " was not written together with its position");
    }
  }

  Stage* const stage_;
  Random& random_;
  const int64_t trims_;
  const int64_t members_;
  const int64_t orders_;
  const int64_t splits_;
  const int64_t whole_reads_;
  const int64_t polls_;
  const int64_t subscriptions_;
  type::v1::CollectionOptions options_;
  uint64_t collection_ = 0;
  std::deque<LogLedger> ledgers_;
  std::deque<Feed> feeds_;
  OrderBook book_{stage_};
  size_t busy_ = 0;  // This partition gets most actions.
  uint64_t records_ = 0;
  std::map<std::string, uint64_t> receipts_;  // Each must have this version, or 0 for none.
  std::map<Place, uint64_t> removals_;        // The removal up to each place began at this offset.
  std::map<Place, log::v1::Partition> last_;
  std::map<Place, uint64_t> last_positions_;
};

void TuneLogs(Random* random, ClusterOptions* cluster) {
  server::RecordLogOptions& logs = cluster->front.logs;
  logs.pack_bytes = 256u << random->Below(5);
  logs.page_bytes = 1u << random->Between(3, 11);
  logs.steps_max = static_cast<uint32_t>(random->Between(1, 8));
  logs.idle_period = std::chrono::milliseconds(random->Between(100, 400));
  cluster->front.client_lease_ttl_min = std::chrono::milliseconds(100);
}

}  // namespace

WorkloadKind LogWorkload() {
  return {"log",
          {"log: a packed row",
           "log: appends shared a command",
           "log: a split beyond the end was asked for",
           "log: a follower got a new record",
           "log: a batch in a feed",
           "log: a trimmed offset was refused",
           "log: a trim has overtaken a reader",
           "log: a trim went over several ranges",
           "log: a trim by age",
           "log: a trim by size",
           "log: a position was committed",
           "log: an old claim was refused",
           "log: an event was committed",
           "log: an add has failed its commit",
           "log: a transaction has lost in its turn",
           "log: a read of all partitions was resumed",
           "log: an append followed the start of a read",
           "log: an append followed the start of a subscription",
           "log: records that a group was owed were trimmed",
           "log: a group without a position has learnt of its loss"},
          TuneLogs,
          [](Stage* stage) -> std::unique_ptr<Workload> {
            return std::make_unique<LogClients>(stage);
          }};
}

}  // namespace rasputin::sim::collections
