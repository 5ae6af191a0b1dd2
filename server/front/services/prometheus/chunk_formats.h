// Writes the chunks of Prometheus's storage, in which a streamed remote read carries its points.
//
// Samples have the compression of Gorilla: differences of differences for times, and XOR for
// values. The class is not thread-safe, and the function is pure.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_CHUNK_FORMATS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_CHUNK_FORMATS_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "prometheus/remote.pb.h"

namespace rasputin::server {

// Appends bits to bytes, from the most significant one.
class ChunkBits {
 public:
  // Writes the lowest `count` bits, from 1 to 64.
  void Put(uint64_t bits, int count);
  // Fills the last byte with zeros, and begins anew.
  std::string Take();

 private:
  std::string bytes_;
  uint64_t rest_ = 0;  // Its lowest bits do not fill a byte yet.
  int rest_count_ = 0;
};

class XorChunk {
 public:
  // Prometheus seeks within a chunk from its beginning, and makes them as long itself.
  static constexpr size_t kSamplesMax = 120;

  size_t size() const { return size_; }
  // The times must ascend, and the chunk must not be full.
  void Add(uint64_t time_ms, uint64_t bits);
  // Returns the chunk, which must have a sample, and begins a new one.
  prometheus::Chunk Take();

 private:
  void PutVarint(uint64_t number);
  void PutValue(uint64_t change);

  ChunkBits out_;
  size_t size_ = 0;
  uint64_t first_ms_ = 0;
  uint64_t last_ms_ = 0;
  uint64_t distance_ms_ = 0;
  uint64_t bits_ = 0;
  // This many bits at both ends were left out of the last change of the value.
  int leading_ = 0;
  int trailing_ = 0;
};

// Within a chunk, Prometheus assumes equal buckets and no reset. So each histogram gets its own.
// It must be valid.
prometheus::Chunk ChunkOfHistogram(const prometheus::Histogram& histogram);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_CHUNK_FORMATS_H_
