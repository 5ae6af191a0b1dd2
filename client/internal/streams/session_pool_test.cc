// Checks that request ids stay within what a range remembers, with few client ids.

#include "client/internal/streams/session_pool.h"

#include <gtest/gtest.h>

#include <set>

namespace rasputin::client {
namespace {

TEST(SessionPool, NeverOverrunsAnOpenWriteAndUsesItsClientIdsAgain) {
  SessionPool pool;
  type::v1::RequestId slow;
  const size_t first = pool.WithRoomFor(1);
  pool.Begin(first, 5, &slow);
  std::set<uint64_t> clients;
  type::v1::RequestId id;
  for (int i = 0; i < 5000; ++i) {
    const size_t session = pool.WithRoomFor(1);
    pool.Begin(session, 5, &id);
    ASSERT_EQ(id.client_id() == slow.client_id(), i < 1023);
    ASSERT_EQ(id.acked_below(), i < 1023 ? slow.sequence() : id.sequence());
    clients.insert(id.client_id());
    pool.Done(session, id.sequence());
  }
  EXPECT_EQ(clients.size(), 2u);

  pool.Done(first, slow.sequence());
  pool.Begin(pool.WithRoomFor(1024), 5, &id);
  EXPECT_EQ(id.client_id(), slow.client_id());
  EXPECT_EQ(id.sequence(), 1025u);
  EXPECT_NE(pool.WithRoomFor(1024), first);
}

TEST(SessionPool, DrawsNewClientIdsAfterAPauseInEitherDirection) {
  SessionPool pool;
  std::set<uint64_t> clients;
  const auto clients_after_writes_at = [&](uint64_t now_ms) {
    for (int i = 0; i < 2000; ++i) {
      type::v1::RequestId id;
      pool.Begin(pool.WithRoomFor(1), now_ms, &id);
      clients.insert(id.client_id());
    }
    for (uint64_t sequence = 1; sequence <= SessionPool::kSequencesMax; ++sequence) {
      for (const size_t session : {0, 1}) pool.Done(session, sequence);
    }
    return clients.size();
  };
  EXPECT_EQ(clients_after_writes_at(0), 2u);
  EXPECT_EQ(clients_after_writes_at(5000), 2u);
  EXPECT_EQ(clients_after_writes_at(10001), 4u);
  EXPECT_EQ(clients_after_writes_at(5000), 6u);
}

}  // namespace

}  // namespace rasputin::client
