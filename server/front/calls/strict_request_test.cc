// Tests which unknown or malformed fields make the admin services refuse a request.

#include "server/front/calls/strict_request.h"

#include "gtest/gtest.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/peer/v1/peer.pb.h"

namespace rasputin::server {
namespace {

using admin::v1::CreateCollectionRequest;

CreateCollectionRequest Whole() {
  CreateCollectionRequest request;
  request.set_name("orders");
  request.set_type(type::v1::COLLECTION_TYPE_KV);
  request.mutable_options()->set_replication_factor(3);
  request.mutable_options()->mutable_split()->set_size_bytes(1 << 20);
  auto& labels = *request.mutable_options()->mutable_placement()->mutable_required_labels();
  labels["zone"] = "a";
  labels["rack"] = "1";
  return request;
}

absl::Status Check(const std::string& encoded) {
  CreateCollectionRequest request;
  return ParseRequest(encoded, &request);
}

TEST(StrictRequest, TakesEveryFieldThatIsKnown) {
  EXPECT_TRUE(Check(Whole().SerializeAsString()).ok());
  EXPECT_TRUE(Check("").ok());
}

TEST(StrictRequest, NamesAnUnknownFieldAtAnyDepth) {
  CreateCollectionRequest request = Whole();
  CreateCollectionRequest* const top = &request;
  auto* const split = request.mutable_options()->mutable_split();
  for (google::protobuf::Message* message : {static_cast<google::protobuf::Message*>(top),
                                             static_cast<google::protobuf::Message*>(split)}) {
    auto* unknown = message->GetReflection()->MutableUnknownFields(message);
    unknown->AddVarint(77, 1);
    const absl::Status refused = Check(request.SerializeAsString());
    EXPECT_TRUE(absl::IsInvalidArgument(refused));
    EXPECT_EQ(
        refused.message().find("field 77 of " + std::string(message->GetDescriptor()->name())), 0u)
        << refused;
    unknown->Clear();
  }
}

// Protobuf's own parser drops such fields without a trace.
TEST(StrictRequest, NamesAnUnknownFieldOfAnEntryOfAMap) {
  // options (3) > placement (3) > required_labels (1) > field 3, the number 1.
  EXPECT_TRUE(absl::IsInvalidArgument(Check("\x1a\x06\x1a\x04\x0a\x02\x18\x01")));
}

TEST(StrictRequest, RefusesAWrongTypeAndASingleFieldGivenTwice) {
  EXPECT_TRUE(absl::IsInvalidArgument(Check("\x08\x01"))) << "a number for a name";
  const absl::Status twice = Check(Whole().SerializeAsString() + Whole().SerializeAsString());
  EXPECT_EQ(twice.message(), "field 1 of CreateCollectionRequest is given more than once");
}

TEST(StrictRequest, RefusesWhatIsNoMessageAtAll) {
  EXPECT_TRUE(absl::IsInvalidArgument(Check("orders")));
  const std::string whole = Whole().SerializeAsString();
  EXPECT_TRUE(absl::IsInvalidArgument(Check(whole.substr(0, whole.size() - 1))));
}

TEST(StrictRequest, TakesANewerNodeAtWhatIsKnownOfItsRequest) {
  peer::v1::JoinRequest request;
  request.set_cluster_id(7);
  request.mutable_store()
      ->GetReflection()
      ->MutableUnknownFields(request.mutable_store())
      ->AddVarint(77, 1);
  peer::v1::JoinRequest parsed;
  EXPECT_TRUE(ParseRequest(request.SerializeAsString(), &parsed).ok());
  EXPECT_EQ(parsed.cluster_id(), 7u);
}

}  // namespace
}  // namespace rasputin::server
