// See load_reviewer.h.

#include "range/review/load_reviewer.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <set>
#include <utility>

#include "kv/range_state/range_snapshot.h"
#include "kv/range_state/session_rows.h"
#include "kv/timeseries/series_rows.h"
#include "kv/types/survey.h"
#include "range/load/middle_key.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

using consensus::Duration;
using consensus::Instant;
using type::v1::RangeLoad;
using type::v1::SplitThresholds;

// A range's size is stale once 1/kSizeParts of the threshold was written or kSizeAge has passed.
// Placement relies on these sizes too, so the threshold's growth does not count here.
constexpr uint64_t kSizeParts = 16;
constexpr Duration kSizeAge = std::chrono::seconds(60);
// A small range would show a far too low size for that long. So a size is also stale after
// kGrownSizeAge, if more than 1/kGrownSizeParts of itself was written.
constexpr uint64_t kGrownSizeParts = 4;
constexpr Duration kGrownSizeAge = std::chrono::seconds(5);
// An oversized range refuses data for this long after a review.
constexpr Duration kFullFor = std::chrono::seconds(10);
// Limits the replicas looked at per quiet range that is wanted, since most may be followers.
constexpr size_t kLooksPerQuiet = 8;
// Ages beyond a year are all treated alike.
constexpr uint64_t kAgeMaxSeconds = 365 * 86400;

// Hashes bounds and term with FNV-1a. Measurements are valid only while both stay the same.
uint64_t IdentityOf(const RangeDescriptor& descriptor, consensus::Term term = {}) {
  uint64_t hash = 14695981039346656037u;
  const auto add = [&hash](uint64_t value) { hash = (hash ^ value) * 1099511628211u; };
  const std::string* const keys[] = {&descriptor.start_key(), &descriptor.end_key()};
  for (const std::string* key : keys) {
    add(key->size());
    for (const char c : *key) add(static_cast<uint8_t>(c));
  }
  add(term.value());
  return hash == 0 ? 1 : hash;
}

uint64_t WholeSeconds(Duration duration) {
  return static_cast<uint64_t>(
      std::max<int64_t>(0, std::chrono::duration_cast<std::chrono::seconds>(duration).count()));
}

struct ByRange {
  static uint64_t Id(const RangeReview& review) { return review.descriptor.range_id(); }
  static uint64_t Id(RangeId range) { return range.value(); }
  template <typename A, typename B>
  bool operator()(const A& a, const B& b) const {
    return Id(a) < Id(b);
  }
};

void SetRates(const LoadRates& rates, RangeLoad* load) {
  load->set_reads_per_second(rates.reads);
  load->set_writes_per_second(rates.writes);
  load->set_read_bytes_per_second(rates.read_bytes);
  load->set_written_bytes_per_second(rates.written_bytes);
  load->set_cpu_cores(rates.cpu_cores);
}

void SetPeaks(const LoadPeaks& peaks, RangeLoad* load) {
  load->set_peak_requests_per_second(peaks.requests);
  load->set_peak_read_bytes_per_second(peaks.read_bytes);
  load->set_peak_written_bytes_per_second(peaks.written_bytes);
  load->set_peak_cpu_cores(peaks.cpu_cores);
}

// Raises rates and peaks to the load from before a merge, for as long as a meter would remember
// that load. Returns false once it has expired.
bool TakeCarried(Instant now, const CarriedLoad& carried, LoadRates* rates, LoadPeaks* peaks) {
  if (now >= carried.merged + std::chrono::seconds(LoadWindow::kPeakSeconds)) return false;
  peaks->requests = std::max(peaks->requests, carried.peaks.requests);
  peaks->read_bytes = std::max(peaks->read_bytes, carried.peaks.read_bytes);
  peaks->written_bytes = std::max(peaks->written_bytes, carried.peaks.written_bytes);
  peaks->cpu_cores = std::max(peaks->cpu_cores, carried.peaks.cpu_cores);
  if (now >= carried.merged + std::chrono::seconds(LoadWindow::kSeconds)) return true;
  rates->reads = std::max(rates->reads, carried.rates.reads);
  rates->writes = std::max(rates->writes, carried.rates.writes);
  rates->read_bytes = std::max(rates->read_bytes, carried.rates.read_bytes);
  rates->written_bytes = std::max(rates->written_bytes, carried.rates.written_bytes);
  rates->cpu_cores = std::max(rates->cpu_cores, carried.rates.cpu_cores);
  return true;
}

LoadRates RatesOf(Instant now, RangeMeter* meter, LoadPeaks* peaks) {
  LoadRates rates = meter->window.Mean(now);
  *peaks = meter->window.Peaks(now);
  std::unique_ptr<CarriedLoad>& carried = meter->carried;
  if (carried != nullptr && !TakeCarried(now, *carried, &rates, peaks)) carried.reset();
  return rates;
}

// A damaged count is left to the next command, which stops the store.
uint64_t SeriesOf(const Replica& replica, const kv::Engine& engine) {
  if (replica.descriptor().collection_type() != type::v1::COLLECTION_TYPE_TIMESERIES) return 0;
  const kv::RangeScope& scope = replica.scope();
  return kv::DecodeSeriesCount(scope, engine.Get(kv::SeriesCountKey(scope))).value_or(0);
}

double Part(double part, double all) { return all > 0 ? std::min(1.0, part / all) : 0; }

double ShareOf(const LoadRates& range, const LoadRates& store) {
  return std::max(Part(range.requests(), store.requests()), Part(range.cpu_cores, store.cpu_cores));
}

// See RangeLoad.store_share.
double HighestShareOf(Instant now, const RangeLoad& range, LoadWindow* store) {
  const LoadRates mean = store->Mean(now);
  const LoadPeaks peaks = store->Peaks(now);
  return std::max({Part(range.reads_per_second() + range.writes_per_second(), mean.requests()),
                   Part(range.cpu_cores(), mean.cpu_cores),
                   Part(range.peak_requests_per_second(), peaks.requests),
                   Part(range.peak_cpu_cores(), peaks.cpu_cores)});
}

}  // namespace

LoadReviewer::LoadReviewer(const StoreOptions* options, const kv::Engine* engine,
                           const consensus::log::SharedLog* log, LoadBook* loads,
                           const ReplicaTable* replicas)
    : options_(options), engine_(engine), log_(log), loads_(loads), replicas_(replicas) {}

std::vector<RangeReview> LoadReviewer::ReviewRanges(const ClockReading& now,
                                                    const ReviewOptions& options, bool* more) {
  if (!reviewed_last_.IsSet()) {
    collection_thresholds_ = options.thresholds;
    spreads_ = options.spreads;
    strain_ = options.strain;
  }
  std::vector<RangeReview> reviews;
  size_t splits = 0;
  const auto review_replica = [&](Replica* replica) {
    RangeReview review = Review(now, splits >= options.splits_max, replica);
    if (review.split.split) {
      ++splits;
      loads_->MeterOf(now.boot, replica->range(), &replica->load())->split_proposed = now.boot;
    }
    if (options.refuse_growth) RefuseGrowth(now, review, replica);
    if (replica->load().meter != nullptr) replica->load().meter->active = false;
    return review;
  };
  for (Replica* replica : NextWithLoad(now, options.ranges_max)) {
    const bool was_active = replica->load().meter->active;
    RangeReview review = review_replica(replica);
    if (was_active || !review.split.reason.empty()) reviews.push_back(std::move(review));
  }
  if (more != nullptr) *more = reviewed_last_.IsSet();
  if (reviewed_last_.IsSet()) return reviews;
  const size_t busy = reviews.size();  // These are sorted by range id.
  for (Replica* replica : NextWithoutLoad(now, options.quiet_max)) {
    const bool reviewed =
        std::binary_search(reviews.begin(), reviews.begin() + static_cast<ptrdiff_t>(busy),
                           replica->range(), ByRange());
    if (!reviewed) reviews.push_back(review_replica(replica));
  }
  std::sort(reviews.begin(), reviews.end(), ByRange());
  return reviews;
}

std::optional<RangeReview> LoadReviewer::DescribeLoad(const ClockReading& now, RangeId range,
                                                      bool briefly) {
  Replica* replica = replicas_->Find(range);
  if (replica == nullptr || !FollowLeadership(now, replica)) return std::nullopt;
  if (!briefly || replica->load().size_bytes == 0) RefreshSize(now, replica);
  RangeReview review = BeginReview(now, *replica);
  review.load = LoadOf(now, replica);
  review.load.set_store_share(HighestShareOf(now.boot, review.load, &loads_->total()));
  review.split = DecideSplit(SplitInputOf(now, replica), review.thresholds, options_->split);
  RangeMeter* meter = replica->load().meter.get();
  if (meter != nullptr) review.hot_keys = meter->hot_keys.Hottest(now.boot);
  if (!briefly && meter != nullptr)
    review.operations = meter->histograms.Export(replica->scope().item_type != nullptr);
  return review;
}

// An idle meter is kept as long as a peak counts, so the carried load is not freed too early.
void LoadReviewer::CarryLoad(const ClockReading& now, const RangeDescriptor& merged,
                             const RangeLoad& before) {
  Replica* replica = replicas_->Find(RangeId(merged.range_id()));
  if (replica == nullptr || replica->descriptor().generation() != merged.generation()) return;
  if (!FollowLeadership(now, replica)) return;
  RangeLoadState& load = replica->load();
  const auto ago = [&now](uint64_t seconds) {
    return now.boot - std::chrono::seconds(static_cast<int64_t>(std::min(seconds, kAgeMaxSeconds)));
  };
  load.bounds_since = std::min(load.bounds_since, ago(before.age_seconds()));
  load.since = std::min(load.since, ago(before.observed_seconds()));
  std::unique_ptr<CarriedLoad>& carried =
      loads_->MeterOf(now.boot, replica->range(), &load)->carried;
  carried = std::make_unique<CarriedLoad>();
  carried->rates = {before.reads_per_second(), before.writes_per_second(),
                    before.read_bytes_per_second(), before.written_bytes_per_second(),
                    before.cpu_cores()};
  carried->peaks = {before.peak_requests_per_second(), before.peak_read_bytes_per_second(),
                    before.peak_written_bytes_per_second(), before.peak_cpu_cores()};
  carried->merged = now.boot;
}

std::vector<RangeLoad> LoadReviewer::ListLoads(const ClockReading& now, size_t max) {
  struct Busy {
    double requests;
    Replica* replica;
    bool operator<(const Busy& other) const {
      if (requests != other.requests) return requests > other.requests;
      return replica->range() < other.replica->range();
    }
  };
  std::vector<Busy> busy;
  for (const RangeId range : loads_->metered()) {
    Replica* replica = replicas_->Find(range);
    if (!HasLoad(now, replica)) continue;  // The next review removes it.
    LoadPeaks peaks;
    busy.push_back({RatesOf(now.boot, replica->load().meter.get(), &peaks).requests(), replica});
  }
  if (busy.size() > max) {
    std::nth_element(busy.begin(), busy.begin() + static_cast<ptrdiff_t>(max), busy.end());
    busy.resize(max);
  }
  std::sort(busy.begin(), busy.end());
  std::vector<RangeLoad> loads;
  loads.reserve(busy.size());
  for (const Busy& one : busy) loads.push_back(LoadOf(now, one.replica));
  return loads;
}

RangeLoad LoadReviewer::TotalLoad(const ClockReading& now) {
  RangeLoad load;
  LoadWindow& total = loads_->total();
  SetRates(total.Mean(now.boot), &load);
  SetPeaks(total.Peaks(now.boot), &load);
  load.set_turn_cores(loads_->turns().Sustained(now.boot, 2).value_or(LoadRates()).cpu_cores);
  load.set_observed_seconds(static_cast<uint64_t>(total.ObservedSeconds(now.boot)));
  load.set_size_bytes(engine_->ApproximateBytes("", "") +
                      log_->stats().segments * options_->log_segment_bytes);
  return load;
}

void LoadReviewer::OnTurnCpu(const ClockReading& now, Duration cpu) {
  loads_->OnTurnCpu(now.boot, cpu, [this](RangeId range) {
    Replica* replica = replicas_->Find(range);
    return replica == nullptr ? nullptr : &replica->load();
  });
}

bool LoadReviewer::FollowLeadership(const ClockReading& now, Replica* replica) {
  RangeLoadState& load = replica->load();
  const uint64_t bounds = IdentityOf(replica->descriptor());
  if (std::exchange(load.bounds, bounds) != bounds) load.bounds_since = now.boot;
  if (!replicas_->Leads(replica->range())) {
    load.meter.reset();
    load.identity = load.size_bytes = load.data_bytes = 0;
    load.size_measured = false;
    return false;
  }
  const uint64_t identity = IdentityOf(replica->descriptor(), replica->group().core().term());
  if (load.identity == identity) return true;
  // At the first look the meter is kept, because it was started under this leadership.
  if (load.identity != 0) load.meter.reset();
  load.identity = identity;
  load.since = now.boot;
  load.size_bytes = load.data_bytes = 0;
  load.size_measured = false;
  return true;
}

RangeReview LoadReviewer::BeginReview(const ClockReading& now, const Replica& replica) {
  RangeReview review;
  review.descriptor = replica.descriptor();
  const auto own = collection_thresholds_.find(review.descriptor.collection_id());
  const auto spread = spreads_.find(review.descriptor.collection_id());
  const uint64_t user_ranges =
      replicas_->all().size() - replicas_->all().count(RangeId(kMetaRangeId));
  SetThresholds(
      options_->split, own == collection_thresholds_.end() ? SplitThresholds() : own->second,
      spread == spreads_.end() ? CollectionSpread() : spread->second, user_ranges, &review);
  const LoadRates mean = loads_->total().Mean(now.boot);
  const LoadPeaks peaks = loads_->total().Peaks(now.boot);
  review.store_load = {mean.requests(), mean.cpu_cores, peaks.requests, peaks.cpu_cores};
  return review;
}

void LoadReviewer::RefreshSizeIfStale(const ClockReading& now, const RangeReview& review,
                                      Replica* replica) {
  RangeMeter* meter = replica->load().meter.get();
  const bool known = meter != nullptr && meter->size_asked != Instant::min();
  const uint64_t threshold = std::min(review.thresholds.size_bytes(), review.base_threshold_bytes);
  if (known && replica->load().size_measured && meter->bytes_since < threshold / kSizeParts) {
    const bool grown = meter->bytes_since > replica->load().size_bytes / kGrownSizeParts;
    if (now.boot < meter->size_asked + (grown ? kGrownSizeAge : kSizeAge)) return;
  }
  RefreshSize(now, replica);
}

void LoadReviewer::RefreshSize(const ClockReading& now, Replica* replica) {
  const RangeDescriptor& descriptor = replica->descriptor();
  const std::vector<kv::KeySpan> spans =
      kv::SpansOf({descriptor.range_id(), descriptor.start_key(), descriptor.end_key()});
  const kv::KeySpan sessions = kv::SessionSpan(descriptor.range_id());
  replica->load().data_bytes = engine_->ApproximateBytes(spans[0].begin, spans[0].end);
  replica->load().size_bytes =
      replica->load().data_bytes + engine_->ApproximateBytes(sessions.begin, sessions.end);
  replica->load().size_measured = true;
  RangeMeter* meter = replica->load().meter.get();
  if (meter == nullptr) return;
  meter->bytes_since = 0;
  meter->size_asked = now.boot;
}

RangeLoad LoadReviewer::LoadOf(const ClockReading& now, Replica* replica) {
  RangeLoadState& state = replica->load();
  RangeLoad load;
  load.set_range_id(replica->range().value());
  load.set_size_bytes(state.size_bytes);
  load.set_size_unknown(!state.KnowsSize());
  load.set_series(SeriesOf(*replica, *engine_));
  load.set_age_seconds(WholeSeconds(now.boot - state.bounds_since));
  load.set_observed_seconds(
      std::min<uint64_t>(WholeSeconds(now.boot - state.since), LoadWindow::kPeakSeconds));
  if (state.meter == nullptr) return load;
  LoadPeaks peaks;
  SetRates(RatesOf(now.boot, state.meter.get(), &peaks), &load);
  SetPeaks(peaks, &load);
  const std::vector<type::v1::HotKey> hot = state.meter->hot_keys.Hottest(now.boot);
  if (!hot.empty()) load.set_hot_share(hot.front().share());
  return load;
}

RangeReview LoadReviewer::Review(const ClockReading& now, bool must_wait, Replica* replica) {
  RangeReview review = BeginReview(now, *replica);
  RefreshSizeIfStale(now, review, replica);
  review.load = LoadOf(now, replica);
  SplitInput input = SplitInputOf(now, replica);
  input.must_wait = must_wait;
  // A search that finds nothing is an attempt, too: it is not repeated each second.
  input.middle = [this, &now, replica] {
    std::optional<std::string> key = FindMiddle(now, replica);
    RangeMeter* meter = replica->load().meter.get();
    if (!key.has_value() && meter != nullptr) meter->split_proposed = now.boot;
    return key;
  };
  review.split = DecideSplit(input, review.thresholds, options_->split);
  return review;
}

SplitInput LoadReviewer::SplitInputOf(const ClockReading& now, Replica* replica) const {
  RangeMeter* meter = replica->load().meter.get();
  SplitInput input;
  input.descriptor = &replica->descriptor();
  input.size_bytes = replica->load().data_bytes;
  input.series = SeriesOf(*replica, *engine_);
  if (meter == nullptr) return input;
  if (replica->scope().item_type != nullptr) {
    input.round = [replica](const std::string& key) { return replica->RoundSplitKey(key); };
  }
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(options_->split.sustained);
  input.sustained = meter->window.Sustained(
      now.boot, std::clamp<int64_t>(seconds.count(), 2, LoadWindow::kSeconds));
  const int64_t half = std::clamp<int64_t>(seconds.count() / 2, 2, LoadWindow::kSeconds);
  input.strain = &strain_;
  input.recent = meter->window.Sustained(now.boot, half);
  input.store_share = ShareOf(input.recent.value_or(LoadRates()),
                              loads_->total().Sustained(now.boot, half).value_or(LoadRates()));
  input.samples = &meter->keys.samples();
  std::vector<type::v1::HotKey> hot = meter->hot_keys.Hottest(now.boot);
  if (!hot.empty()) input.hottest = std::move(hot.front());
  input.bytes_before = [this, replica](const std::string& key) {
    const kv::KeySpan data = kv::SpansOf({0, replica->descriptor().start_key(), key})[0];
    return engine_->ApproximateBytes(data.begin, data.end);
  };
  if (meter->split_proposed.has_value()) input.since_attempt = now.boot - *meter->split_proposed;
  return input;
}

std::optional<std::string> LoadReviewer::FindMiddle(const ClockReading& now, Replica* replica) {
  const RangeDescriptor& descriptor = replica->descriptor();
  std::optional<std::string> key = MiddleKey(descriptor, *engine_);
  const auto is_legal = [&] {
    return key.has_value() && ValidateSplit(descriptor, *key, descriptor.collection_id()).ok();
  };
  if (is_legal()) key = replica->RoundSplitKey(*key);
  if (!is_legal()) key.reset();
  if (RangeMeter* meter = replica->load().meter.get(); meter != nullptr) {
    meter->searched = now.boot;
    meter->indivisible = !key.has_value();
  }
  return key;
}

// The refusal expires unless a review renews it, because a range that nobody splits must be able to
// grow. So must a range that cannot be split because it holds one row.
void LoadReviewer::RefuseGrowth(const ClockReading& now, const RangeReview& review,
                                Replica* replica) {
  RangeMeter* meter = replica->load().meter.get();
  if (meter == nullptr || replica->range().value() == kMetaRangeId) return;
  if (kv::IsNeverSplit(replica->descriptor().collection_type())) return;  // [E-17]
  const uint64_t size_bytes = replica->load().data_bytes;
  // The lower threshold of a small database refuses nothing.
  meter->cap.Follow(size_bytes,
                    std::max(review.thresholds.size_bytes(), review.base_threshold_bytes));
  meter->full_until = Instant::min();
  if (size_bytes <= meter->cap.bytes()) return;
  // A merge forbids every split key, so a search now would wrongly find the data indivisible.
  if (replica->descriptor().has_merge() || replica->descriptor().has_frozen_by()) return;
  const bool known =
      meter->searched.has_value() && now.boot < *meter->searched + options_->split.pause;
  if (!known) FindMiddle(now, replica);
  if (!meter->indivisible) meter->full_until = now.boot + kFullFor;
}

bool LoadReviewer::HasLoad(const ClockReading& now, Replica* replica) {
  if (replica == nullptr || !FollowLeadership(now, replica)) return false;
  std::unique_ptr<RangeMeter>& meter = replica->load().meter;
  if (meter != nullptr && now.boot >= meter->last_request + LoadBook::kIdleAfter) meter.reset();
  return meter != nullptr;
}

std::vector<Replica*> LoadReviewer::NextWithLoad(const ClockReading& now, size_t max) {
  std::set<RangeId>& metered = loads_->metered();
  std::vector<Replica*> next;
  auto it = metered.upper_bound(reviewed_last_);
  for (; it != metered.end() && max > 0; --max) {
    reviewed_last_ = *it;
    Replica* replica = replicas_->Find(*it);
    if (HasLoad(now, replica)) {
      next.push_back(replica);
      ++it;
    } else {
      it = metered.erase(it);
    }
  }
  if (it == metered.end()) reviewed_last_ = RangeId();
  return next;
}

std::vector<Replica*> LoadReviewer::NextWithoutLoad(const ClockReading& now, size_t max) {
  std::vector<Replica*> next;
  size_t looks = std::min(replicas_->all().size(), max * kLooksPerQuiet);
  auto it = replicas_->all().upper_bound(quiet_last_);
  for (; looks > 0 && next.size() < max; --looks) {
    if (it == replicas_->all().end()) it = replicas_->all().begin();
    Replica* replica = it->second.get();
    quiet_last_ = it->first;
    ++it;
    if (FollowLeadership(now, replica)) next.push_back(replica);
  }
  return next;
}

}  // namespace rasputin::range
