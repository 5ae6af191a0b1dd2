// See txn_appends.h.

#include "server/front/services/transactions/txn_appends.h"

#include <map>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/checksum/crc32.h"
#include "api/route/full_key.h"
#include "api/wire/flat_fields.h"
#include "kv/format/wire.h"
#include "kv/log/log_keys.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/storage/v1/log.pb.h"
#include "server/front/services/logs/record_check.h"

namespace rasputin::server {
namespace {

// txn.proto states these limits to users. A lock holds the records, as it would hold a value.
constexpr size_t kAppendedPartitionsMax = 1024;
constexpr uint64_t kAppendedBytesMax = 4 << 20;

// Gathers the records of one partition, in batches that a single append could have made.
struct PartitionStep {
  void Add(const TxnAppend::Record& record) {
    auto& batches = *command.mutable_appends();
    if (batches.empty() || batches.rbegin()->count() == kBatchRecordsMax ||
        batch_bytes + record.content_bytes > kBatchContentBytesMax) {
      batches.Add();
      batch_bytes = 0;
    }
    storage::v1::LogAppend& batch = *batches.rbegin();
    batch.set_count(batch.count() + 1);
    kv::AppendBytesHeader(log::v1::Batch::kRecordsFieldNumber, record.encoded.size(),
                          batch.mutable_records());
    batch.mutable_records()->append(record.encoded);
    batch_bytes += record.content_bytes;
    bytes += record.content_bytes;
  }

  storage::v1::TxnOperation* operation = nullptr;
  storage::v1::LogAppendCommand command;
  uint64_t batch_bytes = 0;
  uint64_t bytes = 0;
};

uint32_t PartitionByKey(const TxnAppend::Record& record, uint32_t partitions) {
  const absl::string_view key = api::FindBytes(record.encoded, log::v1::Record::kKeyFieldNumber);
  return key.empty() ? 0 : api::Crc32(key) % partitions;
}

}  // namespace

absl::StatusOr<std::vector<txn::v1::LogAppended>> PlaceAppends(uint32_t pack_bytes,
                                                               TxnRequest* request) {
  std::vector<txn::v1::LogAppended> places;
  std::map<std::pair<uint64_t, std::string>, std::map<uint32_t, PartitionStep>> streams;
  for (const TxnAppend& append : std::exchange(request->appends, {})) {
    const TxnRequest::Collection& collection = request->collections[append.collection];
    std::map<uint32_t, PartitionStep>& steps = streams[{collection.id, append.stream}];
    for (const TxnAppend::Record& record : append.records) {
      const uint32_t partition =
          append.partition ? *append.partition : PartitionByKey(record, collection.partitions);
      PartitionStep& step = steps[partition];
      if (step.operation == nullptr) {
        step.command.set_partition_key(kv::LogPartitionKey(append.stream, partition));
        step.command.set_pack_bytes(pack_bytes);
        step.operation = request->transaction->add_operations();
        step.operation->set_kind(storage::v1::TxnOperation::KIND_APPEND);
        step.operation->set_key(
            api::FullKey(collection.id, kv::LogHeadKey(step.command.partition_key())));
        places.emplace_back().set_collection(collection.name);
        places.back().set_stream(append.stream);
        places.back().set_partition(partition);
      }
      step.Add(record);
      if (places.size() > kAppendedPartitionsMax) {
        return absl::InvalidArgumentError(absl::StrCat(
            "the transaction appends to over ", kAppendedPartitionsMax, " partitions: divide it"));
      }
      if (step.bytes > kAppendedBytesMax) {
        return absl::InvalidArgumentError(absl::StrCat(
            "the transaction appends over ", kAppendedBytesMax, " bytes to partition ", partition,
            " of a stream: divide it, or spread its records by their keys"));
      }
    }
  }
  for (const auto& [name, steps] : streams) {
    for (const auto& [partition, step] : steps)
      step.operation->set_value(step.command.SerializeAsString());
  }
  return places;
}

}  // namespace rasputin::server
