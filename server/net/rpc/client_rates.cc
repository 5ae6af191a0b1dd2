// See client_rates.h.

#include "server/net/rpc/client_rates.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

constexpr int kRowsComparedMax = 8;
// A group that only receives is as busy as one with an operation for each such piece.
constexpr uint64_t kBytesLikeOperation = 1 << 10;

std::string JoinClientName(const ClientRates::Name& name) {
  return absl::StrCat(name.address, "\n", name.user, "\n", name.user_agent, "\n", name.tag);
}

}  // namespace

void ClientRates::Recent::Forget(int64_t second) {
  for (int64_t at = std::max(newest, second - kSeconds) + 1; at <= second; ++at) {
    seconds[at % kSeconds] = {};
  }
  newest = second;
}

ClientRates::Counts ClientRates::Recent::Sum(int64_t second) {
  MoveTo(second);
  Counts sum;
  for (const Counts& counts : seconds) sum.Add(counts);
  return sum;
}

ClientRates::Place ClientRates::Find(consensus::Instant now, Place last, const Name& name) {
  if (Has(last) && rows_[last.row].user == name.user && rows_[last.row].tag == name.tag)
    return last;
  std::string joined = JoinClientName(name);
  if (const auto found = row_by_name_.find(joined); found != row_by_name_.end())
    return {found->second, rows_[found->second].serial};
  const size_t row = Vacate(SecondOf(now));
  rows_[row] = {++last_serial_,         std::string(name.address),
                std::string(name.user), std::string(name.user_agent),
                std::string(name.tag),  {}};
  row_by_name_.emplace(std::move(joined), row);
  return {row, last_serial_};
}

size_t ClientRates::Vacate(int64_t second) {
  if (rows_.size() < kRowsMax) {
    rows_.emplace_back();
    return rows_.size() - 1;
  }
  std::pair<uint64_t, size_t> quietest = {UINT64_MAX, 0};
  for (int i = 0; i < kRowsComparedMax; ++i) {
    hand_ = (hand_ + 1) % kRowsMax;
    const Counts sum = rows_[hand_].recent.Sum(second);
    quietest =
        std::min(quietest, {sum.operations + sum.limited + sum.bytes / kBytesLikeOperation, hand_});
  }
  const Row& row = rows_[quietest.second];
  others_.MoveTo(row.recent.newest);
  for (int64_t i = 0; i < kSeconds; ++i) others_.seconds[i].Add(row.recent.seconds[i]);
  row_by_name_.erase(JoinClientName({row.address, row.user, row.user_agent, row.tag}));
  return quietest.second;
}

std::vector<ClientTally::Group> ClientRates::List(consensus::Instant now) {
  const int64_t second = SecondOf(now);
  // The newest second has only begun.
  const double seconds =
      std::chrono::duration<double>(now - consensus::Instant()).count() - second + kSeconds - 1;
  std::vector<ClientTally::Group> groups;
  const auto add = [&](ClientTally::Group group, const Counts& sum) {
    if (sum.operations + sum.bytes + sum.errors + sum.limited == 0) return;
    group.operations_per_second = sum.operations / seconds;
    group.bytes_per_second = sum.bytes / seconds;
    group.errors_per_second = sum.errors / seconds;
    group.limited_per_second = sum.limited / seconds;
    groups.push_back(std::move(group));
  };
  for (Row& row : rows_)
    add({row.address, row.user, row.user_agent, row.tag}, row.recent.Sum(second));
  ClientTally::Group rest;
  rest.others = true;
  add(std::move(rest), others_.Sum(second));
  return groups;
}

}  // namespace rasputin::server
