// Parses and checks a txn.v1.CommitRequest, and turns it into the transaction that ranges apply.
//
// Like the parser of KvService, it refuses unknown fields, wrong types and singular fields that are
// given twice. It stops at the first limit, so a hostile request costs no more than a valid one.
// The functions are pure.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_TXN_REQUEST_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_TXN_REQUEST_H_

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

// A ticket repeats its queue, which may have a key of the greatest length.
inline constexpr uint64_t kQueueBytesMax = 9 << 10;
inline constexpr uint64_t kTicketBytesMax = 10 << 10;

// A txn.v1.LogAppend whose records were checked.
struct TxnAppend {
  struct Record {
    std::string encoded;
    uint64_t content_bytes = 0;
  };

  uint64_t collection = 0;  // This is a position in TxnRequest::collections.
  std::string stream;
  std::optional<uint32_t> partition;
  std::vector<Record> records;
};

struct TxnRequest {
  struct Collection {
    std::string name;  // It is never empty.
    uint64_t id = 0;   // The caller fills this in.
    bool has_keys = false;
    std::optional<uint32_t> highest_partition{};  // It is set if the collection must be a log.
    bool grows = false;       // The transaction may store a value or a record there.
    uint32_t partitions = 0;  // The caller fills this in too.
  };

  // Puts the ids of `collections` into the keys. Until then, their positions stand there.
  void BindCollections();

  std::shared_ptr<storage::v1::Transaction> transaction;
  std::optional<kv::RequestId> id;
  absl::InlinedVector<Collection, 1> collections;
  // This many comparisons are the client's, with those of its positions. Behind them, the parser
  // requires each key to exist that a set would otherwise make permanent with `keep_expiry`.
  int given_comparisons = 0;
  // A position can add two comparisons. If there are positions, this has the number by which the
  // client knows each comparison.
  std::vector<uint32_t> comparison_numbers;
  // They are not part of `transaction` yet; see txn_appends.h.
  std::vector<TxnAppend> appends;
  std::string ticket;
  std::string idempotency_key;
  bool within_run = false;
  bool has_summary = false;  // A comparison stands for earlier reads [T-96].
  uint64_t interval_rows = 0;
};

// Returns INVALID_ARGUMENT with a message for the user. `request` must be newly constructed.
absl::Status ParseTxnRequest(const absl::Cord& encoded, const kv::Limits& limits,
                             TxnRequest* request);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_TXN_REQUEST_H_
