// Shows the judge of keyspaces small journals, each with one fault or none.

#include "tests/sim/collections/keyspace_judge.h"

#include <gtest/gtest.h>

#include <string>

namespace rasputin::sim::collections::keyspace {
namespace {

class KeyspaceJudge : public testing::Test {
 protected:
  // Makes the next revision, which a client sees a second later than the one before.
  void Make(const Changes& changes) {
    journal_.model.Append(changes);
    journal_.See(now_ += kSecond, journal_.model.revision());
  }
  // Sends a put of the key `a`, which is executed and answered.
  KeyCall& Put(const std::string& value, int64_t lease = 0) {
    KeyCall& call = journal_.calls.emplace_back();
    pb::PutRequest* const put = call.request.add_success()->mutable_request_put();
    put->set_key("a");
    put->set_value(value);
    put->set_lease(lease);
    call.began = journal_.Know(now_ + 1, {});
    const Execution execution = journal_.model.Execute(call.request, journal_.model.revision());
    Make(execution.changes);
    call.ended = now_;
    call.response = execution.response;
    call.response.mutable_header()->set_revision(journal_.model.revision());
    return call;
  }
  std::string Broken() const { return JudgeKeyspace(journal_).guarantee; }

  Journal journal_;
  RealTime now_ = 0;
};

TEST_F(KeyspaceJudge, AWriteOfUnknownOutcomeMakesAtMostOneRevision) {
  KeyCall& call = Put("1");
  call.error = kTimedOut;
  EXPECT_EQ(Broken(), "Exactly Once");
  call.unknown = true;
  EXPECT_EQ(Broken(), "");
  Make(journal_.model.Execute(call.request, 2).changes);
  EXPECT_EQ(Broken(), "Exactly Once");
}

TEST_F(KeyspaceJudge, OnlyASerializableReadMayBeStaleAndNotBehindItsNode) {
  Put("1");
  KeyCall& read = journal_.calls.emplace_back();
  pb::RangeRequest* const range = read.request.add_success()->mutable_request_range();
  range->set_key("a");
  read.began = journal_.Know(now_, {});
  read.ended = now_ + 1;
  read.response.set_succeeded(true);
  read.response.add_responses()->mutable_response_range();
  read.response.mutable_header()->set_revision(1);
  EXPECT_EQ(Broken(), "Real-Time Order");
  range->set_serializable(true);
  EXPECT_EQ(Broken(), "");
  read.began.shown = 2;
  EXPECT_EQ(Broken(), "Nothing Behind What Was Shown");
  read.response.mutable_header()->set_revision(2);
  EXPECT_EQ(Broken(), "Answers");
}

TEST_F(KeyspaceJudge, ALeaseEndsOnlyAfterItsPromise) {
  journal_.leases[7].promised_until = 2 * kSecond;
  Put("1", 7);
  Make(journal_.model.EndLease(7, 2));
  EXPECT_EQ(Broken(), "");
  journal_.leases[7].promised_until = 3 * kSecond;
  EXPECT_EQ(Broken(), "Leases");
}

TEST_F(KeyspaceJudge, ProgressMustNotOvertakeAnEvent) {
  Put("1");
  WatchStream& stream = journal_.streams.emplace_back();
  stream.creations[1].request.set_key("a");
  stream.creations[1].request.set_start_revision(2);
  stream.progress_requests.emplace_back();
  stream.responses.resize(2);
  stream.responses[0].second.set_watch_id(1);
  stream.responses[0].second.set_created(true);
  pb::WatchResponse& next = stream.responses[1].second;
  next.set_watch_id(-1);
  next.mutable_header()->set_revision(2);
  EXPECT_EQ(Broken(), "Progress");
  next.set_watch_id(1);
  *next.add_events()->mutable_kv() = journal_.model.ChangesOf(2)[0];
  EXPECT_EQ(Broken(), "");
}

}  // namespace
}  // namespace rasputin::sim::collections::keyspace
