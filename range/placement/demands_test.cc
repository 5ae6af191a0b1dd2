// What a collection demands of the placement, as its descriptor says.

#include "range/placement/demands.h"

#include <gtest/gtest.h>

#include "api/restores/idempotency_name.h"

namespace rasputin::range {
namespace {

TEST(Demands, IdempotencyKeysGetAsManyReplicasAsTheMetaRangeUnlessAnOperatorChooses) {
  type::v1::Collection collection;
  collection.set_type(type::v1::COLLECTION_TYPE_KV);
  const auto factor = [&collection] {
    return FactorOf(ToPlacementCollection(collection), /*default_factor=*/3, /*system_factor=*/5);
  };
  collection.set_name("orders");
  EXPECT_EQ(factor(), 3u);
  collection.set_name(api::kIdempotencyCollection);
  EXPECT_EQ(factor(), 5u);
  collection.mutable_options()->set_replication_factor(7);
  EXPECT_EQ(factor(), 7u);
}

}  // namespace
}  // namespace rasputin::range
