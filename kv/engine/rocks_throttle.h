// Refuses writes while RocksDB's compactions are behind or have failed.
//
// RocksDB does this for its own writes, but takes ingested files without limit. The throttle
// applies RocksDB's verdict to the engine's writes instead. It listens for changes of that verdict,
// so that it need not take the database's mutex while all is well. One thread at a time may call
// Admit.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_THROTTLE_H_
#define RASPUTIN_KV_ENGINE_ROCKS_THROTTLE_H_

#include <rocksdb/db.h>
#include <rocksdb/listener.h>

#include <atomic>
#include <cstdint>
#include <mutex>

#include "absl/status/status.h"

namespace rasputin::kv {

class RocksThrottle : public rocksdb::EventListener {
 public:
  // Returns whether a batch of `bytes` may be written now, with the errors of Engine::Write. The
  // throttle must be a listener of `db`.
  absl::Status Admit(uint64_t bytes, rocksdb::DB* db);

  void OnStallConditionsChanged(const rocksdb::WriteStallInfo& info) override;
  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override;

 private:
  std::atomic<uint64_t> events_{1};  // Opening counts, because the database may be behind already.
  uint64_t events_when_well_ = 0;    // The value of `events_` when Admit last found no limit.
  uint64_t paid_at_ns_ = 0;          // When the rate will have allowed all admitted bytes.
  std::mutex mutex_;
  absl::Status failure_;  // Protected by `mutex_`.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_THROTTLE_H_
