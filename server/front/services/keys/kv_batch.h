// Serves one call of KvService.Batch, and divides it if it spans several ranges.
//
// The class is not responsible for checking the request (kv_calls.h), and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_KEYS_KV_BATCH_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_KEYS_KV_BATCH_H_

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "kv/pairs/fields.h"
#include "server/front/calls/call_table.h"
#include "server/front/services/keys/kv_sender.h"

namespace rasputin::server {

class KvBatch {
 public:
  // `gives_shares` says whether all ranges know kv::kShareField.
  KvBatch(api::Router* router, Scheduler* scheduler, MetaClient* meta, CallTable* calls,
          KvSender* sender, OpenCall call, kv::RequestFields fields, uint64_t collection,
          bool gives_shares)
      : router_(router),
        scheduler_(scheduler),
        meta_(meta),
        calls_(calls),
        sender_(sender),
        call_(std::move(call)),
        fields_(std::move(fields)),
        collection_(collection),
        gives_shares_(gives_shares) {}

  Task<CallResult> Run();

 private:
  using Indexes = std::vector<uint32_t>;  // These are positions in the batch, and they ascend.

  // Returns the gets that had no room in their share, but have it in the whole answer. It refuses
  // the others.
  Indexes ChooseLargeGets();
  // Groups the operations by range, and has them sent.
  void Divide(const Indexes& indexes);
  Task<> SendUnrouted(Indexes indexes);
  Task<> SendPart(Indexes indexes);
  RangeCall CallForPart(const Indexes& indexes) const;
  void TakeResults(const Indexes& indexes, RangeAnswer answer);

  api::Router* const router_;
  Scheduler* const scheduler_;
  MetaClient* const meta_;
  CallTable* const calls_;
  KvSender* const sender_;
  const OpenCall call_;
  const kv::RequestFields fields_;
  const uint64_t collection_;
  bool gives_shares_;
  bool maybe_executed_ = false;
  std::vector<std::string> keys_;    // The user key of each operation.
  std::vector<absl::Cord> results_;  // The encoded BatchResult of each operation.
  uint64_t result_bytes_ = 0;
  TaskGroup parts_under_way_{scheduler_};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_KEYS_KV_BATCH_H_
