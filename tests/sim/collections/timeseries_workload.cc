// See timeseries_workload.h.

#include "tests/sim/collections/timeseries_workload.h"

#include <array>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/messages/message_text.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::sim::collections {
namespace {

namespace series = ::rasputin::timeseries::v1;

constexpr char kName[] = "metrics";
constexpr std::array<uint64_t, 3> kIntervalsMs = {20, 100, 400};
constexpr uint64_t kBlockMs = kIntervalsMs.back();
// Value i lies in the bucket kFirstBucket + i of the last level, which joins four.
constexpr int kFirstBucket = 150;
constexpr size_t kValuesMax = 900;

constexpr char kRepeated[] = "timeseries: a Record was answered again";
constexpr char kDivided[] = "timeseries: a Record reached several ranges";
constexpr char kLate[] = "timeseries: a value came too late for the first level";
constexpr char kRolledUp[] = "timeseries: cells were rolled up";
constexpr char kBesideRollUp[] = "timeseries: a query ran beside a roll-up";
constexpr char kExpired[] = "timeseries: a value has expired";
constexpr char kFull[] = "timeseries: a new series was refused";
constexpr char kSnapshotRead[] = "timeseries: a snapshot was read";
constexpr char kFilled[] = "timeseries: a fill wrote a cell";
constexpr char kSpared[] = "timeseries: a fill spared a recorded cell";

struct Value {
  std::string metric;
  std::string host;
  uint64_t time_ms = 0;
  uint64_t version = 0;  // It is set once the value is acknowledged.
  RealTime acknowledged = 0;
  bool refused = false;
  bool seen = false;
};

// The values that one reader has found, by their numbers.
using Found = std::set<size_t>;

class Timeseries final : public Workload {
 public:
  explicit Timeseries(Stage* stage)
      : stage_(stage),
        random_(stage->random),
        hosts_(stage->Setting("timeseries.hosts", 1, 4)),
        late_(stage->Setting("timeseries.late", 0, 5)),
        repeats_(stage->Setting("timeseries.repeats", 0, 3)),
        queries_(stage->Setting("timeseries.queries", 0, 5)),
        fills_(stage->Setting("timeseries.fills", 0, 2)) {}

  void Prepare() override {
    keep_ms_ = {20 + random_.Below(100), 150 + random_.Below(300),
                stage_->Setting("timeseries.expiry", 0, 2) == 2 ? 800 + random_.Below(1000) : 0};
    type::v1::CollectionOptions options;
    for (size_t i = 0; i < kIntervalsMs.size(); ++i) {
      type::v1::Level* const level = options.add_levels();
      level->set_interval_ms(kIntervalsMs[i]);
      level->set_keep_ms(keep_ms_[i]);
      level->set_buckets_joined(1 << i);
    }
    id_ = stage_->CreateCollection(kName, type::v1::COLLECTION_TYPE_TIMESERIES, options);
    if (random_.Chance(0.5)) stage_->Split(kName, "b");
  }

  void Act(Then done) override {
    const int64_t choice = random_.Between(0, 4 + repeats_ + queries_);
    if (choice < queries_ || values_.size() >= kValuesMax)
      return Query({kName, 0, stage_->now()}, std::move(done));
    if (choice < queries_ + repeats_ && !requests_.empty())
      return Send(random_.Below(requests_.size()), /*repeats=*/true, std::move(done));
    Request& request = requests_.emplace_back();
    request.first_value = values_.size();
    request.message.set_collection(kName);
    *request.message.mutable_request_id() = stage_->NewRequestId();
    for (int64_t cells = random_.Between(1, 6); cells > 0; --cells)
      AddValue(request.message.add_cells());
    if (random_.Between(0, 9) < fills_) TurnIntoFill(&request);
    Send(requests_.size() - 1, /*repeats=*/false, std::move(done));
  }

  void ReadAt(const Snapshot& snapshot, Then done) override {
    if (random_.Chance(0.5)) return Query(snapshot, std::move(done));
    Scan(snapshot, values_.size(), "", {}, done);
  }

  void OnApplied(int, range::RangeId range, const kv::Command& command, bool first) override {
    if (!first) return;
    if (command.operation == kv::Operation::kRollUp &&
        !Parse<storage::v1::RollUpCommand>(command.body).series().empty()) {
      ++roll_ups_;
      stage_->Hit(kRolledUp);
    } else if (command.operation == kv::Operation::kRecord &&
               first_ranges_.emplace(command.session->client_id, range).first->second != range) {
      stage_->Hit(kDivided);
    }
  }

  // A roll-up should get between the pages of a query.
  RealTime HoldBack(int, const server::ForwardRequest& request) override {
    const bool reads = request.payload.operation == kv::Operation::kTimeseriesRead;
    return reads && random_.Chance(0.3) ? random_.ExponentialNs(30 * kMillisecond) : 0;
  }

  void Finish() override {
    const uint64_t now_ms = stage_->clocks.Lowest() >> 16;
    stage_->Await([&] {
      for (const auto& [key, cell] : StoredCells()) {
        const uint64_t keep_ms = keep_ms_[cell.level()];
        if (keep_ms != 0 && cell.time_ms() + kBlockMs + keep_ms <= now_ms)
          return "a cell stays in its level for too long";
      }
      return "";
    });
    series::QueryRequest query = SomeQuery();
    const Snapshot newest{kName, 0, stage_->now()};
    CheckPoints(query, stage_->Demand(Rpc::kTimeseriesQuery, query), newest, values_.size());
  }

  void Judge(const std::vector<Feed>& feeds) override {
    const std::map<std::string, series::Cell> cells = StoredCells();
    Found found;
    for (const auto& [key, cell] : cells) NoteCell(cell, &found);
    CheckComplete(found, {kName, 0, stage_->now() + 1}, values_.size(), nullptr);
    for (size_t i = 0; i < values_.size(); ++i) {
      if (values_[i].refused && values_[i].seen) Violate(i, "was refused, but counts");
    }
    for (const range::RangeDescriptor& range : stage_->Ranges(id_)) {
      const absl::string_view start = absl::string_view(range.start_key()).substr(8);
      if (!kv::SeriesOf(start).empty() && kv::SeriesOf(start) != start)
        stage_->Violate("Split Keys", "a range begins within a series");
    }
    for (const Feed& feed : feeds) CheckFeed(feed, cells);
    stage_->totals["values in time series"] += values_.size();
  }

 private:
  struct Request {
    series::RecordRequest message;
    size_t first_value = 0;
    bool repeated = false;
  };

  void Violate(size_t value, absl::string_view problem) {
    stage_->Violate("Each Value Once", absl::StrCat("the value in bucket ",
                                                    4 * (kFirstBucket + value) + 1, " ", problem));
  }

  std::string SomeMetric() { return random_.Chance(0.6) ? "a" : "b"; }
  std::string SomeHost() { return absl::StrCat("h", random_.Below(hosts_)); }

  bool MayHaveExpired(const Value& value) const {
    const uint64_t highest_ms =
        stage_->clocks.TrueMs() + 50 + 2 * stage_->load.clock_offset_max / kMillisecond;
    return keep_ms_.back() != 0 && value.time_ms + keep_ms_.back() <= highest_ms;
  }

  void AddValue(series::Cell* cell) {
    const uint64_t age_ms = random_.Below(random_.Between(0, 9) < late_ ? 1500 : 60);
    if (age_ms > keep_ms_[0] + kIntervalsMs[1]) stage_->Hit(kLate);
    cell->add_values(
        std::floor(std::expm1(static_cast<double>(4 * (kFirstBucket + values_.size()) + 1) / 100)));
    const Value& value =
        values_.emplace_back(Value{SomeMetric(), SomeHost(), stage_->clocks.TrueMs() - age_ms});
    cell->set_metric(value.metric);
    (*cell->mutable_labels())["host"] = value.host;
    cell->set_time_ms(value.time_ms);
  }

  // [C-57] A fill replaces its own values, so each cell is filled only once.
  void TurnIntoFill(Request* request) {
    auto filled = filled_;
    for (const series::Cell& cell : request->message.cells()) {
      const uint64_t interval = cell.time_ms() / kIntervalsMs[0];
      if (!filled.insert(absl::StrCat(cell.metric(), cell.labels().at("host"), interval)).second)
        return;
    }
    filled_ = std::move(filled);
    request->message.set_replace(true);
    request->message.set_keep_recorded(true);
    size_t number = request->first_value;
    for (series::Cell& cell : *request->message.mutable_cells()) {
      cell.set_time_ms(cell.time_ms() - cell.time_ms() % kIntervalsMs[0]);
      values_[number++].time_ms = cell.time_ms();
    }
  }

  void Send(size_t index, bool repeats, Then done) {
    Request& request = requests_[index];
    if (repeats && values_[request.first_value].refused) return done();
    request.repeated = repeats;
    const auto answered = [this, &request](const Reply& reply) { OnRecorded(request, reply); };
    stage_->Write(
        Rpc::kTimeseriesRecord, request.message,
        [answered, done = std::move(done)](const Reply& reply) {
          answered(reply);
          done();
        },
        answered);
  }

  void OnRecorded(const Request& request, const Reply& reply) {
    if (reply.code == absl::StatusCode::kInvalidArgument) stage_->Violate("Errors", reply.message);
    if (!reply.ok() && (reply.unknown || request.repeated)) return;
    const auto response = Parse<series::RecordResponse>(reply.body);
    std::map<int, series::RefusalReason> refusals;
    for (const series::Refusal& refusal : response.refusals()) {
      for (const int place : refusal.cells()) refusals[place] = refusal.reason();
    }
    if (values_[request.first_value].version != 0) stage_->Hit(kRepeated);
    for (int place = 0; place < request.message.cells_size(); ++place) {
      const size_t number = request.first_value + place;
      Value& value = values_[number];
      const bool is_spared = request.message.keep_recorded() && refusals.contains(place);
      if (reply.ok() && request.message.keep_recorded()) stage_->Hit(is_spared ? kSpared : kFilled);
      const series::RefusalReason reason = refusals[place];
      if (!reply.ok() || is_spared || reason != series::REFUSAL_REASON_UNSPECIFIED) {
        value.refused = true;
      } else if (value.version == 0) {
        value.version = response.version();
        value.acknowledged = stage_->now();
      }
      if (value.refused && value.version != 0) Violate(number, "was both acknowledged and refused");
      if (reason == series::REFUSAL_REASON_TOO_MANY_SERIES) {
        stage_->Hit(kFull);
      } else if (reason != series::REFUSAL_REASON_UNSPECIFIED && !MayHaveExpired(value)) {
        Violate(number, "was refused for its time");
      }
    }
  }

  // Spans and steps consist of whole blocks, so that no roll-up changes the answer.
  series::QueryRequest SomeQuery() {
    series::QueryRequest query;
    query.set_collection(kName);
    query.set_metric(SomeMetric());
    query.set_with_buckets(true);
    if (random_.Chance(0.3)) {
      query.set_from_ms((stage_->clocks.TrueMs() / kBlockMs - random_.Below(4)) * kBlockMs);
      query.set_to_ms(query.from_ms() + (1 + random_.Below(3)) * kBlockMs);
    }
    query.set_step_ms(random_.Below(3) * kBlockMs);
    if (random_.Chance(0.5)) query.add_group_by("host");
    if (random_.Chance(0.3)) {
      series::Condition* const condition = query.add_conditions();
      condition->set_label("host");
      condition->add_values(SomeHost());
      condition->set_negated(random_.Chance(0.5));
    }
    return query;
  }

  static bool Selects(const series::QueryRequest& query, const Value& value) {
    for (const series::Condition& condition : query.conditions()) {
      if ((condition.values(0) == value.host) == condition.negated()) return false;
    }
    return value.metric == query.metric() && value.time_ms >= query.from_ms() &&
           (query.to_ms() == 0 || value.time_ms < query.to_ms());
  }

  // A snapshot without a version stands for the newest state.
  void Query(const Snapshot& snapshot, Then done) {
    series::QueryRequest query = SomeQuery();
    query.set_at(snapshot.version);
    stage_->Call(Rpc::kTimeseriesQuery, query,
                 [this, query, snapshot, made = values_.size(), roll_ups = roll_ups_,
                  done = std::move(done)](const Reply& reply) {
                   if (reply.ok() && roll_ups != roll_ups_) stage_->Hit(kBesideRollUp);
                   CheckPoints(query, reply, snapshot, made);
                   done();
                 });
  }

  void CheckPoints(const series::QueryRequest& query, const Reply& reply, const Snapshot& snapshot,
                   size_t made) {
    if (!reply.ok()) return;
    Found found;
    for (const absl::Cord& page : reply.pages) {
      const auto response = Parse<series::QueryResponse>(page);
      for (const series::Point& point : response.points()) {
        Note(point.histogram(), &found, [&](const Value& value) {
          return Selects(query, value) &&
                 (query.group_by().empty() || point.labels().at("host") == value.host) &&
                 (query.step_ms() == 0 || value.time_ms - point.time_ms() < query.step_ms());
        });
      }
    }
    CheckComplete(found, snapshot, made, &query);
  }

  void Scan(const Snapshot& snapshot, size_t made, const std::string& token, const Found& so_far,
            const Then& done) {
    series::ScanRequest scan;
    scan.set_collection(kName);
    scan.set_at(snapshot.version);
    scan.set_page_token(token);
    stage_->Call(Rpc::kTimeseriesScan, scan,
                 [this, snapshot, made, so_far, done](const Reply& reply) {
                   if (!reply.ok()) return done();
                   const auto page = Parse<series::ScanResponse>(reply.body);
                   Found found = so_far;
                   for (const series::Cell& cell : page.cells()) NoteCell(cell, &found);
                   if (!page.next_page_token().empty())
                     return Scan(snapshot, made, page.next_page_token(), found, done);
                   CheckComplete(found, snapshot, made, nullptr);
                   done();
                 });
  }

  void Note(const series::Histogram& histogram, Found* found,
            absl::FunctionRef<bool(const Value&)> belongs) {
    for (int i = 0; i < histogram.buckets_size(); ++i) {
      const size_t number = histogram.buckets(i) * histogram.buckets_joined() / 4 - kFirstBucket;
      if (number >= values_.size() || !belongs(values_[number]))
        return Violate(number, "does not belong where it was found");
      if (histogram.counts(i) != 1 || !found->insert(number).second)
        return Violate(number, "counts more than once");
      values_[number].seen = true;
    }
    if (histogram.count() != static_cast<uint64_t>(histogram.buckets_size())) {
      stage_->Violate("Each Value Once", "the count of a histogram is not that of its buckets");
    }
  }

  void NoteCell(const series::Cell& cell, Found* found) {
    Note(cell.histogram(), found, [&](const Value& value) {
      return value.metric == cell.metric() && value.host == cell.labels().at("host") &&
             value.time_ms - cell.time_ms() < kIntervalsMs[cell.level()] &&
             cell.histogram().buckets_joined() == 1U << cell.level();
    });
  }

  // `made` values existed when the read began. Without a query, it has read all series.
  void CheckComplete(const Found& found, const Snapshot& snapshot, size_t made,
                     const series::QueryRequest* query) {
    if (snapshot.version != 0) {
      stage_->Hit(kSnapshotRead);
      if (!found.empty() && *found.rbegin() >= made)
        Violate(*found.rbegin(), "is younger than the snapshot that has it");
    }
    for (size_t i = 0; i < made; ++i) {
      const Value& value = values_[i];
      const bool due = value.version != 0 &&
                       (value.acknowledged < snapshot.asked || value.version <= snapshot.version);
      if (!due || found.count(i) != 0 || (query != nullptr && !Selects(*query, value))) continue;
      if (!MayHaveExpired(value)) return Violate(i, "was acknowledged, but is missing");
      stage_->Hit(kExpired);
    }
  }

  std::map<std::string, series::Cell> StoredCells() {
    std::map<std::string, series::Cell> cells;
    for (const auto& [key, bytes] : stage_->Rows(id_)) {
      kv::RowView row;
      if (kv::SeriesOf(key) == key) continue;
      if (!kv::DecodeRow(bytes, &row).ok() || !kv::DecodeCell(key, row.payload, &cells[key]).ok())
        stage_->Violate("Errors", "a cell is malformed");
      row_versions_[key] = row.version;
    }
    return cells;
  }

  // After each version, a subscriber's copy has no value twice. It ends with the stored cells.
  void CheckFeed(const Feed& feed, const std::map<std::string, series::Cell>& stored) {
    std::map<std::string, series::Cell> copy;
    for (size_t i = 0; i < feed.changes.size(); ++i) {
      const change::v1::Change& change = feed.changes[i];
      const std::string key = kv::ItemKey(change.key(), change.position());
      copy.erase(key);
      if (!change.deleted()) copy[key] = Parse<series::Cell>(absl::Cord(change.value()));
      if (i + 1 < feed.changes.size() && feed.changes[i + 1].version() == change.version())
        continue;
      Found found;
      for (const auto& entry : copy) NoteCell(entry.second, &found);
    }
    for (const auto& [key, cell] : stored) {
      if (row_versions_[key] <= feed.after || row_versions_[key] > feed.mark) continue;
      if (copy[key].SerializeAsString() != cell.SerializeAsString())
        stage_->Violate("Changes", "a subscriber lacks the cell " + api::MessageText(cell));
    }
  }

  Stage* const stage_;
  Random& random_;
  const int64_t hosts_;
  const int64_t late_;     // This many tenths of the values may be late.
  const int64_t repeats_;  // These are the weights of two actions.
  const int64_t queries_;
  const int64_t fills_;  // This many tenths of the requests are those of a fill.
  std::set<std::string> filled_;
  std::array<uint64_t, 3> keep_ms_{};
  uint64_t id_ = 0;
  std::vector<Value> values_;
  std::deque<Request> requests_;
  std::map<uint64_t, range::RangeId> first_ranges_;  // The key is a request's client id.
  std::map<std::string, uint64_t> row_versions_;     // StoredCells notes them.
  uint64_t roll_ups_ = 0;
};

}  // namespace

WorkloadKind TimeseriesWorkload() {
  WorkloadKind kind{"timeseries",
                    {kRepeated, kDivided, kLate, kRolledUp, kBesideRollUp, kExpired, kFull,
                     kSnapshotRead, kFilled, kSpared}};
  kind.tune = [](Random* random, ClusterOptions* cluster) {
    server::TimeseriesOptions& options = cluster->front.timeseries;
    if (random->Chance(0.6)) options.page_steps = random->Chance(0.4) ? 1 : 17 + random->Below(60);
    if (random->Chance(0.4)) options.roll_up_rows = 1 + random->Below(6);
    if (random->Chance(0.15)) options.metric_series_max = 1 + random->Below(4);
    options.label_lease_ms = random->Chance(0.5) ? random->Between(1, 200) : 3'600'000;
  };
  kind.make = [](Stage* stage) -> std::unique_ptr<Workload> {
    return std::make_unique<Timeseries>(stage);
  };
  return kind;
}

}  // namespace rasputin::sim::collections
