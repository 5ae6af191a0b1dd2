// See load_book.h.

#include "range/load/load_book.h"

#include <algorithm>
#include <string>
#include <vector>

#include "kv/pairs/batch_key.h"
#include "range/load/request_keys.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

// A store samples about so many keys a second at most, however many ranges share its load.
constexpr double kSamplesPerSecond = 4096;
// The histograms of a range take at least one of so many answers.
constexpr uint32_t kAnswerStrideMax = 16;

// The directory is served like any other range.
bool IsLoad(kv::Operation operation) {
  return kv::IsOfClients(operation) || kv::FamilyOf(operation) == kv::Family::kMeta;
}

}  // namespace

void LoadBook::Sample(consensus::Instant now, const RequestWork& work, float weight,
                      RangeMeter* meter) {
  if (work.batch == nullptr) {
    meter->keys.Observe(work.first_key, work.last_key);
    // Subscribers and watchers ask once for each change, which would halve the share of its key.
    const bool follows = kv::HasTrait(work.operation, kv::Trait::kFeed) ||
                         kv::HasTrait(work.operation, kv::Trait::kAwaitsNews);
    if (work.body == nullptr || follows) return;
    return meter->hot_keys.Observe(now, weight,
                                   KeysOfRequest(work.collection_type, work.operation,
                                                 work.first_key, *work.body, &key_draw_));
  }
  // A batch is divided among the halves of a split, so its bounds say nothing about where to split.
  std::string key(work.first_key.substr(0, work.first_key.size() - UserKey(work.first_key).size()));
  bool writes = false;
  if (!kv::AppendBatchKey(*work.batch, meter->keys.Draw(work.operations), &key, &writes)) return;
  meter->keys.Observe(key, key);
  meter->hot_keys.Observe(now, weight, KeysOfRow(work.collection_type, key, writes));
}

RangeMeter* LoadBook::MeterOf(consensus::Instant now, consensus::RangeId range,
                              RangeLoadState* load) {
  if (load->meter == nullptr) {
    load->meter = std::make_unique<RangeMeter>(now, seed_ * 1000003 + range.value());
    metered_.insert(range);
  }
  return load->meter.get();
}

RangeMeter* LoadBook::Count(consensus::Instant now, consensus::RangeId range,
                            const LoadCounts& counts, RangeLoadState* load) {
  if (now >= stride_until_) {
    stride_min_ = 1 + static_cast<uint32_t>(total_.Mean(now).requests() / kSamplesPerSecond);
    stride_until_ = now + std::chrono::seconds(1);
  }
  total_.Add(now, counts);
  RangeMeter* meter = MeterOf(now, range, load);
  meter->window.Add(now, counts);
  meter->last_request = std::max(meter->last_request, now);
  meter->active = true;
  Tally(range, counts, meter);
  return meter;
}

void LoadBook::Tally(consensus::RangeId range, const LoadCounts& counts, RangeMeter* meter) {
  if (meter->tally_index >= tallies_.size() || tallies_[meter->tally_index].range != range) {
    meter->tally_index = tallies_.size();
    tallies_.push_back({range});
  }
  RangeTally& tally = tallies_[meter->tally_index];
  tally.reads += counts.reads;
  tally.writes += counts.writes;
  tally.read_bytes += counts.read_bytes;
  tally.written_bytes += counts.written_bytes;
}

// The key is observed once however many reads it stands for, or it would look like a hot key.
void LoadBook::OnDirectReads(consensus::Instant now, consensus::RangeId range,
                             const DirectReadWork& work, RangeLoadState* load) {
  if (work.reads == 0) return;
  LoadCounts counts;
  counts.reads = work.reads;
  counts.read_bytes = work.bytes;
  counts.cpu_ns = static_cast<uint64_t>(std::max<int64_t>(0, work.cpu.count()));
  RangeMeter* meter = Count(now, range, counts, load);
  const uint32_t wanted = work.key.empty() ? 0 : meter->keys.Wants(now, work.reads, stride_min_);
  if (wanted > 0) {
    meter->keys.Observe(work.key, work.end_key.empty() ? work.key : work.end_key);
    std::vector<KeyUse> keys;
    if (work.end_key.empty()) keys = KeysOfRow(work.collection_type, work.key, /*writes=*/false);
    const float each = meter->keys.WeightOf(wanted, work.reads, stride_min_);
    meter->hot_keys.Observe(now, each * static_cast<float>(wanted), keys);
  }
  AddAnswers(work.end_key.empty() ? kv::Operation::kGet : kv::Operation::kScan, work.latency,
             work.key.size() + work.bytes / work.reads, work.reads, load);
}

void LoadBook::OnRequest(consensus::Instant now, consensus::RangeId range, const RequestWork& work,
                         RangeLoadState* load) {
  if (!IsLoad(work.operation)) return;
  const bool writes = work.writes;
  LoadCounts counts;
  (writes ? counts.writes : counts.reads) = work.operations;
  (writes ? counts.written_bytes : counts.read_bytes) = work.bytes;
  RangeMeter* meter = Count(now, range, counts, load);
  if (writes) meter->bytes_since += work.bytes;
  if (!work.first_key.empty()) {
    const uint32_t wanted = meter->keys.Wants(now, work.operations, stride_min_);
    for (uint32_t i = 0; i < wanted; ++i) {
      Sample(now, work, meter->keys.WeightOf(wanted, work.operations, stride_min_), meter);
    }
  }
  // What never hears of processor time must not grow without bound.
  constexpr uint64_t kCostMax = uint64_t{1} << 32;
  const uint64_t cost = work.operations * (writes ? 2 : 1) + work.bytes / kCostBytes;
  if (cost == 0 || turn_cost_ + cost > kCostMax) return;
  if (meter->turn_cost == 0) turn_.push_back(range);
  meter->turn_cost += cost;
  turn_cost_ += cost;
}

void LoadBook::OnAnswer(kv::Operation operation, consensus::Duration latency, uint64_t bytes,
                        RangeLoadState* load) {
  AddAnswers(operation, latency, bytes, 1, load);
}

void LoadBook::AddAnswers(kv::Operation operation, consensus::Duration latency, uint64_t bytes,
                          uint32_t count, RangeLoadState* load) {
  const auto latency_us = static_cast<uint64_t>(
      std::max<int64_t>(0, std::chrono::duration_cast<std::chrono::microseconds>(latency).count()));
  const uint32_t latency_bucket = BucketOf(latency_us);
  const uint32_t size_bucket = BucketOf(bytes);
  histograms_.AddBuckets(operation, latency_bucket, size_bucket, count);
  // Null: the range was idle for long, or the leadership ended, while the request waited.
  if (load->meter == nullptr) return;
  if (load->meter->answers < kAnswersUnsampled) {
    ++load->meter->answers;
  } else if (count == 1) {
    count = std::min(stride_min_, kAnswerStrideMax);
    answer_draw_ += 0x9e3779b9u;
    if (uint64_t{answer_draw_} * count >> 32 != 0) return;
  }
  if (kv::IsOfItems(operation)) {
    operation = kv::IsWrite(operation) ? kv::Operation::kSet : kv::Operation::kGet;
  }
  load->meter->histograms.AddBuckets(operation, latency_bucket, size_bucket, count);
}

}  // namespace rasputin::range
