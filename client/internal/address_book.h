// Turns a client's endpoints into the addresses of nodes, and says in which order to try them
// [L-1].
//
// An IP address stands for itself, and so does a name with at most one address, which gRPC then
// resolves. A name with several becomes one address for each, written as "db:8880 (10.0.0.1)".
// Names are looked up on threads that exist only meanwhile, first when the book is used and again
// after failures. No method waits. Not thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_ADDRESS_BOOK_H_
#define RASPUTIN_CLIENT_INTERNAL_ADDRESS_BOOK_H_

#include <chrono>
#include <cstddef>
#include <future>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/internal/endpoint_order.h"

namespace rasputin::client {

// A connection on which a call fails is replaced unless it is younger than this [L-1].
inline constexpr std::chrono::seconds kConnectionAgeMin(1);

// One of the several addresses of a name.
struct NamedAddress {
  std::string name;    // The endpoint, whose host the node's certificate must name.
  std::string target;  // The IP address with the port.
};

// Returns no value for an address that stands for itself.
std::optional<NamedAddress> SplitNamedAddress(const std::string& address);

class AddressBook {
 public:
  using Clock = std::chrono::steady_clock;

  // There must be at least one endpoint (CHECK). The addresses of one name come in a random order.
  AddressBook(const std::vector<std::string>& endpoints, bool random_first);
  ~AddressBook();

  // Begins the lookups that are due, and takes in those that have ended. Returns whether the
  // addresses have changed. A lookup that fails leaves them as they are.
  bool Update(Clock::time_point now);
  // Returns whether the first lookups are under way and still worth waiting for.
  bool IsSettling(Clock::time_point now) const { return running_ > 0 && now < settled_by_; }
  // Has the names looked up again, at most once a second.
  void Doubt() { doubted_ = true; }
  // Returns the end of an error's sentence that lists the names whose lookup has failed or hangs.
  // It is empty if there are none.
  std::string BlameNames(Clock::time_point now) const;

  size_t size() const { return addresses_.size(); }
  const std::vector<std::string>& addresses() const { return addresses_; }
  // The present address has the rank 0.
  const std::string& at(size_t rank) const { return addresses_[order_.order()[rank]]; }
  bool Contains(const std::string& address) const { return IndexOf(address) < size(); }
  // These work like those of EndpointOrder, and ignore an address that is not in the book.
  void MoveOnFrom(const std::string& address, Clock::time_point now);
  void PassOverTo(const std::string& address, Clock::time_point now);

 private:
  struct Entry {
    std::string endpoint;
    std::vector<std::string> addresses;  // There is at least one.
    std::future<std::vector<std::string>> lookup;
    Clock::time_point asked_at{};
    bool was_found = false;  // The last lookup that has ended gave an address.
  };

  size_t IndexOf(const std::string& address) const;
  void BeginLookups();
  void Rearrange(size_t changed_entry);

  const bool random_first_;
  std::vector<Entry> entries_;
  std::vector<std::string> addresses_;  // These are those of all entries.
  EndpointOrder order_;
  std::map<std::string, Clock::time_point> left_at_;
  size_t running_ = 0;
  bool doubted_ = true;
  std::optional<Clock::time_point> looked_up_at_;
  Clock::time_point settled_by_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_ADDRESS_BOOK_H_
