// See transaction_rules.h.

#include "kv/etcd/transaction_rules.h"

namespace rasputin::kv {
namespace {

int OrderOf(uint64_t stored, int64_t wanted) {
  const auto number = static_cast<int64_t>(stored);
  return number < wanted ? -1 : number > wanted ? 1 : 0;
}

}  // namespace

// As in etcd, an operand of another target counts as 0 or "", an unknown target as equal, and an
// unknown result as true.
bool ComparisonHolds(const etcdserverpb::Compare& compare, absl::string_view key,
                     const KeyspaceKeyRow& row, KeyspaceRows* rows) {
  using etcdserverpb::Compare;
  int order = 0;
  if (compare.target() == Compare::VERSION) {
    order = OrderOf(row.count, compare.version());
  } else if (compare.target() == Compare::CREATE) {
    order = OrderOf(row.create, compare.create_revision());
  } else if (compare.target() == Compare::MOD) {
    order = OrderOf(row.mod, compare.mod_revision());
  } else if (compare.target() == Compare::LEASE) {
    order = OrderOf(row.lease, compare.lease());
  } else if (compare.target() == Compare::VALUE) {
    if (!row.lives()) return false;
    // [T-115] Values of different sizes are unequal without being read.
    const bool asks_equal =
        compare.result() == Compare::EQUAL || compare.result() == Compare::NOT_EQUAL;
    order = asks_equal && row.value_bytes != compare.value().size()
                ? 1
                : rows->Value(key, row.mod).compare(compare.value());
  }
  if (compare.result() == Compare::EQUAL) return order == 0;
  if (compare.result() == Compare::NOT_EQUAL) return order != 0;
  if (compare.result() == Compare::GREATER) return order > 0;
  return compare.result() != Compare::LESS || order < 0;
}

// Unlike a lone range, one in a transaction does not take a negative revision for the current one.
storage::v1::KeyspaceRefusal CheckKeyspaceRange(const etcdserverpb::RangeRequest& range,
                                                const KeyspaceStateRow& state) {
  if (range.revision() > static_cast<int64_t>(state.revision)) {
    return storage::v1::KEYSPACE_REFUSAL_FUTURE_REVISION;
  }
  return range.revision() != 0 && range.revision() < state.CompactedAsSigned()
             ? storage::v1::KEYSPACE_REFUSAL_COMPACTED
             : storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED;
}

storage::v1::KeyspaceRefusal CheckKeyspacePut(const etcdserverpb::PutRequest& put,
                                              const KeyspaceKeyRow& old, KeyspaceJudge* judge,
                                              KeyspaceRows* rows) {
  if (put.lease() != 0) {
    auto lease = rows->Lease(static_cast<uint64_t>(put.lease()));
    if (lease.has_value() && lease->ending()) lease.reset();
    const storage::v1::KeyspaceRefusal refusal = judge->CheckLease(lease);
    if (refusal != storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED) return refusal;
  }
  return !old.lives() && (put.ignore_value() || put.ignore_lease())
             ? storage::v1::KEYSPACE_REFUSAL_KEY_NOT_FOUND
             : storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED;
}

void MakeKeyspacePut(const etcdserverpb::PutRequest& put, const KeyspaceKeyRow& old,
                     KeyspaceWriter* writer) {
  const uint64_t lease = put.ignore_lease() ? old.lease : static_cast<uint64_t>(put.lease());
  if (!put.ignore_value()) return writer->Put(put.key(), old, put.value(), lease);
  writer->Put(put.key(), old, writer->rows().Value(put.key(), old.mod), lease);
}

bool HasDueLease(const storage::v1::KeyspaceLease& due, KeyspaceRows* rows) {
  const auto lease = rows->Lease(static_cast<uint64_t>(due.id()));
  return lease.has_value() && lease->version() == due.version();
}

}  // namespace rasputin::kv
