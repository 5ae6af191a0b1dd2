// Tests when a client that respects proxies calls leaders [L-17].

#include "client/internal/leader_cache.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "api/nodes/node_of_store.h"
#include "api/route/full_key.h"
#include "client/client_options.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::client {
namespace {

// Returns where a client of `endpoint` sends a request after a lookup has named only the store with
// this address and number.
std::string AddressAfterLookup(const std::string& endpoint, const std::string& address,
                               uint32_t number) {
  admin::v1::LookupRangeResponse response;
  response.set_cluster_id(7);
  response.mutable_route()->set_leader_store_id(4);
  type::v1::RangeDescriptor* const range = response.mutable_route()->mutable_range();
  range->set_range_id(2);
  range->set_generation(1);
  range->set_collection_id(1);
  range->set_start_key(api::FullKey(1, ""));
  range->set_end_key(api::FullKey(2, ""));
  range->add_replicas()->set_store_id(4);
  type::v1::StoreDescriptor* const store = response.add_stores();
  store->set_store_id(4);
  store->set_client_address(address);
  if (number > 1) api::SetNode("127.0.0.1:7770", number, store);

  ClientOptions options;
  options.endpoints = {endpoint};
  LeaderCache cache(options);
  const LeaderCache::Clock::time_point now = LeaderCache::Clock::now();
  cache.Learn(/*endpoint=*/true, "", response, now);
  return std::string(cache.Find("", "key", now).address);
}

TEST(LeaderCache, CallsLeadersIfAnEndpointIsTheAddressOfAStore) {
  EXPECT_EQ(AddressAfterLookup("127.0.0.1:8880", "127.0.0.1:8880", 1), "127.0.0.1:8880");
  EXPECT_EQ(AddressAfterLookup("127.0.0.1:8882", "127.0.0.1:8882", 3), "127.0.0.1:8882");
}

TEST(LeaderCache, CallsLeadersIfAnEndpointIsTheNodeOfAFurtherStore) {
  EXPECT_EQ(AddressAfterLookup("127.0.0.1:8880", "127.0.0.1:8882", 3), "127.0.0.1:8882");
  EXPECT_EQ(AddressAfterLookup("[::1]:8880", "[::1]:8881", 2), "[::1]:8881");
}

TEST(LeaderCache, TakesAnyOtherPortForAProxy) {
  EXPECT_EQ(AddressAfterLookup("127.0.0.1:8880", "127.0.0.1:8882", 1), "");
  EXPECT_EQ(AddressAfterLookup("127.0.0.1:8880", "127.0.0.1:8882", 2), "");
  EXPECT_EQ(AddressAfterLookup("127.0.0.1:8880", "127.0.0.1:8882", 4000000000), "");
}

}  // namespace
}  // namespace rasputin::client
