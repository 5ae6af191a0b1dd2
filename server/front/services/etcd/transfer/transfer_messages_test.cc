// Tests the checks of a load, and the paging of leases.

#include "server/front/services/etcd/transfer/transfer_messages.h"

#include <gtest/gtest.h>

namespace rasputin::server {
namespace {

using storage::v1::KeyspaceLoad;

TEST(LoadSteps, ComeInTheOrderOfTheFieldsUnlessAKeyIsImpossible) {
  keyspace::v1::LoadRequest request;
  EXPECT_FALSE(LoadStepsOf(request).ok());
  request.set_begin(true);
  request.set_end_revision(9);
  keyspace::v1::Key* const key = request.add_keys();
  EXPECT_FALSE(LoadStepsOf(request).ok());
  key->set_key("a");
  key->set_version(1);
  key->set_create_revision(5);
  key->set_mod_revision(4);
  EXPECT_FALSE(LoadStepsOf(request).ok());
  key->set_mod_revision(5);
  const auto steps = LoadStepsOf(request);
  ASSERT_TRUE(steps.ok());
  ASSERT_EQ(steps->size(), 3u);
  EXPECT_EQ(steps->at(0).step(), KeyspaceLoad::STEP_BEGIN);
  EXPECT_EQ(steps->at(1).keys_size(), 1);
  EXPECT_EQ(steps->at(2).revision(), 9u);
}

TEST(DumpedLeases, GoOnBehindTheLastIdAsAnUnsignedNumber) {
  storage::v1::KeyspaceAnswer answer;
  answer.set_more(true);
  answer.add_leases()->set_id(-2);
  keyspace::v1::DumpResponse page;
  FillDumpedLeases(answer, &page);
  EXPECT_EQ(page.resume_key(), "18446744073709551615");
}

}  // namespace
}  // namespace rasputin::server
