// Keeps the first keys of a range in the order that its request asks for.
//
// Keys that compare equal stay in the order of their arrival. Each key is placed when it comes, so
// no step takes long. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_KEYS_SORTED_KEYS_H_
#define RASPUTIN_SERVER_FRONT_ETCD_KEYS_SORTED_KEYS_H_

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>

#include "etcd/rpc.pb.h"

namespace rasputin::server {

class SortedKeys {
 public:
  explicit SortedKeys(const etcdserverpb::RangeRequest& request);

  // Takes an encoded mvccpb.KeyValue. Beyond the request's limit, the last key is dropped.
  void Add(std::string key_value);
  // There must be a key.
  std::string TakeFirst();

  bool empty() const { return keys_.empty(); }
  uint64_t memory_bytes() const { return memory_bytes_; }

 private:
  struct Before {
    bool operator()(const std::string& left, const std::string& right) const;

    uint32_t field;  // The field of mvccpb.KeyValue that decides.
    bool descends;
  };

  const int64_t limit_;
  std::multiset<std::string, Before> keys_;
  uint64_t memory_bytes_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_KEYS_SORTED_KEYS_H_
