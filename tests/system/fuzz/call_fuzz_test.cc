// Every call that the front end carries out, with damaged requests.
//
// Four nodes' front ends over real kv and meta state (server/front/testing/fake_cluster.h). Each
// call is answered once, in time: with a response that parses, or with a code that says whose fault
// it is, a sentence and a reason; what was written before is still there.

#include <gtest/gtest.h>

#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>

#include "api/route/full_key.h"
#include "consensus/wire/frame.h"
#include "range/types/formats.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/auth/v1/auth.pb.h"
#include "rasputin/backup/v1/backup.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "rasputin/storage/v1/changes.pb.h"
#include "server/front/routing/forward_frame.h"
#include "server/front/testing/fake_cluster.h"
#include "tests/system/fuzz/inputs.h"
#include "tests/system/fuzz/trial.h"

namespace rasputin::fuzz {
namespace {

using server::Rpc;

constexpr uint64_t kUsualCalls = 4'000;
// Splits and collections pile up: a new cluster after so many calls.
constexpr uint64_t kClusterCalls = 500;

// Collections that may be dropped.
constexpr const char* kDoomed[] = {"doomed-1", "doomed-2", "doomed-3", "doomed-4"};

kv::v1::SetRequest Canary() {
  kv::v1::SetRequest request;
  request.set_key("canary in a mine");
  request.set_value("alive");
  return request;
}

server::FrontOptions OptionsWithSecrets() {
  static uint64_t drawn = 0;
  server::FrontOptions options;
  options.secret_number = [] { return drawn += 2; };
  options.fresh_token = [] { return server::FreshToken{"text", std::to_string(++drawn), "hash"}; };
  return options;
}

// Lets an administrator make all further calls.
void AllowChangesOfPermissions(server::FakeCluster* cluster) {
  static const server::Caller root{"root", "", 0, 0, true};
  static const server::Caller admin{"operator", "", 0, 0, true};
  cluster->caller = &root;
  auth::v1::PutRoleRequest role;
  role.mutable_role()->set_name("administrators");
  role.mutable_role()->add_grants()->set_action(type::v1::ACTION_ADMIN);
  EXPECT_TRUE(cluster->Call(1, Rpc::kAuthPutRole, role).ok());
  auth::v1::PutUserRequest user;
  user.mutable_user()->add_roles(role.role().name());
  user.mutable_user()->set_name(admin.user);
  EXPECT_TRUE(cluster->Call(1, Rpc::kAuthPutUser, user).ok());
  cluster->caller = &admin;
}

// Four stores; keys in three ranges, each led by another of the first three. The fourth has no
// replica, so that it may go.
std::unique_ptr<server::FakeCluster> NewCluster() {
  auto cluster = std::make_unique<server::FakeCluster>(4, OptionsWithSecrets(), 3);
  EXPECT_TRUE(cluster->Call(1, Rpc::kKvSet, Canary()).ok());
  cluster->SplitSilently(api::FullKey(2, "b"), 50);
  cluster->SplitSilently(api::FullKey(2, "c"), 51);
  cluster->SetLeader(50, 2);
  cluster->SetLeader(51, 3);
  for (const uint64_t range : {1, 2, 50, 51}) cluster->TellObservers(range);
  cluster->Settle();
  for (const char* name : kDoomed) {
    admin::v1::CreateCollectionRequest create;
    create.set_name(name);
    create.set_type(type::v1::COLLECTION_TYPE_KV);
    EXPECT_TRUE(cluster->Call(1, Rpc::kCollectionCreateCollection, create).ok());
  }
  return cluster;
}

void ExpectCanary(server::FakeCluster* cluster) {
  kv::v1::GetRequest get;
  get.set_key(Canary().key());
  const server::FakeCall call = cluster->Call(2, Rpc::kKvGet, get);
  ASSERT_TRUE(call.ok()) << call.result->message;
  ASSERT_EQ(call.Body<kv::v1::GetResponse>().value(), "alive");
}

// Most inputs would be refused for a collection that does not exist or an id of another time.
template <typename Request>
void MakeLikely(Random* random, Request* request) {
  for (const char* name : {"collection", "request_id"}) {
    const auto* field = request->GetDescriptor()->FindFieldByName(name);
    if (field == nullptr || (*random)() % 4 == 0) continue;
    request->GetReflection()->ClearField(request, field);
  }
}
// What is refused unless it is just so.
void MakeLikely(Random* random, peer::v1::JoinRequest* request) {
  if ((*random)() % 4 == 0) return;
  request->set_cluster_id(99);
  request->set_known_version(range::kNewestClusterVersion);
  request->mutable_store()->clear_store_id();
}
void MakeLikely(Random* random, backup::v1::ReadChangesRequest* request) {
  if ((*random)() % 4 == 0) return;
  request->clear_until();
  request->set_hold_ms(request->hold_ms() % 600'000);
  for (backup::v1::Cursor& cursor : *request->mutable_cursors()) {
    if ((*random)() % 4 != 0) cursor.clear_collection();
    cursor.set_collection_id(2);
  }
}
uint64_t samples_id = 0;  // That of the collection "samples".
void MakeLikely(Random* random, backup::v1::ReadJournalRequest* request) {
  if ((*random)() % 4 == 0) return;
  request->set_collection("samples");
  request->set_collection_id(samples_id);
  request->set_after((*random)() % 4);
  request->set_until((*random)() % 8);
  if ((*random)() % 2 == 0) request->clear_page_token();
}
void MakeLikely(Random* random, admin::v1::DropCollectionRequest* request) {
  if ((*random)() % 4 != 0) request->set_name(kDoomed[(*random)() % 4]);
}
void MakeLikely(Random* random, admin::v1::DecommissionStoreRequest* request) {
  request->set_store_id((*random)() % 6);
}

template <typename Request, typename Response>
void Fuzz(Rpc method, void (*prepare)(server::FakeCluster*) = nullptr) {
  std::unique_ptr<server::FakeCluster> cluster;
  Request scratch;
  const TrialOptions options{std::string(scratch.GetTypeName()), static_cast<uint64_t>(method),
                             kUsualCalls, 0};
  TryInputs(options, [&](Random* random, uint64_t run, bool* accepted) {
    if (run % kClusterCalls == 0) {
      if (cluster != nullptr) ExpectCanary(cluster.get());
      cluster = NewCluster();
      if (prepare != nullptr) prepare(cluster.get());
    }
    Fill(random, &scratch);
    MakeLikely(random, &scratch);
    std::string bytes = scratch.SerializeAsString();
    if ((*random)() % 3 != 0) bytes = Mutated(random, std::move(bytes));
    server::FakeCall call;
    cluster->Start(1 + (*random)() % 4, method, bytes, &call);
    cluster->RunUntilDone(call);
    *accepted = call.ok();
    const server::CallResult& result = *call.result;
    ASSERT_FALSE(IsFault(result.code, result.message, result.details))
        << absl::StatusCodeToString(result.code) << ": " << result.message;
    if (call.ok()) {
      Response response;
      ASSERT_TRUE(response.ParseFromString(std::string(result.body)));
    }
  });
  ExpectCanary(cluster.get());
}

TEST(FuzzCalls, Get) { Fuzz<kv::v1::GetRequest, kv::v1::GetResponse>(Rpc::kKvGet); }
TEST(FuzzCalls, Set) { Fuzz<kv::v1::SetRequest, kv::v1::SetResponse>(Rpc::kKvSet); }
TEST(FuzzCalls, Cas) { Fuzz<kv::v1::CasRequest, kv::v1::CasResponse>(Rpc::kKvCas); }
TEST(FuzzCalls, Delete) { Fuzz<kv::v1::DeleteRequest, kv::v1::DeleteResponse>(Rpc::kKvDelete); }
TEST(FuzzCalls, Scan) { Fuzz<kv::v1::ScanRequest, kv::v1::ScanResponse>(Rpc::kKvScan); }
TEST(FuzzCalls, Batch) { Fuzz<kv::v1::BatchRequest, kv::v1::BatchResponse>(Rpc::kKvBatch); }

TEST(FuzzCalls, VerifyRange) {
  Fuzz<admin::v1::VerifyRangeRequest, admin::v1::VerifyRangeResponse>(Rpc::kClusterVerifyRange);
}

// The fake ranges keep no history, so they answer like a range without changes.
void AnswerChanges(server::FakeCluster* cluster) {
  cluster->intercept = [](consensus::StoreId,
                          const range::Request& request) -> std::optional<range::Response> {
    if (request.operation != kv::Operation::kChanges) return std::nullopt;
    range::Response response;
    storage::v1::ChangesResult none;
    none.set_next_version(std::numeric_limits<uint64_t>::max());
    response.body = absl::Cord(none.SerializeAsString());
    return response;
  };
}

TEST(FuzzCalls, ListHolds) {
  Fuzz<admin::v1::ListHoldsRequest, admin::v1::ListHoldsResponse>(Rpc::kCollectionListHolds);
}

TEST(FuzzCalls, EndHolds) {
  Fuzz<admin::v1::EndHoldsRequest, admin::v1::EndHoldsResponse>(Rpc::kCollectionEndHolds);
}

TEST(FuzzCalls, ReadChanges) {
  Fuzz<backup::v1::ReadChangesRequest, backup::v1::ReadChangesResponse>(Rpc::kBackupReadChanges,
                                                                        AnswerChanges);
}

TEST(FuzzCalls, ReportBackup) {
  Fuzz<backup::v1::ReportBackupRequest, backup::v1::ReportBackupResponse>(Rpc::kBackupReportBackup,
                                                                          AnswerChanges);
}

TEST(FuzzCalls, ListBackups) {
  Fuzz<backup::v1::ListBackupsRequest, backup::v1::ListBackupsResponse>(Rpc::kBackupListBackups,
                                                                        AnswerChanges);
}

TEST(FuzzCalls, ReadJournal) {
  Fuzz<backup::v1::ReadJournalRequest, backup::v1::ReadJournalResponse>(
      Rpc::kBackupReadJournal, [](server::FakeCluster* cluster) {
        AnswerChanges(cluster);
        admin::v1::CreateCollectionRequest create;
        create.set_name("samples");
        create.set_type(type::v1::COLLECTION_TYPE_TIMESERIES);
        samples_id = cluster->Call(1, Rpc::kCollectionCreateCollection, create)
                         .Body<admin::v1::CreateCollectionResponse>()
                         .collection()
                         .id();
      });
}

TEST(FuzzCalls, ForgetBackup) {
  Fuzz<backup::v1::ForgetBackupRequest, backup::v1::ForgetBackupResponse>(Rpc::kBackupForgetBackup,
                                                                          AnswerChanges);
}

#define RASPUTIN_ADMIN_CALL(service, name)                                            \
  TEST(FuzzCalls, name) {                                                             \
    Fuzz<admin::v1::name##Request, admin::v1::name##Response>(Rpc::k##service##name); \
  }
RASPUTIN_ADMIN_CALL(Collection, CreateCollection)
RASPUTIN_ADMIN_CALL(Collection, GetCollection)
RASPUTIN_ADMIN_CALL(Collection, ListCollections)
RASPUTIN_ADMIN_CALL(Collection, UpdateCollection)
RASPUTIN_ADMIN_CALL(Collection, DropCollection)
RASPUTIN_ADMIN_CALL(Directory, LookupRange)
RASPUTIN_ADMIN_CALL(Directory, ListRanges)
RASPUTIN_ADMIN_CALL(Cluster, GetStatus)
RASPUTIN_ADMIN_CALL(Cluster, ListStores)
RASPUTIN_ADMIN_CALL(Cluster, DescribeRange)
RASPUTIN_ADMIN_CALL(Cluster, SplitRange)
RASPUTIN_ADMIN_CALL(Cluster, MergeRanges)
RASPUTIN_ADMIN_CALL(Cluster, ListLoads)
RASPUTIN_ADMIN_CALL(Cluster, TransferLease)
RASPUTIN_ADMIN_CALL(Cluster, ChangeReplicas)
RASPUTIN_ADMIN_CALL(Cluster, DecommissionStore)
RASPUTIN_ADMIN_CALL(Cluster, GetPlan)
RASPUTIN_ADMIN_CALL(Cluster, SetPlacement)
RASPUTIN_ADMIN_CALL(Cluster, DrainStore)
#undef RASPUTIN_ADMIN_CALL

#define RASPUTIN_AUTH_CALL(name)                                                        \
  TEST(FuzzCalls, name) {                                                               \
    Fuzz<auth::v1::name##Request, auth::v1::name##Response>(Rpc::kAuth##name,           \
                                                            AllowChangesOfPermissions); \
  }
RASPUTIN_AUTH_CALL(PutRole)
RASPUTIN_AUTH_CALL(PutUser)
RASPUTIN_AUTH_CALL(CreateToken)
RASPUTIN_AUTH_CALL(ListRoles)
RASPUTIN_AUTH_CALL(ListUsers)
RASPUTIN_AUTH_CALL(ListTokens)
RASPUTIN_AUTH_CALL(ListRefusedCertificates)
#undef RASPUTIN_AUTH_CALL

// It ends with the client alone, unless it is no request at all.
TEST(FuzzCalls, FollowRanges) {
  server::FrontOptions front;
  front.directory_period = std::chrono::seconds(1);
  server::FakeCluster cluster(3, front);
  admin::v1::FollowRangesRequest scratch;
  const TrialOptions options{std::string(scratch.GetTypeName()), 26, kUsualCalls, 0};
  TryInputs(options, [&](Random* random, uint64_t, bool* accepted) {
    const std::string bytes = AnyInput(random, &scratch);
    server::FakeCall call;
    cluster.Start(1 + (*random)() % 3, Rpc::kDirectoryFollowRanges, bytes, &call);
    cluster.Advance(std::chrono::milliseconds(10));
    if (call.result.has_value()) {
      ASSERT_EQ(call.result->code, absl::StatusCode::kInvalidArgument);
      return;
    }
    *accepted = true;
    admin::v1::FollowRangesResponse page;
    ASSERT_FALSE(call.encoded_pages.empty());
    ASSERT_TRUE(page.ParseFromString(call.encoded_pages.back()));
    EXPECT_TRUE(page.complete());
    cluster.front(1).Cancel(call.id);
    cluster.front(2).Cancel(call.id);
    cluster.front(3).Cancel(call.id);
  });
}

TEST(FuzzCalls, Join) { Fuzz<peer::v1::JoinRequest, peer::v1::JoinResponse>(Rpc::kPeerJoin); }

// Requests and answers that other front ends send, as far as they decode and honest nodes may send
// them: nodes trust each other.
TEST(FuzzCalls, Forwarded) {
  std::unique_ptr<server::FakeCluster> cluster;
  peer::v1::ReplicateRequest scratch;
  const TrialOptions options{"forwarded", 1, kUsualCalls, 0.001};
  TryInputs(options, [&](Random* random, uint64_t run, bool* accepted) {
    if (run % kClusterCalls == 0) {
      if (cluster != nullptr) ExpectCanary(cluster.get());
      cluster = NewCluster();
    }
    const auto frame = consensus::wire::DecodeFrame(Fragmented(random, AnyInput(random, &scratch)));
    if (!frame.ok()) return;
    server::FrontEnd& front = cluster->front(1 + (*random)() % 3);
    const server::StoreId from(1 + (*random)() % 3);
    for (const auto& forwarded : frame->requests) {
      auto request = server::FromFrame(forwarded);
      // The meta range's rows and commands, splits and the steps of merges are the nodes' own, not
      // clients'.
      if (!request.ok() || request->payload.operation >= kv::Operation::kSplit) continue;
      // The fake stores do what they are asked for; a real one judges the target.
      if (request->kind == server::ForwardKind::kChangeReplicas) continue;
      request->target = server::StoreId(1 + (*random)() % 3);
      request->payload.range = server::RangeId((*random)() % 2 == 0 ? 2 : 50 + (*random)() % 3);
      request->payload.generation = consensus::Generation(1 + (*random)() % 3);
      front.OnForward(cluster->now, from, *std::move(request));
      *accepted = true;
    }
    for (const auto& answered : frame->replies) {
      server::ForwardReply reply = server::FromFrame(answered);
      // One of a generation yet to come would hide the real one.
      reply.response.descriptors.clear();
      front.OnForwardReply(cluster->now, from, std::move(reply));
    }
    cluster->Settle();
  });
  ExpectCanary(cluster.get());
}

}  // namespace
}  // namespace rasputin::fuzz
