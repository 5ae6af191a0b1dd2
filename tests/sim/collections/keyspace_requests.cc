// See keyspace_requests.h.

#include "tests/sim/collections/keyspace_requests.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"

namespace rasputin::sim::collections::keyspace {

// Each second key continues its neighbour with a zero byte, which the rows must escape.
std::string Requests::Key() {
  const uint64_t number = random_.Below(keys_);
  std::string key(1, static_cast<char>('a' + number / 2));
  if (number % 2 == 1) key.push_back('\0');
  return key;
}

std::string Requests::End(const std::string& key, double single) {
  if (random_.Chance(single)) return "";
  if (random_.Chance(0.4)) return std::string(1, '\0');
  return std::string(1, static_cast<char>(key[0] + random_.Between(0, 3)));
}

int64_t Requests::Revision() {
  if (random_.Chance(0.2)) return std::max<int64_t>(1, journal_.compacted - random_.Between(0, 1));
  return std::max<int64_t>(1, journal_.seen() + random_.Between(-6, 1));
}

int64_t Requests::Lease() {
  if (journal_.leases.empty()) return 0;
  const uint64_t back = random_.Below(std::min<size_t>(journal_.leases.size(), 4));
  return std::next(journal_.leases.rbegin(), static_cast<int64_t>(back))->first;
}

pb::PutRequest Requests::Put() {
  pb::PutRequest put;
  put.set_key(Key());
  put.set_prev_kv(random_.Chance(0.5));
  put.set_ignore_value(random_.Chance(0.05));
  put.set_ignore_lease(random_.Chance(0.1));
  const std::string padding(random_.Chance(0.05) ? 700 : 0, '.');
  if (!put.ignore_value()) put.set_value(absl::StrCat(++values_, padding));
  if (!put.ignore_lease() && random_.Between(0, 99) < leased_percent_) put.set_lease(Lease());
  return put;
}

pb::DeleteRangeRequest Requests::Delete() {
  pb::DeleteRangeRequest deletion;
  deletion.set_key(Key());
  deletion.set_range_end(End(deletion.key(), 0.75));
  deletion.set_prev_kv(random_.Chance(0.5));
  return deletion;
}

pb::RangeRequest Requests::Range(bool in_key_order) {
  pb::RangeRequest range;
  range.set_key(random_.Chance(0.3) ? "a" : Key());
  range.set_range_end(End(range.key(), 0.25));
  if (random_.Chance(0.35)) range.set_revision(Revision());
  if (random_.Chance(0.4)) range.set_limit(random_.Between(1, 4));
  range.set_serializable(random_.Chance(0.3));
  range.set_keys_only(random_.Chance(0.2));
  range.set_count_only(random_.Chance(0.1));
  if (in_key_order) return range;
  if (random_.Chance(0.3)) {
    range.set_sort_order(random_.Chance(0.5) ? range.ASCEND : range.DESCEND);
    range.set_sort_target(static_cast<pb::RangeRequest::SortTarget>(random_.Below(5)));
  }
  if (random_.Chance(0.05)) range.set_min_mod_revision(Revision());
  if (random_.Chance(0.05)) range.set_max_mod_revision(Revision());
  if (random_.Chance(0.05)) range.set_min_create_revision(Revision());
  if (random_.Chance(0.05)) range.set_max_create_revision(Revision());
  return range;
}

pb::Compare Requests::Compare() {
  pb::Compare compare;
  compare.set_key(Key());
  compare.set_range_end(End(compare.key(), 0.8));
  compare.set_result(static_cast<pb::Compare::CompareResult>(random_.Below(4)));
  compare.set_target(static_cast<pb::Compare::CompareTarget>(random_.Below(5)));
  if (compare.target() == compare.VERSION) compare.set_version(random_.Between(0, 3));
  if (compare.target() == compare.MOD) compare.set_mod_revision(Revision());
  if (compare.target() == compare.VALUE) compare.set_value(absl::StrCat(values_ / 2));
  if (compare.target() == compare.LEASE) compare.set_lease(random_.Chance(0.5) ? Lease() : 0);
  if (compare.target() == compare.CREATE)
    compare.set_create_revision(random_.Chance(0.5) ? Revision() : 0);
  return compare;
}

pb::TxnRequest Requests::Txn(int depth) {
  pb::TxnRequest txn;
  for (int64_t left = random_.Between(0, 2); left > 0; --left) *txn.add_compare() = Compare();
  for (auto* branch : {txn.mutable_success(), txn.mutable_failure()}) {
    for (int64_t left = random_.Between(0, 1 + depth); left > 0; --left) {
      pb::RequestOp* const op = branch->Add();
      const uint64_t choice = random_.Below(depth > 0 ? 10 : 8);
      if (choice < 3) *op->mutable_request_put() = Put();
      if (choice == 3) *op->mutable_request_delete_range() = Delete();
      if (choice > 3 && choice < 8) *op->mutable_request_range() = Range();
      if (choice >= 8) *op->mutable_request_txn() = Txn(depth - 1);
    }
  }
  return txn;
}

pb::WatchCreateRequest Requests::Watch() {
  pb::WatchCreateRequest watch;
  watch.set_key(random_.Chance(0.5) ? "a" : Key());
  watch.set_range_end(End(watch.key(), 0.2));
  // An empty interval would be refused.
  if (watch.range_end() == watch.key().substr(0, 1)) watch.set_range_end("z");
  if (random_.Chance(0.5)) watch.set_start_revision(Revision());
  if (random_.Chance(0.2)) watch.add_filters(random_.Chance(0.5) ? watch.NOPUT : watch.NODELETE);
  watch.set_prev_kv(random_.Chance(0.4));
  watch.set_progress_notify(random_.Chance(0.3));
  return watch;
}

}  // namespace rasputin::sim::collections::keyspace
