// See senders_workload.h.

#include "tests/sim/collections/senders_workload.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "otlp/otlp.pb.h"
#include "prometheus/remote.pb.h"
#include "range/types/formats.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "tests/sim/collections/sent_values.h"

namespace rasputin::sim::collections {
namespace {

namespace otlp = ::opentelemetry::proto::collector::metrics::v1;

constexpr char kSendersCollection[] = "senders";
// Each instrument has one metric. The first three are cumulative, and the last two are
// Prometheus's.
enum Instrument : uint8_t {
  kCounter,
  kExplicit,
  kExponential,
  kGauge,
  kSamples,
  kNatives,
  kInstruments
};
constexpr const char* kMetricNames[] = {"counter", "explicit", "exponential",
                                        "gauge",   "samples",  "natives"};

constexpr char kRestarted[] = "senders: a series got points of several processes";
constexpr char kOvertaken[] = "senders: a point came after a newer one";
constexpr char kSentAgain[] = "senders: a point was acknowledged again";
constexpr char kRenamed[] = "senders: a Collector changed the resource of a point";
constexpr char kRelabelled[] = "senders: a gateway changed a label of a point";
constexpr char kTwins[] = "senders: two processes had one start time";
constexpr char kForked[] = "senders: a fork repeated an earlier total";
constexpr char kSetBack[] = "senders: a clock was set back";
constexpr char kFallRefused[] = "senders: a total was refused because its stream would fall";
constexpr char kUpgraded[] = "senders: a stream went on across an upgrade";
constexpr char kSeriesDeleted[] = "senders: a series was deleted";
constexpr char kTotalRead[] = "senders: a total had several gauges";
constexpr char kSamplesRead[] = "senders: samples were read back";
constexpr char kNativesRead[] = "senders: native histograms were read back";

struct Process {
  uint64_t start_ns = 0;
  bool is_twin = false;     // It has another's start, and an attribute that is no label.
  bool is_renamed = false;  // It has an instance id, and a Collector changes some of its resources.
  bool began_before_upgrade = false;
  bool may_fall = false;           // It has forked, or its clock was set back.
  bool may_change_series = false;  // Gateways change a label, and its leases are short.
  uint64_t lag_ms = 0;

  bool has_gateways() const { return is_renamed && !began_before_upgrade; }
  // It does if its last resource before an upgrade is not its first one after, or if only one of
  // two series gets the point between their terms.
  bool may_get_baseline() const {
    return (is_renamed && began_before_upgrade) || may_change_series;
  }
};

struct SentPoint {
  Instrument instrument;
  int host;
  Process* process;
  uint64_t time_ms;
  SentValues::Set values;  // A cumulative point has those of the earlier ones too.
  bool acknowledged = false;
};

template <typename Point>
Point* Stamped(const SentPoint& sent, Point* point) {
  point->set_start_time_unix_nano(sent.process->start_ns);
  point->set_time_unix_nano(sent.time_ms * 1'000'000);
  otlp::KeyValue* const attribute = point->add_attributes();
  attribute->set_key("host");
  attribute->mutable_value()->set_string_value(absl::StrCat(sent.host));
  return point;
}

template <typename Histogram>
auto* AddHistogramPoint(const SentPoint& sent, Histogram* histogram) {
  const std::vector<double> values = SentValues::ValuesOf(sent.values);
  histogram->set_aggregation_temporality(otlp::AGGREGATION_TEMPORALITY_CUMULATIVE);
  auto* const point = Stamped(sent, histogram->add_data_points());
  point->set_count(values.size());
  point->set_sum(static_cast<double>(sent.values));
  point->set_min(values.front());
  point->set_max(values.back());
  return point;
}

void AddExplicitPoint(const SentPoint& sent, otlp::Histogram* histogram) {
  constexpr std::array<double, 4> kBounds = {0, 8, 1000, 1e6};
  otlp::HistogramDataPoint* const point = AddHistogramPoint(sent, histogram);
  point->mutable_explicit_bounds()->Add(kBounds.begin(), kBounds.end());
  for (size_t i = 0; i <= kBounds.size(); ++i) point->add_bucket_counts(0);
  for (const double value : SentValues::ValuesOf(sent.values)) {
    const auto bucket = std::lower_bound(kBounds.begin(), kBounds.end(), value) - kBounds.begin();
    ++point->mutable_bucket_counts()->at(static_cast<int>(bucket));
  }
}

// The scale falls as the values spread, so that they fit into 16 buckets.
void AddExponentialPoint(const SentPoint& sent, otlp::ExponentialHistogram* histogram) {
  otlp::ExponentialHistogramDataPoint* const point = AddHistogramPoint(sent, histogram);
  const auto index_of = [point](double value) {
    return static_cast<int>(std::ceil(std::ldexp(std::ilogb(value), point->scale()))) - 1;
  };
  point->set_scale(20);
  while (index_of(point->max()) - index_of(point->min()) >= 16)
    point->set_scale(point->scale() - 1);
  const int offset = index_of(point->min());
  point->mutable_positive()->set_offset(offset);
  auto* const counts = point->mutable_positive()->mutable_bucket_counts();
  for (int i = index_of(point->max()); i >= offset; --i) counts->Add(0);
  for (const double value : SentValues::ValuesOf(sent.values))
    ++counts->at(index_of(value) - offset);
}

void AddToExport(const SentPoint& sent, bool is_renamed,
                 otlp::ExportMetricsServiceRequest* request) {
  otlp::ResourceMetrics* const resource = request->add_resource_metrics();
  const auto describe = [resource](const char* key) {
    otlp::KeyValue* const attribute = resource->mutable_resource()->add_attributes();
    attribute->set_key(key);
    attribute->mutable_value()->set_string_value("a");
  };
  describe("telemetry.sdk.name");
  if (sent.process->is_renamed) describe("service.instance.id");
  if (sent.process->is_twin) describe("container.id");
  if (is_renamed) describe(sent.process->has_gateways() ? "host.name" : "os.type");
  otlp::Metric* const metric = resource->add_scope_metrics()->add_metrics();
  metric->set_name(kMetricNames[sent.instrument]);
  if (sent.instrument == kExplicit) return AddExplicitPoint(sent, metric->mutable_histogram());
  if (sent.instrument == kExponential)
    return AddExponentialPoint(sent, metric->mutable_exponential_histogram());
  otlp::Numbers* const numbers =
      sent.instrument == kGauge ? metric->mutable_gauge() : metric->mutable_sum();
  if (sent.instrument == kCounter) {
    numbers->set_aggregation_temporality(otlp::AGGREGATION_TEMPORALITY_CUMULATIVE);
    numbers->set_is_monotonic(true);
  }
  Stamped(sent, numbers->add_data_points())->set_as_int(static_cast<int64_t>(sent.values));
}

// Its sum names it, and its count mostly grows.
prometheus::Histogram NativeOf(const SentPoint& sent) {
  const int64_t count = 1 + std::countr_zero(sent.values) % 11;
  prometheus::Histogram histogram;
  histogram.set_timestamp(static_cast<int64_t>(sent.time_ms));
  histogram.set_sum(static_cast<double>(sent.values));
  histogram.set_count_int(count);
  histogram.set_zero_count_int(0);
  histogram.add_positive_spans()->set_length(1);
  histogram.add_positive_deltas(count);
  return histogram;
}

void AddToWrite(const SentPoint& sent, prometheus::WriteRequest* request) {
  prometheus::TimeSeries* const series = request->add_timeseries();
  const auto add_label = [series](const char* name, const std::string& value) {
    prometheus::Label* const label = series->add_labels();
    label->set_name(name);
    label->set_value(value);
  };
  add_label("__name__", kMetricNames[sent.instrument]);
  add_label("host", absl::StrCat(sent.host));
  if (sent.instrument == kNatives) {
    *series->add_histograms() = NativeOf(sent);
    return;
  }
  prometheus::Sample* const sample = series->add_samples();
  sample->set_timestamp(static_cast<int64_t>(sent.time_ms));
  sample->set_value(static_cast<double>(sent.values));
}

class Senders final : public Workload {
 public:
  explicit Senders(Stage* stage)
      : stage_(stage),
        random_(stage->random),
        hosts_(stage->Setting("senders.hosts", 1, 3)),
        repeats_(stage->Setting("senders.repeats", 0, 5)),
        deletions_(stage->Setting("senders.deletions", 0, 2)),
        late_(stage->Setting("senders.late", 0, 5)),
        renames_(stage->Setting("senders.renames", 0, 5)),
        twins_(stage->Setting("senders.twins", 0, 5)),
        forks_(stage->Setting("senders.forks", 0, 3)),
        set_backs_(stage->Setting("senders.set_backs", 0, 3)),
        has_short_leases_(stage->cluster.options().front.timeseries.label_lease_ms < 1000) {}

  void Prepare() override {
    type::v1::CollectionOptions options;
    const uint64_t keep_ms[] = {20 + random_.Below(100), 150 + random_.Below(300), 0};
    const uint64_t intervals_ms[] = {20, 100, 400};
    for (int i = 0; i < 3; ++i) {
      type::v1::Level* const level = options.add_levels();
      level->set_interval_ms(intervals_ms[i]);
      level->set_keep_ms(keep_ms[i]);
      level->set_buckets_joined(1 << i);
    }
    stage_->CreateCollection(kSendersCollection, type::v1::COLLECTION_TYPE_TIMESERIES, options);
    stage_->metrics_collection = kSendersCollection;
    if (random_.Chance(0.5)) stage_->Split(kSendersCollection, "explicit");
    // A seed has few actions, which should meet in the same series.
    for (Instrument& one : instruments_) one = static_cast<Instrument>(random_.Below(kInstruments));
  }

  void Act(Then done) override {
    const Instrument instrument = instruments_[random_.Below(instruments_.size())];
    const int64_t choice = random_.Between(0, 7 + deletions_);
    if (choice < 2) return Read(instrument, std::move(done));
    // A sample that comes again after a deletion is new.
    if (choice < 2 + deletions_ && instrument < kSamples) return Delete(instrument, done);
    std::vector<size_t> chosen;
    // Only an unchanged export makes a gauge count once, so each has an export of its own.
    for (int64_t left = instrument == kGauge ? 1 : random_.Between(1, 3); left > 0; --left) {
      const std::vector<size_t>& earlier = points_of_[instrument];
      if (!earlier.empty() && (values_[instrument].full() || random_.Between(0, 9) < repeats_)) {
        chosen.push_back(earlier[random_.Below(earlier.size())]);
      } else if (!earlier.empty() && MayFall(instrument, forks_)) {
        chosen.push_back(MakePointOfFork(points_[earlier[random_.Below(earlier.size())]]));
      } else if (const size_t point = MakePoint(instrument); random_.Chance(0.85)) {
        chosen.push_back(point);
      }
    }
    if (chosen.empty()) return done();
    // The sender has lost its patience, and turns to another node.
    if (random_.Chance(stage_->load.repeated)) {
      stage_->After(random_.ExponentialNs(50 * kMillisecond), [this, chosen] {
        if (!stage_->ending) Send(chosen, [](bool) {});
      });
    }
    Send(chosen, [done = std::move(done)](bool) { done(); });
  }

  // The first queries find what was lost. Once all points were sent again, the sums are exact.
  void Finish() override {
    QueryAll();
    for (const std::vector<size_t>& points : points_of_) {
      if (points.empty()) continue;
      const Instrument instrument = points_[points[0]].instrument;
      const bool alone =
          instrument == kGauge || values_[instrument].has_deletions() ||
          std::ranges::any_of(points, [this](size_t one) { return MayBeRefused(one); });
      for (size_t i = 0; i < points.size(); i += alone ? 1 : points.size()) {
        stage_->Insist("an export", [&](const Stage::Tried& tried) {
          Send(alone ? std::vector<size_t>{points[i]} : points, tried);
        });
      }
    }
    QueryAll();
  }

  void Judge(const std::vector<Feed>&) override {
    stage_->totals["points of senders"] += points_.size();
  }

 private:
  void Expect(Instrument instrument, const std::string& problem) {
    if (problem.empty()) return;
    stage_->Violate("Each Value Once", absl::StrCat(kMetricNames[instrument], ": ", problem));
  }

  // Below this version, a fall is a reset and streams with one start may be joined.
  bool IsUpgraded() const { return stage_->LowestVersion() >= range::kDeclaredStreamsVersion; }

  bool MayFall(Instrument instrument, int64_t tenths) {
    return instrument < kGauge && IsUpgraded() && random_.Between(0, 9) < tenths;
  }

  // `other` is null, or a process of the same host whose start the new one may have.
  Process* BeginProcess(Instrument instrument, const Process* other) {
    Process& process = processes_.emplace_back();
    // The first total of a stream counts only if it has begun recently.
    process.start_ns = (stage_->clocks.TrueMs() - 2000) * 1'000'000 + points_.size();
    if (instrument >= kGauge) return &process;
    process.began_before_upgrade = !IsUpgraded();
    const auto is_its_twin = [other](const Process& one) {
      return one.is_twin && one.start_ns == other->start_ns;
    };
    if (other != nullptr && !other->began_before_upgrade && random_.Between(0, 9) < twins_ &&
        std::ranges::none_of(processes_, is_its_twin)) {
      stage_->Hit(kTwins);
      process.start_ns = other->start_ns;
      process.is_twin = true;
    } else {
      process.is_renamed = random_.Between(0, 9) < renames_;
      process.may_change_series = process.has_gateways() && has_short_leases_;
    }
    return &process;
  }

  size_t Add(const SentPoint& point) {
    points_of_[point.instrument].push_back(points_.size());
    points_.push_back(point);
    return points_.size() - 1;
  }

  size_t MakePoint(Instrument instrument) {
    const int host = static_cast<int>(random_.Below(hosts_));
    const uint64_t age_ms = random_.Below(random_.Between(0, 9) < late_ ? 1500 : 60);
    SentPoint point{instrument, host, nullptr, stage_->clocks.TrueMs() - age_ms,
                    values_[instrument].Add(host, ++moment_)};
    const bool is_second = instrument < kGauge && random_.Chance(0.3);
    const auto [place, is_first] = newest_.try_emplace({instrument, host, is_second}, 0);
    const size_t newest = std::exchange(place->second, points_.size());
    if (is_first || instrument >= kGauge || random_.Chance(0.2)) {
      const auto other = newest_.find({instrument, host, !is_second});
      point.process = BeginProcess(
          instrument, other == newest_.end() ? nullptr : points_[other->second].process);
      if (!is_first && instrument < kGauge) stage_->Hit(kRestarted);
    } else {
      point.process = points_[newest].process;
      point.values |= points_[newest].values;
      point.time_ms -= point.process->lag_ms;
      if (point.process->began_before_upgrade && IsUpgraded()) stage_->Hit(kUpgraded);
    }
    if (is_first) return Add(point);
    // The times of a stream ascend, and so do those of the gauges and samples of a host.
    point.time_ms = std::max(point.time_ms, points_[newest].time_ms + 1);
    if (!point.process->may_change_series && MayFall(instrument, set_backs_)) {
      stage_->Hit(kSetBack);
      const uint64_t step_ms = random_.Below(600);
      point.time_ms = points_[newest].time_ms - step_ms;
      point.process->lag_ms += step_ms;
      point.process->may_fall = true;
    }
    return Add(point);
  }

  // An idle process goes on reporting what it had at the fork, under the same identity.
  size_t MakePointOfFork(SentPoint point) {
    // From such a low baseline, values would count again.
    if (point.process->may_get_baseline()) return MakePoint(point.instrument);
    stage_->Hit(kForked);
    point.process->may_fall = true;
    point.time_ms = std::max(point.time_ms, stage_->clocks.TrueMs() - random_.Below(60));
    point.acknowledged = false;
    return Add(point);
  }

  bool MayBeRefused(size_t point) const {
    const Process& process = *points_[point].process;
    return process.may_fall || process.began_before_upgrade || process.may_change_series;
  }

  // Tells `answered` whether the answer is final. The limit of series may refuse points, and so may
  // a deletion, a fall and an upgrade.
  void Send(const std::vector<size_t>& chosen, const Stage::Tried& answered) {
    otlp::ExportMetricsServiceRequest request;
    prometheus::WriteRequest write;
    const bool has_samples = points_[chosen[0]].instrument >= kSamples;
    for (const size_t index : chosen) {
      const SentPoint& point = points_[index];
      const bool is_renamed = point.process->is_renamed && random_.Chance(0.5);
      if (is_renamed) stage_->Hit(point.process->has_gateways() ? kRelabelled : kRenamed);
      has_samples ? AddToWrite(point, &write) : AddToExport(point, is_renamed, &request);
      const auto overtakes = [&point](const SentPoint& other) {
        return other.acknowledged && other.process == point.process && other.values > point.values;
      };
      if (std::any_of(points_.begin(), points_.end(), overtakes)) stage_->Hit(kOvertaken);
    }
    const auto replied = [this, chosen, answered](const Reply& reply) {
      std::string refusal = reply.code == absl::StatusCode::kInvalidArgument ? reply.message : "";
      if (reply.ok())
        refusal =
            Parse<otlp::ExportMetricsServiceResponse>(reply.body).partial_success().error_message();
      if (!refusal.empty()) JudgeRefusal(chosen, refusal);
      if (reply.ok() && refusal.empty()) Acknowledge(chosen);
      answered(reply.ok() || !refusal.empty());
    };
    if (has_samples) return stage_->Call(Rpc::kRemoteStorageWritePrometheus, write, replied);
    stage_->Call(Rpc::kMetricsExport, request, replied);
  }

  void JudgeRefusal(const std::vector<size_t>& chosen, const std::string& refusal) {
    const auto any_has = [&](bool Process::*trait) {
      return std::ranges::any_of(chosen, [&](size_t one) { return points_[one].process->*trait; });
    };
    if (absl::StrContains(refusal, "the series is new")) return;
    if (absl::StrContains(refusal, "forked") && any_has(&Process::may_fall))
      return stage_->Hit(kFallRefused);
    const bool may_be_left_out = values_[points_[chosen[0]].instrument].has_deletions() ||
                                 any_has(&Process::began_before_upgrade) ||
                                 any_has(&Process::may_change_series);
    if (!may_be_left_out || !absl::StrContains(refusal, "are deleted"))
      stage_->Violate("Errors", refusal);
  }

  void Acknowledge(const std::vector<size_t>& chosen) {
    for (const size_t index : chosen) {
      SentPoint& point = points_[index];
      if (std::exchange(point.acknowledged, true) && !stage_->ending) stage_->Hit(kSentAgain);
      if (point.process->may_get_baseline()) continue;
      values_[point.instrument].Acknowledge(point.values, ++moment_);
    }
  }

  void Delete(Instrument instrument, const Then& done) {
    const int host = static_cast<int>(random_.Below(hosts_));
    timeseries::v1::DeleteSeriesRequest request;
    request.set_collection(kSendersCollection);
    request.set_metric(kMetricNames[instrument]);
    timeseries::v1::Condition* const condition = request.add_conditions();
    condition->set_label("host");
    condition->add_values(absl::StrCat(host));
    const size_t deletion = values_[instrument].BeginDeletion(host, ++moment_);
    GoOnDeleting(request, [this, instrument, deletion, done](bool succeeded) {
      if (succeeded) values_[instrument].EndDeletion(deletion, ++moment_);
      done();
    });
  }

  void GoOnDeleting(const timeseries::v1::DeleteSeriesRequest& request, const Stage::Tried& ended) {
    stage_->Call(Rpc::kTimeseriesDeleteSeries, request,
                 [this, next = request, ended](const Reply& reply) mutable {
                   if (!reply.ok()) return ended(false);
                   const auto response = Parse<timeseries::v1::DeleteSeriesResponse>(reply.body);
                   if (response.series() > 0) stage_->Hit(kSeriesDeleted);
                   if (response.next_page_token().empty()) return ended(true);
                   next.set_page_token(response.next_page_token());
                   GoOnDeleting(next, ended);
                 });
  }

  static timeseries::v1::QueryRequest QueryOf(Instrument instrument) {
    timeseries::v1::QueryRequest query;
    query.set_collection(kSendersCollection);
    query.set_metric(kMetricNames[instrument]);
    query.add_quantiles(0.5);
    return query;
  }

  void Read(Instrument instrument, Then done) {
    if (instrument == kNatives || (instrument == kSamples && random_.Chance(0.5)))
      return ReadBack(instrument, std::move(done));
    stage_->Call(Rpc::kTimeseriesQuery, QueryOf(instrument),
                 [this, instrument, asked = ++moment_, done = std::move(done)](const Reply& reply) {
                   CheckAnswer(instrument, reply, asked);
                   done();
                 });
  }

  void QueryAll() {
    for (const Instrument instrument : instruments_) {
      const uint64_t asked = ++moment_;
      if (instrument == kNatives) {
        CheckReadBack(instrument,
                      stage_->Demand(Rpc::kRemoteStorageReadPrometheus, RemoteReadOf(instrument)),
                      asked);
      } else {
        CheckAnswer(instrument, stage_->Demand(Rpc::kTimeseriesQuery, QueryOf(instrument)), asked);
      }
    }
  }

  void CheckAnswer(Instrument instrument, const Reply& reply, uint64_t asked) {
    if (!reply.ok() || stage_->Failed()) return;
    timeseries::v1::QueryResponse all;
    for (const absl::Cord& page : reply.pages) all.MergeFrom(Parse<decltype(all)>(page));
    if (all.points_size() > 1) return Expect(instrument, "one group has several points");
    const timeseries::v1::Point point =
        all.points().empty() ? timeseries::v1::Point() : all.points(0);
    const SentValues& values = values_[instrument];
    Expect(instrument, values.CheckPoint(point, instrument == kCounter, asked));
    if (instrument < kGauge) return;
    if (point.total_series() > 1) stage_->Hit(kTotalRead);
    const SentValues::Set total = values.TotalOf(static_cast<uint64_t>(point.histogram().sum()));
    if (point.total() != static_cast<double>(total))
      Expect(instrument, absl::StrCat("the total is ", point.total(), " instead of ", total));
  }

  prometheus::ReadRequest RemoteReadOf(Instrument instrument) const {
    prometheus::ReadRequest request;
    prometheus::Query* const query = request.add_queries();
    query->set_start_timestamp_ms(static_cast<int64_t>(stage_->clocks.TrueMs()) - 600'000);
    query->set_end_timestamp_ms(static_cast<int64_t>(stage_->clocks.TrueMs()) + 60'000);
    prometheus::LabelMatcher* const matcher = query->add_matchers();
    matcher->set_name("__name__");
    matcher->set_value(kMetricNames[instrument]);
    return request;
  }

  void ReadBack(Instrument instrument, Then done) {
    stage_->Call(Rpc::kRemoteStorageReadPrometheus, RemoteReadOf(instrument),
                 [this, instrument, asked = ++moment_, done = std::move(done)](const Reply& reply) {
                   CheckReadBack(instrument, reply, asked);
                   done();
                 });
  }

  void CheckReadBack(Instrument instrument, const Reply& reply, uint64_t asked) {
    if (!reply.ok() || stage_->Failed()) return;
    const auto response = Parse<prometheus::ReadResponse>(reply.body);
    SentValues::Set found = 0;
    for (const prometheus::TimeSeries& series : response.results(0).timeseries()) {
      const auto take = [&](const auto& is_it) {
        for (const size_t index : points_of_[instrument]) {
          const SentPoint& sent = points_[index];
          if ((found & sent.values) != 0 || series.labels(1).value() != absl::StrCat(sent.host) ||
              !is_it(sent)) {
            continue;
          }
          found |= sent.values;
          return stage_->Hit(instrument == kSamples ? kSamplesRead : kNativesRead);
        }
        Expect(instrument, "a point was not sent so, or comes twice");
      };
      for (const prometheus::Sample& sample : series.samples()) {
        take([&sample](const SentPoint& sent) {
          return static_cast<double>(sent.values) == sample.value() &&
                 static_cast<int64_t>(sent.time_ms) == sample.timestamp();
        });
      }
      for (const prometheus::Histogram& histogram : series.histograms()) {
        take([&histogram](const SentPoint& sent) {
          return NativeOf(sent).SerializeAsString() == histogram.SerializeAsString();
        });
      }
    }
    Expect(instrument, values_[instrument].CheckSet(found, asked));
  }

  Stage* const stage_;
  Random& random_;
  const int64_t hosts_;
  const int64_t repeats_;    // This many tenths of the points are earlier ones.
  const int64_t deletions_;  // This is the weight of an action.
  const int64_t late_;       // This many tenths of the points may be old.
  const int64_t renames_;    // So many tenths of the processes pass a Collector that renames them.
  const int64_t twins_;      // This many tenths of the processes have the start of another.
  const int64_t forks_;      // This many tenths of the totals come from an idle fork.
  const int64_t set_backs_;  // A clock is set back before so many tenths of the totals.
  const bool has_short_leases_;
  std::array<Instrument, 2> instruments_{};
  uint64_t moment_ = 0;
  std::array<SentValues, kInstruments> values_;
  std::deque<Process> processes_;
  std::vector<SentPoint> points_;
  std::array<std::vector<size_t>, kInstruments> points_of_;
  // The newest point of each instrument, host, and one of the host's two processes.
  std::map<std::tuple<Instrument, int, bool>, size_t> newest_;
};

}  // namespace

// It runs with the limits that the workload `timeseries` draws.
WorkloadKind SendersWorkload() {
  WorkloadKind kind{
      "senders",
      {kRestarted, kOvertaken, kSentAgain, kRenamed, kRelabelled, kTwins, kForked, kSetBack,
       kFallRefused, kUpgraded, kSeriesDeleted, kTotalRead, kSamplesRead, kNativesRead}};
  kind.make = [](Stage* stage) -> std::unique_ptr<Workload> {
    return std::make_unique<Senders>(stage);
  };
  return kind;
}

}  // namespace rasputin::sim::collections
