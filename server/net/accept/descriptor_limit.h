// How many descriptors the process may have, and how many of them connections may take.
//
// Every connection is a descriptor, and so is every open file of the store: connections get what is
// left when the store has its share, so that no number of clients keeps a segment of the log or a
// table from being opened. Not responsible for who gets a place (places.h). Thread-safe.

#ifndef RASPUTIN_SERVER_NET_ACCEPT_DESCRIPTOR_LIMIT_H_
#define RASPUTIN_SERVER_NET_ACCEPT_DESCRIPTOR_LIMIT_H_

#include <cstdint>
#include <string>

namespace rasputin::server {

// Raises the soft limit to the hard one, as every process may, and returns what holds then. Before
// anything else is opened: what is started later inherits it.
uint64_t RaiseDescriptorLimit();

// Connections that may be open at a time, at each port.
struct ConnectionShares {
  uint64_t clients = 0;
  uint64_t peers = 0;
  uint64_t http = 0;
};

// `connections_max`: of clients, as the user wants it.
ConnectionShares ShareDescriptors(uint64_t descriptors, uint64_t connections_max);

// Returns how many tables the engine may keep open, if each takes two descriptors.
int OpenTablesMax(uint64_t descriptors);

// A sentence for the log; empty if all that was wanted is there.
std::string DescribeShortage(uint64_t descriptors, uint64_t connections_max);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_ACCEPT_DESCRIPTOR_LIMIT_H_
