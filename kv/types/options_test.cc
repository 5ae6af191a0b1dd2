// Tests the defaults and limits of a keyspace's options.

#include "kv/types/options.h"

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "api/messages/message_text.h"

namespace rasputin::kv {
namespace {

using type::v1::COLLECTION_TYPE_ETCD;
using type::v1::CollectionOptions;

CollectionOptions OptionsFromText(const std::string& text) {
  CollectionOptions options;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &options)) << text;
  return options;
}

TEST(KeyspaceOptions, ACreationStoresTheDefaultsButNoSlot) {
  CollectionOptions options;
  ASSERT_TRUE(SettleOptions(COLLECTION_TYPE_ETCD, nullptr, &options).ok());
  EXPECT_EQ(api::MessageText(options),
            "quota_bytes: 68719476736 keyspace { request_bytes_max: 1572864 operations_max: 128 }");
}

TEST(KeyspaceOptions, AnUpdateKeepsSlotAndLimitsButMayRemoveQuotaAndUrls) {
  const CollectionOptions before = OptionsFromText(
      "quota_bytes: 9 keyspace { slot_number: 3 client_urls: 'http://a:1' request_bytes_max: 2048 "
      "operations_max: 7 }");
  CollectionOptions options = OptionsFromText("keyspace { operations_max: 8 }");
  ASSERT_TRUE(SettleOptions(COLLECTION_TYPE_ETCD, &before, &options).ok());
  EXPECT_EQ(api::MessageText(options),
            "keyspace { slot_number: 3 request_bytes_max: 2048 operations_max: 8 }");
}

TEST(KeyspaceOptions, RefusalsNameTheLimit) {
  for (const auto& [text, complaint] : {
           std::pair("durability: DURABILITY_ASYNC", "has no async"),
           {"retention_bytes: 1", "has no retention_bytes"},
           {"keyspace { slot_number: 1025 }", "the slot is 1024; it must be from 0 to 1023"},
           {"keyspace { request_bytes_max: 33554433 }", "from 1024 to 33554432"},
           {"keyspace { request_bytes_max: 1023 }", "from 1024 to 33554432"},
           {"keyspace { operations_max: 131073 }", "at most 131072"},
           {"keyspace { client_urls: 'node1:2379' }", "https://HOST:PORT"},
           {"keyspace { client_urls: 'http://a b' }", "without spaces"},
       }) {
    CollectionOptions options = OptionsFromText(text);
    EXPECT_THAT(SettleOptions(COLLECTION_TYPE_ETCD, nullptr, &options).ToString(),
                testing::HasSubstr(complaint));
  }
  CollectionOptions options = OptionsFromText("keyspace { slot_number: 1 }");
  EXPECT_THAT(SettleOptions(type::v1::COLLECTION_TYPE_KV, nullptr, &options).ToString(),
              testing::HasSubstr("type kv has no keyspace options"));
}

}  // namespace
}  // namespace rasputin::kv
