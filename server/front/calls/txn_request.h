// Parses and checks a txn.v1.CommitRequest, and turns it into the transaction that ranges apply.
//
// Like the parser of KvService, it refuses unknown fields, wrong types and singular fields that are
// given twice. It stops at the first limit, so a hostile request costs no more than a valid one.
// The functions are pure.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_TXN_REQUEST_H_
#define RASPUTIN_SERVER_FRONT_CALLS_TXN_REQUEST_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "kv/format/command.h"
#include "kv/pairs/limits.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::server {

struct TxnRequest {
  struct Collection {
    std::string name;  // It is never empty.
    uint64_t id = 0;   // The caller fills this in.
    bool has_keys = false;
    std::optional<uint32_t> highest_partition{};  // It is set if a position names the collection.
  };

  // Puts the ids of `collections` into the keys. Until then, their positions stand there.
  void BindCollections();

  std::shared_ptr<storage::v1::Transaction> transaction;
  std::optional<kv::RequestId> id;
  absl::InlinedVector<Collection, 1> collections;
  // A position can add two comparisons. If there are positions, this has the number by which the
  // client knows each comparison.
  std::vector<uint32_t> comparison_numbers;
};

// Returns INVALID_ARGUMENT with a message for the user. `request` must be newly constructed.
absl::Status ParseTxnRequest(const absl::Cord& encoded, const kv::Limits& limits,
                             TxnRequest* request);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_TXN_REQUEST_H_
