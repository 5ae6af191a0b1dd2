// Real recorders over stores that only count, in virtual time.
//
// All stores share one router, and hear of splits and merges as real ones do. At the beginning,
// store 1 leads the meta range and range 2 with collection 2. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_HEAT_TESTING_HEAT_BENCH_H_
#define RASPUTIN_SERVER_FRONT_HEAT_TESTING_HEAT_BENCH_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "api/route/router.h"
#include "server/front/heat/heat_map.h"
#include "server/front/heat/heat_recorder.h"

namespace rasputin::server {

class HeatBench {
 public:
  // The true time at the beginning. All columns of a day begin at it.
  static constexpr int64_t kStartMs = int64_t{20'000} * 86'400'000;
  // Each read returns this many bytes, and each write brings this many.
  static constexpr uint64_t kReadBytes = 64;
  static constexpr uint64_t kWriteBytes = 1024;

  explicit HeatBench(uint64_t stores = 1);
  ~HeatBench();

  // Returns the id of the right half. A split at the empty key makes a collection.
  uint64_t Split(const std::string& key, uint64_t collection_id = 2);
  // Cuts collection 2 into this many ranges, at Key(1), Key(2) and so on. Returns them in key
  // order.
  std::vector<uint64_t> MakeRanges(size_t count, const std::string& prefix = "");
  static std::string Key(size_t number);
  void Merge(uint64_t left);
  void Drop(uint64_t range);
  void Lead(uint64_t range, uint64_t store);
  // Starts a store with an empty memory.
  void Start(uint64_t store);
  // Takes a store out of the cluster.
  void Remove(uint64_t store);

  void Serve(uint64_t range, uint64_t reads, uint64_t writes = 0);
  // Lets time pass, and runs the recorders at its end.
  void Pass(int64_t milliseconds);
  // Serves this many reads of each range in each second.
  void ServeFor(int seconds, const std::map<uint64_t, uint64_t>& reads_by_range);

  ClockReading NowAt(uint64_t store) const;
  HeatRecorder& recorder(uint64_t store);
  api::Router& router() { return router_; }
  // The node that asks has the true time.
  uint64_t now_ms() const { return static_cast<uint64_t>(kStartMs + passed_ms_); }
  std::map<uint64_t, std::optional<heat::v1::HeatReport>> Reports(
      const admin::v1::GetHeatMapRequest& request = {});
  admin::v1::GetHeatMapResponse Map(const admin::v1::GetHeatMapRequest& request = {});

  std::map<uint64_t, int64_t> wall_error_ms;  // By store.
  std::set<uint64_t> silent;                  // These stores do not answer.

 private:
  struct Store;

  void Tell(const range::RangeDescriptor& descriptor, uint64_t leader);

  api::Router router_;
  std::map<uint64_t, std::unique_ptr<Store>> stores_;
  std::vector<size_t> tally_index_;  // By range id.
  uint64_t next_range_ = 3;
  int64_t passed_ms_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_HEAT_TESTING_HEAT_BENCH_H_
