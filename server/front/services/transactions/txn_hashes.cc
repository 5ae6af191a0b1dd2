// See txn_hashes.h.

#include "server/front/services/transactions/txn_hashes.h"

#include "absl/strings/string_view.h"
#include "api/etcd_snapshot/sha256.h"
#include "api/route/full_key.h"
#include "api/wire/big_endian.h"
#include "kv/format/fingerprint.h"

namespace rasputin::server {
namespace {

// It takes numbers and bytes as kv::Fingerprint does.
struct OperationsDigest {
  void Add(uint64_t number) { sha.Add(api::BigEndian(number, sizeof number)); }
  void Add(absl::string_view bytes) {
    Add(uint64_t{bytes.size()});
    sha.Add(bytes);
  }

  api::etcd::Sha256 sha;
};

template <typename Hash>
void HashKey(const TxnRequest& request, const std::string& key, Hash* hash) {
  hash->Add(request.collections[api::CollectionOf(key)].name);
  hash->Add(api::UserKeyOf(key));
}

template <typename Hash>
void HashBranch(const TxnRequest& request,
                const google::protobuf::RepeatedPtrField<storage::v1::TxnOperation>& branch,
                Hash* hash) {
  hash->Add(static_cast<uint64_t>(branch.size()));
  for (const storage::v1::TxnOperation& operation : branch) {
    hash->Add(static_cast<uint64_t>(operation.kind()) * 2 + (operation.keeps_expiry() ? 1 : 0));
    HashKey(request, operation.key(), hash);
    hash->Add(operation.value());
    const bool adds = operation.kind() == storage::v1::TxnOperation::KIND_ADD;
    hash->Add(adds ? static_cast<uint64_t>(operation.amount()) : operation.lease_id());
  }
}

template <typename Hash>
void HashAppends(const TxnRequest& request, Hash* hash) {
  for (const TxnAppend& append : request.appends) {
    hash->Add(request.collections[append.collection].name);
    hash->Add(append.stream);
    hash->Add(append.partition.has_value() ? uint64_t{*append.partition} + 1 : 0);
    hash->Add(uint64_t{append.records.size()});
    for (const TxnAppend::Record& record : append.records) hash->Add(record.encoded);
  }
}

}  // namespace

uint32_t FingerprintOfCommit(const TxnRequest& request) {
  const storage::v1::Transaction& transaction = *request.transaction;
  kv::Fingerprint hash;
  hash.Add(request.idempotency_key).Add(static_cast<uint64_t>(request.given_comparisons));
  for (int i = 0; i < request.given_comparisons; ++i) {
    const storage::v1::TxnComparison& comparison = transaction.comparisons(i);
    HashKey(request, comparison.key(), &hash);
    hash.Add(static_cast<uint64_t>(comparison.expected_case()) * 2 + (comparison.exists() ? 1 : 0));
    hash.Add(comparison.version()).Add(comparison.value());
    if (!comparison.has_interval()) continue;
    hash.Add(api::UserKeyOf(comparison.interval().end()));
    for (const std::string& key : comparison.interval().keys()) hash.Add(key);
    for (const uint64_t version : comparison.interval().versions()) hash.Add(version);
  }
  HashBranch(request, transaction.operations(), &hash);
  HashBranch(request, transaction.otherwise(), &hash);
  HashAppends(request, &hash);
  return hash.value();
}

std::string DigestOfOperations(const TxnRequest& request) {
  OperationsDigest hash;
  HashBranch(request, request.transaction->operations(), &hash);
  HashAppends(request, &hash);
  return hash.sha.Take();
}

}  // namespace rasputin::server
