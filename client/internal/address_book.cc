// See address_book.h.

#include "client/internal/address_book.h"

#include <arpa/inet.h>
#include <glog/logging.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <iterator>
#include <random>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/route/host_port.h"
#include "client/internal/name_lookup.h"
#include "client/internal/quiet_thread.h"
#include "client/internal/request_stamp.h"

namespace rasputin::client {
namespace {

constexpr auto kNameLookupInterval = std::chrono::seconds(1);
// After this time, calls go ahead with the one address that gRPC chooses for a name.
constexpr auto kFirstNameLookupWait = std::chrono::milliseconds(500);

bool HasHostName(const std::string& endpoint) {
  const std::optional<api::HostPort> where = api::SplitHostPort(endpoint);
  in_addr parsed = {};
  return where.has_value() && where->host.find(':') == std::string::npos &&
         inet_pton(AF_INET, where->host.c_str(), &parsed) != 1;
}

// Returns the addresses of an endpoint as the book writes them, or none if the lookup fails.
std::vector<std::string> AddressesOfName(const std::string& endpoint) {
  std::vector<std::string> addresses;
  for (const std::string& ip : IpsOfHost(api::SplitHostPort(endpoint)->host)) {
    addresses.push_back(absl::StrCat(endpoint, " (", ip, ")"));
  }
  if (addresses.size() == 1) return {endpoint};
  std::shuffle(addresses.begin(), addresses.end(), std::mt19937_64(RandomId()));
  return addresses;
}

}  // namespace

std::optional<NamedAddress> SplitNamedAddress(const std::string& address) {
  const size_t gap = address.find(" (");
  if (gap == std::string::npos || address.back() != ')') return std::nullopt;
  std::string name = address.substr(0, gap);
  const std::optional<api::HostPort> where = api::SplitHostPort(name);
  if (!where.has_value()) return std::nullopt;
  const std::string ip = address.substr(gap + 2, address.size() - gap - 3);
  return NamedAddress{std::move(name), api::JoinHostPort(ip, where->port)};
}

AddressBook::AddressBook(const std::vector<std::string>& endpoints, bool random_first)
    : random_first_(random_first), addresses_(endpoints), order_(endpoints.size(), 0) {
  CHECK(!endpoints.empty()) << "a client needs at least one endpoint";
  entries_.reserve(endpoints.size());
  for (const std::string& endpoint : endpoints) entries_.push_back({endpoint, {endpoint}, {}});
}

AddressBook::~AddressBook() {
  for (Entry& entry : entries_) AbandonLookup(std::move(entry.lookup));
}

bool AddressBook::Update(Clock::time_point now) {
  if (!looked_up_at_.has_value()) {
    // The first use chooses, so that the children of a fork choose differently.
    if (random_first_) order_ = {size(), RandomId()};
    settled_by_ = now + kFirstNameLookupWait;
  }
  if (doubted_ && (!looked_up_at_.has_value() || now >= *looked_up_at_ + kNameLookupInterval)) {
    doubted_ = false;
    looked_up_at_ = now;
    BeginLookups();
  }
  bool changed = false;
  for (size_t i = 0; running_ > 0 && i < entries_.size(); ++i) {
    Entry& entry = entries_[i];
    if (!entry.lookup.valid() || !HasEnded(entry.lookup)) continue;
    --running_;
    std::vector<std::string> found = entry.lookup.get();
    entry.was_found = !found.empty();
    if (found.empty() || std::is_permutation(found.begin(), found.end(), entry.addresses.begin(),
                                             entry.addresses.end())) {
      continue;
    }
    entry.addresses = std::move(found);
    Rearrange(i);
    changed = true;
  }
  return changed;
}

void AddressBook::BeginLookups() {
  for (Entry& entry : entries_) {
    if (entry.lookup.valid() || !HasHostName(entry.endpoint)) continue;
    const BlockedSignals blocked;
    entry.lookup = std::async(std::launch::async, AddressesOfName, entry.endpoint);
    entry.asked_at = *looked_up_at_;
    ++running_;
  }
}

std::string AddressBook::BlameNames(Clock::time_point now) const {
  std::vector<std::string> hosts;
  for (const Entry& entry : entries_) {
    const bool hangs = entry.lookup.valid() && !HasEnded(entry.lookup) &&
                       now >= entry.asked_at + kFirstNameLookupWait;
    if (!HasHostName(entry.endpoint) || (entry.was_found && !hangs)) continue;
    std::string host = api::SplitHostPort(entry.endpoint)->host;
    if (std::count(hosts.begin(), hosts.end(), host) == 0) hosts.push_back(std::move(host));
  }
  if (hosts.empty()) return "";
  return absl::StrCat(", and DNS gives no address for ", absl::StrJoin(hosts, ", "),
                      " (check the spelling and this machine's name servers)");
}

// The client stays with its address. If that is gone, it goes on with another one of the same name.
void AddressBook::Rearrange(size_t changed_entry) {
  const std::string present = at(0);
  addresses_.clear();
  for (const Entry& entry : entries_) {
    addresses_.insert(addresses_.end(), entry.addresses.begin(), entry.addresses.end());
  }
  order_ = {size(), IndexOf(Contains(present) ? present : entries_[changed_entry].addresses[0])};
  std::multimap<Clock::time_point, size_t> failures;
  for (auto it = left_at_.begin(); it != left_at_.end();) {
    const bool known = Contains(it->first);
    if (known && it->first != present) failures.emplace(it->second, IndexOf(it->first));
    it = known ? std::next(it) : left_at_.erase(it);
  }
  for (const auto& [when, index] : failures) order_.MoveOnFrom(index, when);
}

size_t AddressBook::IndexOf(const std::string& address) const {
  return static_cast<size_t>(std::find(addresses_.begin(), addresses_.end(), address) -
                             addresses_.begin());
}

void AddressBook::MoveOnFrom(const std::string& address, Clock::time_point now) {
  for (size_t i = 0; i < size(); ++i) {
    if (addresses_[i] != address) continue;
    order_.MoveOnFrom(i, now);
    left_at_[address] = now;
    Doubt();
  }
}

void AddressBook::PassOverTo(const std::string& address, Clock::time_point now) {
  if (address == at(0) || !Contains(address)) return;
  order_.PassOverTo(IndexOf(address), now);
  Doubt();
}

}  // namespace rasputin::client
