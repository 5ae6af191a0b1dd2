// See samples_workload.h.

#include "tests/sim/collections/samples_workload.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/sample_batch.h"
#include "api/timeseries/series.h"
#include "kv/format/item_key.h"
#include "kv/timeseries/journal_rows.h"
#include "kv/timeseries/series_rows.h"
#include "prometheus/remote.pb.h"
#include "rasputin/storage/v1/journal.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "tests/sim/collections/sample_backup.h"
#include "tests/sim/collections/sample_ledger.h"

namespace rasputin::sim::collections {
namespace {

namespace api_v1 = ::rasputin::timeseries::v1;
using Numbers = SampleLedger::Numbers;
using Sent = SampleLedger::Sample;

constexpr char kSamplesCollection[] = "samples";
constexpr uint64_t kSampleBlockMs = 400;
constexpr int kZones = 3;

constexpr char kJournaled[] = "samples: a batch named series by their ids";
constexpr char kSeveralLanes[] = "samples: a batch went to a further lane";
constexpr char kHandedOver[] = "samples: a piece was handed over";
constexpr char kInterrupted[] = "samples: a node was killed at a step of a handover";
constexpr char kBesideHandover[] = "samples: a read ran beside a handover";
constexpr char kPastHandover[] = "samples: a snapshot was read after a later handover";
constexpr char kErased[] = "samples: a deletion has erased series in a run";
constexpr char kDrained[] = "samples: a deletion has set a fence";
constexpr char kIndexed[] = "samples: a page of the label index was written";
constexpr char kRefilled[] = "samples: scanned cells were written back";
constexpr char kReplayed[] = "samples: changes were replayed from one snapshot to another";
constexpr char kFollowed[] = "samples: a backup had a sample only from the journal";

std::string MetricOfHost(int host) { return host % 4 == 3 ? "b" : "a"; }

// A read of one metric. A label without a value is no condition.
struct Choice {
  bool Selects(const Sent& sample) const {
    const int of_sample = label == "host" ? sample.host : sample.host % kZones;
    return MetricOfHost(sample.host) == metric && sample.time_ms >= from_ms &&
           sample.time_ms < to_ms && (label.empty() || (of_sample == value) != negated);
  }

  std::string metric;
  std::string label{};
  int value = 0;
  bool negated = false;
  uint64_t from_ms = 0;
  uint64_t to_ms = kv::kCellTimeMaxMs;
};

class Samples final : public Workload {
 public:
  explicit Samples(Stage* stage)
      : stage_(stage),
        random_(stage->random),
        hosts_(static_cast<int>(stage->Setting("samples.hosts", 1, 9))),
        repeats_(stage->Setting("samples.repeats", 0, 3)),
        late_(stage->Setting("samples.late", 0, 4)),
        deletions_(stage->Setting("samples.deletions", 0, 2)),
        snapshots_(stage->Setting("samples.snapshots", 0, 2)),
        backups_(stage->Setting("samples.backups", 0, 2)),
        kills_(stage->Setting("samples.kills", 0, 3)),
        delays_(stage->Setting("samples.delays", 0, 3)) {}

  void Prepare() override {
    type::v1::CollectionOptions options;
    const uint64_t keep_ms[] = {20 + random_.Below(100), 150 + random_.Below(300), 0};
    const uint64_t intervals_ms[] = {20, 100, kSampleBlockMs};
    for (int i = random_.Chance(0.2) ? 2 : 0; i < 3; ++i) {
      type::v1::Level* const level = options.add_levels();
      level->set_interval_ms(intervals_ms[i]);
      level->set_keep_ms(keep_ms[i]);
      level->set_buckets_joined(1 << i);
    }
    id_ =
        stage_->CreateCollection(kSamplesCollection, type::v1::COLLECTION_TYPE_TIMESERIES, options);
    if (random_.Chance(0.5)) stage_->Split(kSamplesCollection, kv::LaneStart(0));
  }

  // A node sends a series to the journal only from its second write on, so writes come in a row.
  void Act(Then done) override {
    const int64_t choice = random_.Between(0, 9 + deletions_ + snapshots_ + backups_);
    if (choice < 3) return Query({kSamplesCollection, 0, stage_->now()}, done);
    if (choice < 5) return ReadRemotely(done);
    if (choice < 10) return WriteInARow(random_.Between(1, 5), done);
    if (choice < 10 + deletions_) return Delete(done);
    if (choice < 10 + deletions_ + backups_) return Follow(done);
    TakeSnapshot(done);
  }

  void ReadAt(const Snapshot& snapshot, Then done) override {
    if (random_.Chance(0.3)) return Query(snapshot, done);
    Scan(snapshot, done);
  }

  std::string SplitKey(const std::string&) override {
    return random_.Chance(0.3) ? kv::LaneKey(static_cast<uint32_t>(random_.Below(3))) : "";
  }

  void OnApplied(int node, range::RangeId, const kv::Command& command, bool first) override {
    if (!first) return;
    bool is_step = command.operation == kv::Operation::kJournalUpkeep;
    if (command.operation == kv::Operation::kJournalAppend) {
      NoteBatch(Parse<storage::v1::JournalAppend>(command.body));
    } else if (command.operation == kv::Operation::kRecord) {
      is_step = NoteRecord(Parse<storage::v1::RecordCommand>(command.body));
    } else if (command.operation == kv::Operation::kJournalUpkeep) {
      if (Parse<storage::v1::JournalUpkeep>(command.body).erased_size() > 0) stage_->Hit(kErased);
    } else if (command.operation == kv::Operation::kDeleteSeries) {
      if (Parse<storage::v1::DeleteSeriesCommand>(command.body).drained_size() > 0)
        stage_->Hit(kDrained);
    } else if (command.operation == kv::Operation::kRollUp) {
      if (Parse<storage::v1::RollUpCommand>(command.body).has_index_from()) stage_->Hit(kIndexed);
    }
    handover_steps_ += is_step ? 1 : 0;
    if (is_step && random_.Between(0, 29) < kills_)
      stage_->After(0, [this, node] { Interrupt(node); });
  }

  // Handovers should come late, and get between the two reads of a query. Deletions should overlap.
  RealTime HoldBack(int, const server::ForwardRequest& request) override {
    const kv::Operation operation = request.payload.operation;
    const bool matters =
        operation == kv::Operation::kTimeseriesRead || operation == kv::Operation::kJournalRead ||
        operation == kv::Operation::kRecord || operation == kv::Operation::kDeleteSeries;
    return matters && random_.Between(0, 9) < delays_ ? random_.ExponentialNs(100 * kMillisecond)
                                                      : 0;
  }

  void Finish() override {
    CheckAll();
    stage_->Await([this] {
      for (const auto& [key, row] : stage_->Rows(id_)) {
        if (key >= kv::kJournalStart && key.size() > kv::LaneKey(0).size())
          return "a run stays in the journal for too long";
      }
      return "";
    });
    CheckAll();
  }

  void Judge(const std::vector<Feed>& feeds) override {
    Numbers found;
    for (const auto& [key, bytes] : stage_->Rows(id_)) {
      const absl::string_view series = kv::SeriesOf(key);
      if (key >= kv::kJournalStart || series == key || kv::IsStreamKey(series, key)) continue;
      kv::RowView row;
      api_v1::Cell cell;
      if (!kv::DecodeRow(bytes, &row).ok() || !kv::DecodeCell(key, row.payload, &cell).ok())
        return stage_->Violate("Errors", "a cell is malformed");
      Note(cell.histogram(), &found);
    }
    Expect(
        ledger_.Judge(found, stage_->now() + 1, stage_->now(), [](const Sent&) { return true; }));
    for (const Feed& feed : feeds) {
      for (auto from = scans_.lower_bound(feed.after); from != scans_.end(); ++from) {
        for (auto to = std::next(from); to != scans_.end() && to->first <= feed.mark; ++to)
          Replay(feed, *from, *to);
      }
    }
    stage_->totals["samples"] += ledger_.samples.size();
  }

 private:
  using Cells = ScannedCells;

  void Expect(const std::string& problem) {
    if (!problem.empty()) stage_->Violate("Each Value Once", problem);
  }

  void CallAsPrometheus(Rpc method, const Stage::Message& request, Stage::Replied replied) {
    std::string other = std::exchange(stage_->metrics_collection, kSamplesCollection);
    stage_->Call(method, request, std::move(replied));
    stage_->metrics_collection = std::move(other);
  }

  void WriteInARow(int64_t left, const Then& done) {
    if (left == 0 || stage_->ending) return done();
    prometheus::WriteRequest request;
    std::vector<size_t> numbers;
    for (int64_t count = random_.Between(1, 4); count > 0; --count) {
      const size_t made = ledger_.samples.size();
      const uint64_t age_ms = random_.Below(random_.Between(0, 9) < late_ ? 1500 : 60);
      const bool repeats =
          made == SampleLedger::kSamplesMax || (made > 0 && random_.Between(0, 9) < repeats_);
      numbers.push_back(repeats ? made - 1 - random_.Below(std::min<size_t>(made, 20))
                                : ledger_.Add(static_cast<int>(random_.Below(hosts_)),
                                              stage_->clocks.TrueMs() - age_ms, stage_->now()));
      AddSeries(numbers.back(), request.add_timeseries());
    }
    CallAsPrometheus(Rpc::kRemoteStorageWritePrometheus, request,
                     [this, numbers, left, done, sent = stage_->now()](const Reply& reply) {
                       if (reply.code == absl::StatusCode::kInvalidArgument &&
                           !absl::StrContains(reply.message, "the series is new")) {
                         stage_->Violate("Errors", reply.message);
                       }
                       for (const size_t number : numbers) {
                         Sent& sample = ledger_.samples[number];
                         if (!reply.ok() || sample.sent != SampleLedger::kNever) continue;
                         sample.sent = sent;
                         sample.acknowledged = stage_->now();
                       }
                       WriteInARow(left - 1, done);
                     });
  }

  void AddSeries(size_t number, prometheus::TimeSeries* series) const {
    const Sent& sent = ledger_.samples[number];
    const std::pair<std::string, std::string> labels[] = {
        {"__name__", MetricOfHost(sent.host)},
        {"host", absl::StrCat(sent.host)},
        {"zone", absl::StrCat(sent.host % kZones)}};
    for (const auto& [name, value] : labels) {
      prometheus::Label* const label = series->add_labels();
      label->set_name(name);
      label->set_value(value);
    }
    prometheus::Sample* const sample = series->add_samples();
    sample->set_timestamp(static_cast<int64_t>(sent.time_ms));
    sample->set_value(SampleLedger::ValueOf(number));
  }

  void NoteApplied(uint64_t time_ms) {
    Sent& sample = ledger_.samples[ledger_.NumberAt(time_ms).value()];
    ++sample.commands;
    sample.applied = stage_->now();
  }

  void NoteBatch(const storage::v1::JournalAppend& append) {
    if (append.lane() > 0) stage_->Hit(kSeveralLanes);
    const api::SampleBatch batch = api::SampleBatch::Open(append.batch()).value();
    if (batch.spelled.empty()) stage_->Hit(kJournaled);
    batch.ForEachSample(api::kFirstSpelledId,
                        [this](uint32_t, uint64_t time_ms, absl::string_view) {
                          NoteApplied(time_ms);
                          journaled_.insert(ledger_.NumberAt(time_ms).value());
                        });
  }

  // Returns whether the command belongs to a handover.
  bool NoteRecord(const storage::v1::RecordCommand& record) {
    if (record.has_handover()) {
      stage_->Hit(kHandedOver);
      return true;
    }
    for (const storage::v1::RecordedCell& cell : record.cells()) {
      api::Histogram histogram;
      if (!histogram.AddEncoded(cell.histogram())) continue;
      for (const api::Sample sample : histogram.samples()) NoteApplied(sample.time_ms);
    }
    return false;
  }

  // It strikes the node that has applied the step, or the one that drives the handover.
  void Interrupt(int applier) {
    if (stage_->ending) return;
    const range::RangeId journal(stage_->Ranges(id_).back().range_id());
    const int driver = stage_->cluster.LeadingNode(journal);
    Node* const node = &stage_->cluster.node(driver >= 0 && random_.Chance(0.7) ? driver : applier);
    const RealTime length = 1 + random_.ExponentialNs(200 * kMillisecond);
    stage_->Hit(kInterrupted);
    if (random_.Chance(0.4)) return node->HangLoop(length);
    node->Kill(random_.Chance(0.5) ? KillKind::kProcess : KillKind::kPowerLoss);
    stage_->After(length, [node] {
      if (!node->alive()) node->Start();
    });
  }

  void Delete(const Then& done) {
    const int host = static_cast<int>(random_.Below(hosts_));
    api_v1::DeleteSeriesRequest request;
    request.set_collection(kSamplesCollection);
    request.set_metric(MetricOfHost(host));
    api_v1::Condition* const condition = request.add_conditions();
    condition->set_label("host");
    condition->add_values(absl::StrCat(host));
    ledger_.deletions.push_back({host, stage_->now()});
    GoOnDeleting(request, ledger_.deletions.size() - 1, done);
  }

  void GoOnDeleting(api_v1::DeleteSeriesRequest request, size_t deletion, const Then& done) {
    stage_->Call(
        Rpc::kTimeseriesDeleteSeries, request,
        [this, request, deletion, done](const Reply& reply) mutable {
          if (!reply.ok()) return done();
          request.set_page_token(Parse<api_v1::DeleteSeriesResponse>(reply.body).next_page_token());
          if (!request.page_token().empty()) return GoOnDeleting(request, deletion, done);
          ledger_.deletions[deletion].ended = stage_->now();
          done();
        });
  }

  // Spans consist of whole blocks, so that the age of a sample does not change the answer.
  Choice SomeChoice() {
    Choice choice{MetricOfHost(static_cast<int>(random_.Below(hosts_)))};
    if (random_.Chance(0.6)) {
      choice.label = random_.Chance(0.5) ? "host" : "zone";
      choice.value = static_cast<int>(random_.Below(choice.label == "host" ? hosts_ : kZones));
      choice.negated = random_.Chance(0.3);
    }
    if (random_.Chance(0.3)) {
      choice.from_ms =
          (stage_->clocks.TrueMs() / kSampleBlockMs - random_.Below(4)) * kSampleBlockMs;
      choice.to_ms = choice.from_ms + (1 + random_.Below(3)) * kSampleBlockMs;
    }
    return choice;
  }

  api_v1::QueryRequest QueryOf(const Choice& choice) {
    api_v1::QueryRequest query;
    query.set_collection(kSamplesCollection);
    query.set_metric(choice.metric);
    query.set_with_buckets(true);
    query.set_from_ms(choice.from_ms);
    query.set_to_ms(choice.to_ms);
    if (random_.Chance(0.5)) query.add_group_by("host");
    if (choice.label.empty()) return query;
    api_v1::Condition* const condition = query.add_conditions();
    condition->set_label(choice.label);
    condition->add_values(absl::StrCat(choice.value));
    condition->set_negated(choice.negated);
    return query;
  }

  // A snapshot without a version stands for the newest state.
  void Query(const Snapshot& snapshot, const Then& done) {
    const Choice choice = SomeChoice();
    api_v1::QueryRequest query = QueryOf(choice);
    query.set_at(snapshot.version);
    stage_->Call(Rpc::kTimeseriesQuery, query,
                 [this, choice, snapshot, done, steps = handover_steps_](const Reply& reply) {
                   if (reply.ok() && steps != handover_steps_) stage_->Hit(kBesideHandover);
                   CheckPoints(choice, snapshot, reply);
                   done();
                 });
  }

  void CheckAll() {
    for (const char* const metric : {"a", "b"}) {
      const Snapshot newest{kSamplesCollection, 0, stage_->now()};
      CheckPoints({metric}, newest, stage_->Demand(Rpc::kTimeseriesQuery, QueryOf({metric})));
    }
  }

  void CheckPoints(const Choice& choice, const Snapshot& snapshot, const Reply& reply) {
    if (!reply.ok() || stage_->Failed()) return;
    Numbers found;
    for (const absl::Cord& page : reply.pages) {
      const auto response = Parse<api_v1::QueryResponse>(page);
      for (const api_v1::Point& point : response.points()) {
        Note(point.histogram(), &found);
        const uint64_t series_max = point.labels().empty() ? hosts_ : 1;
        if (point.total_series() > series_max) Expect("a series counts twice in a total");
      }
    }
    Expect(ledger_.Judge(found, snapshot.asked,
                         snapshot.version == 0 ? stage_->now() : snapshot.answered,
                         [&choice](const Sent& sample) { return choice.Selects(sample); }));
  }

  void Note(const api_v1::Histogram& histogram, Numbers* found) {
    for (int i = 0; i < histogram.buckets_size(); ++i) {
      const size_t number =
          SampleLedger::NumberOfBucket(histogram.buckets(i), histogram.buckets_joined());
      if (number >= ledger_.samples.size()) return Expect("a value was never sent");
      // Cells that are written back may hold a sample that has moved since.
      if (histogram.counts(i) != 1 || (!found->insert(number).second && !has_refilled_))
        return Expect(absl::StrCat("sample ", number, " counts more than once"));
    }
  }

  void ReadRemotely(const Then& done) {
    const Choice choice = SomeChoice();
    prometheus::ReadRequest request;
    prometheus::Query* const query = request.add_queries();
    query->set_start_timestamp_ms(static_cast<int64_t>(choice.from_ms));
    query->set_end_timestamp_ms(static_cast<int64_t>(choice.to_ms - 1));
    prometheus::LabelMatcher* matcher = query->add_matchers();
    matcher->set_name("__name__");
    matcher->set_value(choice.metric);
    if (!choice.label.empty()) {
      matcher = query->add_matchers();
      matcher->set_name(choice.label);
      matcher->set_value(absl::StrCat(choice.value));
      if (choice.negated) matcher->set_type(prometheus::LabelMatcher::NEQ);
    }
    CallAsPrometheus(Rpc::kRemoteStorageReadPrometheus, request,
                     [this, choice, done, asked = stage_->now()](const Reply& reply) {
                       if (reply.ok())
                         CheckSeries(choice, asked, Parse<prometheus::ReadResponse>(reply.body));
                       done();
                     });
  }

  void CheckSeries(const Choice& choice, RealTime asked, const prometheus::ReadResponse& response) {
    Numbers found;
    for (const prometheus::TimeSeries& series : response.results(0).timeseries()) {
      for (const prometheus::Sample& sample : series.samples()) {
        const std::optional<size_t> number = ledger_.NumberAt(sample.timestamp());
        if (!number.has_value() || SampleLedger::ValueOf(*number) != sample.value() ||
            series.labels(1).value() != absl::StrCat(ledger_.samples[*number].host) ||
            !found.insert(*number).second) {
          return Expect("a sample was not sent so, or comes twice");
        }
      }
    }
    Expect(ledger_.Judge(found, asked, stage_->now(),
                         [&choice](const Sent& sample) { return choice.Selects(sample); }));
  }

  void TakeSnapshot(const Then& done) {
    txn::v1::SnapshotRequest request;
    request.add_intervals()->set_collection(kSamplesCollection);
    request.set_hold_ms(random_.Between(100, 600));
    stage_->Call(Rpc::kTxnSnapshot, request,
                 [this, done, asked = stage_->now()](const Reply& reply) {
                   if (!reply.ok()) return done();
                   const Snapshot snapshot{kSamplesCollection,
                                           Parse<txn::v1::SnapshotResponse>(reply.body).version(),
                                           asked, 0, stage_->now()};
                   stage_->After(random_.ExponentialNs(100 * kMillisecond),
                                 [this, snapshot, done, steps = handover_steps_] {
                                   if (steps != handover_steps_) stage_->Hit(kPastHandover);
                                   ReadAt(snapshot, done);
                                 });
                 });
  }

  void Scan(const Snapshot& snapshot, const Then& done) {
    api_v1::ScanRequest scan;
    scan.set_collection(kSamplesCollection);
    scan.set_at(snapshot.version);
    ScanCells(stage_, scan, {}, [this, snapshot, done](const Cells* cells) {
      if (cells == nullptr) return done();
      Expect(ledger_.Judge(NumbersIn(*cells), snapshot.asked, snapshot.answered,
                           [](const Sent&) { return true; }));
      scans_[snapshot.version] = *cells;
      answered_[snapshot.version] = snapshot.answered;
      Refill(*cells, done);
    });
  }

  Numbers NumbersIn(const Cells& cells) {
    Numbers found;
    for (const auto& [key, cell] : cells) Note(cell.histogram(), &found);
    return found;
  }

  // A restore into the live collection must neither lose nor double a sample.
  void Refill(const Cells& cells, const Then& done) {
    if (cells.empty() || deletions_ > 0 || !random_.Chance(0.3)) return done();
    api_v1::RecordRequest request;
    request.set_collection(kSamplesCollection);
    request.set_replace(true);
    request.set_keep_samples(true);
    for (const auto& [key, cell] : cells) *request.add_cells() = cell;
    has_refilled_ = true;
    stage_->Hit(kRefilled);
    stage_->Call(Rpc::kTimeseriesRecord, request, [this, done](const Reply& reply) {
      if (reply.code == absl::StatusCode::kInvalidArgument)
        stage_->Violate("Errors", reply.message);
      done();
    });
  }

  // It does what a restore does. With `keeps_samples`, a cell keeps them until it is deleted.
  Numbers Restore(const Cells& base, const std::vector<change::v1::Change>& changes, uint64_t after,
                  uint64_t to, bool keeps_samples) {
    std::map<std::string, Numbers> copy;
    for (const auto& [key, cell] : base) Note(cell.histogram(), &copy[key]);
    for (const change::v1::Change& change : changes) {
      if (change.version() <= after || change.version() > to) continue;
      const std::string key = kv::ItemKey(change.key(), change.position());
      Numbers changed;
      if (!change.deleted())
        Note(Parse<api_v1::Cell>(absl::Cord(change.value())).histogram(), &changed);
      if (keeps_samples && !change.deleted()) changed.merge(copy[key]);
      copy[key] = std::move(changed);
    }
    Numbers restored;
    for (auto& [key, numbers] : copy) restored.merge(numbers);
    return restored;
  }

  void Compare(const Numbers& restored, const Numbers& wanted, const char* problem) {
    std::vector<size_t> differing;
    std::set_symmetric_difference(restored.begin(), restored.end(), wanted.begin(), wanted.end(),
                                  std::back_inserter(differing));
    if (differing.empty()) return;
    const Sent& sample = ledger_.samples[differing[0]];
    stage_->Violate("Changes",
                    absl::StrCat(problem, ": the sample of host ", sample.host, " at ",
                                 sample.time_ms, ", sent in ", sample.commands, " commands, is ",
                                 wanted.contains(differing[0]) ? "missing" : "too much"));
  }

  void Replay(const Feed& feed, const std::pair<const uint64_t, Cells>& from,
              const std::pair<const uint64_t, Cells>& to) {
    Numbers restored =
        Restore(from.second, feed.changes, from.first, to.first, /*keeps_samples=*/true);
    const Numbers wanted = NumbersIn(to.second);
    // A poll leaves the journal open, and this subscriber does not read it.
    for (const size_t number : wanted) {
      if (feed.has_polled && journaled_.contains(number)) restored.insert(number);
    }
    // [C-56] Its scan shows the journal too, so a deletion may have passed a sample by.
    std::erase_if(restored, [&](size_t number) {
      return !wanted.contains(number) && journaled_.contains(number) &&
             ledger_.RacesWithDeletion(number, answered_.at(from.first));
    });
    stage_->Hit(kReplayed);
    Compare(restored, wanted, "a snapshot and its changes do not give a later one");
  }

  void Follow(const Then& done) {
    backup::v1::Cursor cursor;
    cursor.set_collection(kSamplesCollection);
    cursor.set_collection_id(id_);
    const auto work = [this](const Then& then) {
      WriteInARow(random_.Between(0, 3),
                  [this, then] { stage_->After(random_.ExponentialNs(50 * kMillisecond), then); });
    };
    const auto judge = [this](const SampleBackup& saved, const Cells& scanned) {
      Numbers restored =
          Restore(saved.base(), saved.changes(), 0, UINT64_MAX, /*keeps_samples=*/false);
      for (const auto& [series, time_ms] : saved.WaitingSamples()) {
        const size_t number = ledger_.NumberAt(time_ms).value();
        const std::string host = absl::StrCat(ledger_.samples[number].host);
        if (!absl::StrContains(series, kv::ItemKey("host") + kv::ItemKey(host)))
          stage_->Violate("Changes", "a saved sample belongs to another series");
        if (restored.insert(number).second) stage_->Hit(kFollowed);
      }
      Compare(restored, NumbersIn(scanned), "a backup differs from a scan at its mark");
    };
    std::make_shared<SampleBackup>(stage_, cursor, work, judge, done)->Start();
  }

  Stage* const stage_;
  Random& random_;
  const int hosts_;
  const int64_t repeats_;    // This many tenths of the samples are earlier ones.
  const int64_t late_;       // This many tenths of them may be old.
  const int64_t deletions_;  // These are the weights of three actions.
  const int64_t snapshots_;
  const int64_t backups_;
  const int64_t kills_;   // This many of 30 steps of handovers are interrupted.
  const int64_t delays_;  // This many tenths of some requests are held back.
  uint64_t id_ = 0;
  SampleLedger ledger_;
  Numbers journaled_;
  uint64_t handover_steps_ = 0;
  bool has_refilled_ = false;
  std::map<uint64_t, Cells> scans_;        // By version.
  std::map<uint64_t, RealTime> answered_;  // Their snapshots were taken by then.
};

}  // namespace

// It also runs with the limits that the workload `timeseries` draws.
WorkloadKind SamplesWorkload() {
  WorkloadKind kind{"samples",
                    {kJournaled, kSeveralLanes, kHandedOver, kInterrupted, kBesideHandover,
                     kPastHandover, kDrained, kErased, kIndexed, kRefilled, kReplayed, kFollowed}};
  kind.tune = [](Random* random, ClusterOptions* cluster) {
    server::TimeseriesOptions& options = cluster->front.timeseries;
    options.run_age_max = std::chrono::milliseconds(random->Between(50, 1500));
    options.run_idle = std::chrono::milliseconds(random->Between(50, 600));
    if (random->Chance(0.4)) options.run_bytes_max = random->Between(200, 2000);
    if (random->Chance(0.5)) options.lane_series_max = random->Between(1, 6);
    if (random->Chance(0.6)) options.journal_page_bytes = random->Between(1, 200);
    if (random->Chance(0.7)) options.index_page_series = random->Between(1, 3);
    if (random->Chance(0.1)) options.known_series_bytes = 0;
    if (random->Chance(0.2)) cluster->store.read_cache_bytes = random->Between(2000, 20'000);
  };
  kind.make = [](Stage* stage) -> std::unique_ptr<Workload> {
    return std::make_unique<Samples>(stage);
  };
  return kind;
}

}  // namespace rasputin::sim::collections
