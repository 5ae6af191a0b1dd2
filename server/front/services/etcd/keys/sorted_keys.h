// Finds the keys of a range in the order that its request asks for, within bounded memory [E-10].
//
// It gets all keys in each *pass*, and keeps the first ones that were not taken yet, as many as
// fit. Keys that compare equal are in key order. Each key is placed when it comes, so no step takes
// long. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_SORTED_KEYS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_SORTED_KEYS_H_

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>

#include "etcd/rpc.pb.h"

namespace rasputin::server {

class SortedKeys {
 private:
  struct Before {
    bool operator()(const std::string& left, const std::string& right) const;

    uint32_t field;  // The field of mvccpb.KeyValue that decides.
    bool descends;
  };

 public:
  using Pairs = std::set<std::string, Before>;  // Each is an encoded mvccpb.KeyValue.

  explicit SortedKeys(const etcdserverpb::RangeRequest& request);

  // Forgets the keys that were not taken.
  void BeginPass();
  // Beyond the request's limit or `bytes_max`, the last keys are dropped. One always stays.
  void Add(std::string pair, uint64_t bytes_max);
  // Takes this many keys from the front, after a whole pass.
  void Take(size_t count);

  const Pairs& pairs() const { return pairs_; }
  // Returns whether the pass has dropped keys for lack of memory, which a later one must find.
  bool is_cut() const { return is_cut_ && left_ != 0; }
  uint64_t memory_bytes() const { return memory_bytes_; }

 private:
  std::string Remove(Pairs::iterator pair);

  uint64_t left_;  // The limit allows this many further keys.
  Pairs pairs_;
  std::string last_taken_;  // It is empty at first.
  bool is_cut_ = false;
  uint64_t memory_bytes_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_SORTED_KEYS_H_
