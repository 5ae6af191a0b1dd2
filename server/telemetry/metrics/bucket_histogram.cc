// See bucket_histogram.h.

#include "server/telemetry/metrics/bucket_histogram.h"

#include <glog/logging.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace rasputin::server {

BucketHistogram::BucketHistogram(absl::Span<const int64_t> bounds_us) : bounds_us_(bounds_us) {
  CHECK_LE(bounds_us.size(), kBoundsMax);
}

void BucketHistogram::Record(consensus::Duration duration) {
  const int64_t nanoseconds = std::max<int64_t>(duration.count(), 0);
  size_t bucket = 0;
  while (bucket < bounds_us_.size() && bounds_us_[bucket] * 1000 < nanoseconds) ++bucket;
  counts_[bucket].fetch_add(1, std::memory_order_relaxed);
  sum_ns_.fetch_add(static_cast<uint64_t>(nanoseconds), std::memory_order_relaxed);
}

void BucketHistogram::Add(const BucketHistogram& other) {
  CHECK(bounds_us_ == other.bounds_us_);
  for (size_t bucket = 0; bucket < counts_.size(); ++bucket) {
    counts_[bucket] += other.counts_[bucket];
  }
  sum_ns_ += other.sum_ns_;
}

void BucketHistogram::Render(absl::string_view name, absl::string_view labels,
                             std::string* text) const {
  uint64_t total = 0;
  for (size_t bucket = 0; bucket <= bounds_us_.size(); ++bucket) {
    total += counts_[bucket];
    const std::string bound = bucket == bounds_us_.size()
                                  ? "+Inf"
                                  : absl::StrCat(static_cast<double>(bounds_us_[bucket]) / 1e6);
    absl::StrAppendFormat(text, "%s_bucket{%s%sle=\"%s\"} %d\n", name, labels,
                          labels.empty() ? "" : ",", bound, total);
  }
  const std::string braces = labels.empty() ? "" : absl::StrCat("{", labels, "}");
  absl::StrAppendFormat(text, "%s_sum%s %.9f\n%s_count%s %d\n", name, braces,
                        static_cast<double>(sum_ns_) / 1e9, name, braces, total);
}

}  // namespace rasputin::server
