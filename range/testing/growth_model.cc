// See growth_model.h.

#include "range/testing/growth_model.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "range/load/split_decider.h"
#include "range/types/descriptor.h"
#include "range/types/headroom.h"

namespace rasputin::range {
namespace {

constexpr uint64_t kModelCollection = 5;
constexpr uint64_t kModelGiB = uint64_t{1} << 30;

std::string KeyOfPlace(size_t index) {
  return absl::StrCat(CollectionPrefix(kModelCollection), 1'000'000 + index);
}

}  // namespace

GrowthModel::GrowthModel(uint64_t seed) : random_(seed) { rules.size_max_bytes = 8 * kModelGiB; }

double GrowthModel::Draw(double least, double most) {
  return least + (most - least) * static_cast<double>(random_() % 1001) / 1000;
}

void GrowthModel::Cut(uint64_t bytes, uint64_t ranges) {
  total_bytes_ = static_cast<double>(bytes);
  ranges_.clear();
  for (uint64_t i = 0; i < ranges; ++i) {
    ranges_.push_back({total_bytes_ / static_cast<double>(ranges), i % stores, i % stores});
  }
}

void GrowthModel::Fill(uint64_t bytes, bool ascending) {
  const auto wanted = static_cast<double>(bytes);
  while (total_bytes_ < wanted) {
    const double step = std::min(wanted - total_bytes_, 1e7 + total_bytes_ / 100);
    if (ascending || total_bytes_ == 0) {
      ranges_.back().bytes += step;
    } else {
      for (Range& range : ranges_) range.bytes *= 1 + step / total_bytes_;
    }
    total_bytes_ += step;
    Round();
  }
}

void GrowthModel::AddStore() {
  for (Range& range : ranges_) range.first_store = std::min(range.first_store, stores - 3);
  ranges_.front().leader = ranges_.front().first_store = stores++;
}

bool GrowthModel::Settle() {
  for (int round = 0, calm = 0; round < 1000; ++round) {
    calm = Round() == 0 ? calm + 1 : 0;
    if (calm == 20) return true;
  }
  return false;
}

uint64_t GrowthModel::Round() {
  ++rounds;
  const uint64_t before = splits + merges;
  const uint64_t known_ranges = ranges();
  for (uint64_t store = 0; store < stores; ++store) {
    processors_[store].set_used_cores(Draw(saturation_min, saturation_max));
    processors_[store].set_spare_cores(1 - processors_[store].used_cores());
    last_minutes_[store].push_back(processors_[store]);
    if (last_minutes_[store].size() > 60) last_minutes_[store].pop_front();
  }
  for (uint64_t store = 0; store < stores; ++store) {
    const RangeReview common = BeginReview(store, known_ranges);
    SplitSome(store, common);
    MergeOne(store, common);
  }
  return splits + merges - before;
}

RangeDescriptor GrowthModel::Describe(size_t index) const {
  RangeDescriptor range;
  range.set_range_id(10 + index);
  range.set_collection_id(kModelCollection);
  range.set_start_key(KeyOfPlace(index));
  range.set_end_key(KeyOfPlace(index + 1));
  for (uint64_t i = 0; i < 3; ++i) {
    type::v1::ReplicaDescriptor* replica = range.add_replicas();
    replica->set_replica_id(1 + i);
    replica->set_store_id(1 + (ranges_[index].first_store + i) % stores);
  }
  return range;
}

type::v1::RangeLoad GrowthModel::Measure(size_t index, const LedLoad& store) {
  const double bytes = ranges_[index].bytes;
  const double requests = requests_per_second * bytes / total_bytes_;
  type::v1::RangeLoad load;
  load.set_size_bytes(static_cast<uint64_t>(bytes * Draw(1 - size_error, 1 + size_error)));
  load.set_writes_per_second(writes ? requests : 0);
  load.set_reads_per_second(writes ? 0 : requests);
  load.set_store_share(requests / std::max(1.0, store.requests_per_second));
  load.set_age_seconds(3600);
  load.set_observed_seconds(300);
  return load;
}

LedLoad GrowthModel::LoadOf(uint64_t store) const {
  double bytes = 0;
  for (const Range& range : ranges_) bytes += range.leader == store ? range.bytes : 0;
  return {.requests_per_second = requests_per_second * bytes / total_bytes_};
}

const type::v1::ProcessorLoad* GrowthModel::PeakOf(uint64_t store) const {
  return &*std::ranges::max_element(last_minutes_.at(store), {},
                                    [](const auto& load) { return load.used_cores(); });
}

RangeReview GrowthModel::BeginReview(uint64_t store, uint64_t known_ranges) const {
  uint64_t held = other_ranges;
  for (const Range& range : ranges_) held += (store + stores - range.first_store) % stores < 3;
  RangeReview review;
  SetThresholds(rules, {}, grows ? CollectionSpread{known_ranges, 3, stores} : CollectionSpread(),
                held, &review);
  review.store_load = LoadOf(store);
  return review;
}

void GrowthModel::SplitSome(uint64_t store, const RangeReview& common) {
  const StoreStrain strain = {IsNearLimit(processors_[store]),
                              Relieves(processors_[store], processors_[(store + 1) % stores]), "-"};
  const auto threshold = static_cast<double>(common.thresholds.size_bytes());
  const uint64_t splits_max = splits + 4;
  for (size_t i = 0; i < ranges_.size() && splits < splits_max; ++i) {
    if (ranges_[i].leader != store) continue;
    if (!strain.relievable && ranges_[i].bytes < threshold / 2) continue;  // This saves time.
    const RangeDescriptor descriptor = Describe(i);
    const type::v1::RangeLoad load = Measure(i, common.store_load);
    std::vector<KeySample> samples(1);
    samples[0].key = descriptor.start_key() + "m";
    samples[0].left = samples[0].right = 500;
    SplitInput input;
    input.descriptor = &descriptor;
    input.size_bytes = load.size_bytes();
    input.samples = &samples;
    input.strain = &strain;
    input.recent = LoadRates{load.reads_per_second(), load.writes_per_second()};
    input.store_share = load.store_share();
    input.middle = [&samples] { return samples[0].key; };
    if (!DecideSplit(input, common.thresholds, rules).split) continue;
    Range right = ranges_[i];
    right.bytes *= Draw(0.45, 0.55);
    ranges_[i].bytes -= right.bytes;
    right.leader = (right.first_store + ++splits % 3) % stores;
    ranges_.insert(ranges_.begin() + static_cast<ptrdiff_t>(++i), right);
  }
}

void GrowthModel::MergeOne(uint64_t store, RangeReview review) {
  size_t& i = cursors_[store];
  for (size_t looks = 0; looks < ranges_.size(); ++looks, ++i) {
    i %= ranges_.size();
    if (i + 1 == ranges_.size() || ranges_[i].leader != store) continue;
    const Range right = ranges_[i + 1];
    review.descriptor = Describe(i);
    review.load = Measure(i, review.store_load);
    const MergeVerdict verdict =
        DecideMerge(review, Describe(i + 1), Measure(i + 1, LoadOf(right.leader)),
                    review.thresholds, {}, {false, PeakOf(store), PeakOf(right.leader)});
    if (!verdict.merge && !verdict.align) continue;
    if (verdict.align) copied_bytes += static_cast<uint64_t>(right.bytes);
    ranges_[i].bytes += right.bytes;
    ranges_.erase(ranges_.begin() + static_cast<ptrdiff_t>(i + 1));
    ++merges;
    return;
  }
}

std::string RunGrowth(uint64_t seed) {
  GrowthModel grown(seed);
  grown.size_error = 0.1;
  grown.Fill(64 * kModelGiB, /*ascending=*/false);
  if (!grown.Settle() || grown.merges > 4) return "Liveness: splits and merges undo each other";
  if (grown.ranges() > 40) return "Liveness: the data lies in many small ranges";

  GrowthModel joined(seed);
  joined.rules.small_size_bytes = 16 << 20;
  joined.Cut(128 * kModelGiB, 32);
  joined.AddStore();
  joined.Settle();
  if (joined.splits > 4) return "Liveness: a new store cuts up large ranges";

  GrowthModel strained(seed);
  strained.requests_per_second = 50'000;
  strained.saturation_min = strained.saturation_max = 1;
  strained.Cut(kModelGiB, 200);
  strained.Settle();
  if (strained.ranges() > 40) return "Liveness: the ranges that strain a store do not merge";

  GrowthModel unwritten(seed);
  unwritten.stores = 5;
  unwritten.Cut(16 * kModelGiB, 100);
  unwritten.Settle();
  return unwritten.copied_bytes == 0 ? "" : "Liveness: data that nobody writes is copied";
}

}  // namespace rasputin::range
