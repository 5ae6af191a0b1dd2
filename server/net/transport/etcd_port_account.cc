// Implements etcd_port_account.h.

#include "server/net/transport/etcd_port_account.h"

#include <glog/logging.h>

#include <atomic>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

// This many streams of a connection may always make short calls, whatever other connections hold.
constexpr size_t kAssuredStreams = 128;

// These count reviews, so a pause of this process is not held against a client.
constexpr uint32_t kStoppedReaderReviews = 15;
constexpr uint32_t kStoppedWatcherReviews = 120;
// Readers that have stopped get their memory in waves, and each wave would hold up all others. So
// for a while after an eviction, the next ones have less time.
constexpr consensus::Duration kHasteAfterEviction = std::chrono::seconds(10);
constexpr uint32_t kHastyReaderReviews = 2;

// Changes one connection's `part` of `sum` to `present`.
void ReplacePart(size_t present, size_t* part, std::atomic<size_t>* sum) {
  if (present == *part) return;
  const size_t before = std::exchange(*part, present);
  const size_t sum_before = sum->fetch_add(present - before);
  CHECK_GE(sum_before, before) << "the budget has lost the part of a connection";
}

}  // namespace

void EtcdPortAccount::Report(size_t streams, size_t unsent_bytes) {
  ReplacePart(streams, &reported_streams_, &etcd_port_->streams);
  ReplacePart(unsent_bytes, &reported_unsent_bytes_, &etcd_port_->unsent_bytes);
}

// Endless streams leave an eighth of the places to the others, so that puts pass beside watches.
absl::Status EtcdPortAccount::CheckPlace(bool endless, size_t streams) const {
  if (!endless && streams <= kAssuredStreams) return absl::OkStatus();
  const size_t streams_max = etcd_port_->streams_max - (endless ? etcd_port_->streams_max / 8 : 0);
  if (etcd_port_->streams + streams - reported_streams_ <= streams_max) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat(
      "the ports of keyspaces have ", streams_max,
      " streams open, all that this node takes: put several watches on one stream, use other "
      "nodes as well, or raise --client-memory-bytes"));
}

bool EtcdPortAccount::ReviewReader(EtcdPortStream* stream, uint64_t mark, consensus::Instant now) {
  const bool has_moved = std::exchange(stream->output_mark, mark) != mark;
  if (has_moved || !NeedsReview(*stream)) {
    stream->output_reviews = 0;
    return false;
  }
  const bool is_hasty = now < etcd_port_->last_eviction.load() + kHasteAfterEviction;
  const uint32_t of_readers = is_hasty ? kHastyReaderReviews : kStoppedReaderReviews;
  const uint32_t reviews_max = stream->endless ? kStoppedWatcherReviews : of_readers;
  if (++stream->output_reviews < reviews_max || !etcd_port_->IsCrowded()) return false;
  etcd_port_->last_eviction = now;
  return true;
}

}  // namespace rasputin::server
