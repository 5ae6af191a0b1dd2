// Compares the check with a second, simple implementation on random roles and requests.
//
// The second one reads requests with protobuf's own parser, and tries key after key against a plain
// list of grants. Half of the requests are encoded in ways in which parsers tend to differ.

#include <cstdio>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "api/messages/protobuf_log.h"
#include "api/route/full_key.h"
#include "gtest/gtest.h"
#include "kv/format/wire.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/access/request_check.h"
#include "server/front/access/testing/test_book.h"
#include "server/loop/direct/plain_get.h"

namespace rasputin::server {
namespace {

using namespace std::string_literals;
using type::v1::Action;

const std::vector<std::string> kKeys = {"",      "\0"s, "a",    "a\0"s, "a\0\0"s, "ab",
                                        "a\xff", "b",   "\x7f", "\x80", "\xff",   "\xff\xff"};
const std::vector<std::string> kNames = {"",       "default", "Default", "de",
                                         "orders", "orders2", "or*"};
const std::vector<std::string> kPatterns = {"*", "de*", "de", "default", "orders", "orders*"};

// Our parser leaves a name that is not UTF-8 to the lookup, which finds no such collection.
// It takes an idempotency key as bytes. protobuf stops at either, and keeps what it has read.
bool HasBadName(const google::protobuf::Message& partly_read) {
  const std::string text = partly_read.DebugString();
  const auto is_bad = [&text](const char* field) {
    const size_t name = text.rfind(field);
    return name != std::string::npos && text.find('\\', name) < text.find('\n', name);
  };
  return is_bad("collection: ") || is_bad("idempotency_key: ");
}

struct Simple {
  bool May(Action action, const std::string& collection, const std::string& key) const {
    for (const type::v1::Grant& grant : grants) {
      if (grant.action() != action || !Names(grant, collection)) continue;
      if (grant.start() <= key && (grant.end().empty() || key < grant.end())) return true;
    }
    return false;
  }
  static bool Names(const type::v1::Grant& grant, std::string name) {
    if (name.empty()) name = "default";
    const std::string& pattern = grant.collection();
    if (pattern.back() != '*') return name == pattern;
    return absl::StartsWith(name, pattern.substr(0, pattern.size() - 1));
  }
  bool Both(const std::string& name, const std::string& key) const {
    return May(kRead, name, key) && May(kWrite, name, key);
  }
  bool Either(const std::string& name, const std::string& key) const {
    return May(kRead, name, key) || May(kWrite, name, key);
  }

  bool Allows(const kv::v1::GetRequest& r) const { return May(kRead, r.collection(), r.key()); }
  bool Allows(const kv::v1::SetRequest& r) const { return May(kWrite, r.collection(), r.key()); }
  bool Allows(const kv::v1::CasRequest& r) const { return Both(r.collection(), r.key()); }
  bool Allows(const kv::v1::DeleteRequest& r) const { return Both(r.collection(), r.key()); }
  // A gap between grants begins at one of kKeys, so no other key needs to be tried.
  bool Allows(const kv::v1::ScanRequest& r) const {
    for (const std::string& key : kKeys) {
      const bool scanned = r.start() <= key && (r.end().empty() || key < r.end());
      if (scanned && !May(kRead, r.collection(), key)) return false;
    }
    return May(kRead, r.collection(), r.start());
  }
  bool Allows(const kv::v1::BatchRequest& r) const {
    for (const kv::v1::BatchOperation& one : r.operations()) {
      if (one.has_get() && !May(kRead, r.collection(), one.get().key())) return false;
      if (one.has_set() && !May(kWrite, r.collection(), one.set().key())) return false;
      if (one.has_cas() && !Both(r.collection(), one.cas().key())) return false;
      if (one.has_delete_() && !Both(r.collection(), one.delete_().key())) return false;
    }
    return true;
  }
  bool Allows(const kv::v1::PipelineOperation& one) const {
    if (one.has_get()) return Allows(one.get());
    if (one.has_set()) return Allows(one.set());
    if (one.has_cas()) return Allows(one.cas());
    return one.has_delete_() && Allows(one.delete_());
  }
  bool Allows(const admin::v1::LookupRangeRequest& r) const {
    return Either(r.collection(), r.key());
  }
  bool Allows(const admin::v1::GetCollectionRequest& r) const {
    for (const type::v1::Grant& grant : grants) {
      if (Names(grant, r.name())) return true;
    }
    return false;
  }
  template <typename ChangeOfCollection>
  bool Allows(const ChangeOfCollection& r) const {
    return May(type::v1::ACTION_MANAGE, r.name(), "");
  }

  std::vector<type::v1::Grant> grants;
};

class RequestCheckProperty : public ::testing::Test {
 protected:
  uint32_t Below(size_t count) { return static_cast<uint32_t>(random_() % count); }
  const std::string& Pick(const std::vector<std::string>& all) { return all[Below(all.size())]; }
  bool Twists() { return twisted_ && Below(20) == 0; }

  void NewUser() {
    storage::v1::AccessBook book = BookOf({});
    for (const char* role : {"second", "third"}) {
      book.add_roles()->set_name(role);
      book.mutable_users(0)->mutable_user()->add_roles(role);
    }
    simple_.grants.clear();
    for (uint32_t left = Below(40); left > 0; --left) {
      type::v1::Grant grant = Allow(type::v1::ACTION_MANAGE, Pick(kPatterns));
      if (Below(10) != 0) {
        grant.set_action(Below(2) == 0 ? kRead : kWrite);
        grant.set_start(Pick(kKeys));
        grant.set_end(Pick(kKeys));
      }
      simple_.grants.push_back(grant);
      *book.mutable_roles(Below(3))->add_grants() = grant;
    }
    principal_ = PrincipalOf(book);
  }

  // A twisted number is longer than necessary, or has a bit that protobuf drops from a tag.
  std::string Number(uint64_t value) {
    std::string bytes;
    const bool twists = Twists();
    kv::AppendVarint(twists && Below(4) == 0 ? value | uint64_t{1} << 32 : value, &bytes);
    for (uint32_t more = twists ? Below(6) : 0; more > 0; --more) {
      bytes.back() |= '\x80';
      bytes.push_back(0);
    }
    return bytes;
  }
  // A twisted field has another number or wire type.
  std::string Field(uint32_t number, const std::string& payload) {
    const std::string tag = Number(Twists() ? Below(64) : number << 3 | 2);
    return tag + Number(payload.size()) + payload;
  }
  // A twisted message repeats a field with another value.
  std::string Name() {
    const std::string field = Field(1, Pick(kNames));
    return Twists() ? field + Name() : field;
  }
  std::string Key() {
    const std::string field = Field(2, kKeys[1 + Below(kKeys.size() - 1)]);
    return Twists() ? field + Key() : field;
  }
  // The kinds 0 to 3 are get, set, cas and delete.
  std::string Single(uint32_t kind, bool named = true) {
    const std::string name = named || Twists() ? Name() : "";
    const std::string rest = Key() + (kind == 2 ? "\x38\x01" : "");
    return Below(4) == 0 ? rest + name : name + rest;
  }
  // A twisted operation switches its oneof, or has two parts that protobuf merges.
  std::string Operation(bool piped) {
    const uint32_t kind = Below(4);
    const std::string field = Field(kind + (piped ? 2 : 1), Single(kind, piped));
    return Twists() ? field + Operation(piped) : field;
  }

  absl::Status Check(Demand demand, const std::string& bytes) {
    request_ = bytes;
    results_.Clear();
    Denials denials;
    return CheckRequest(*principal_, demand, &request_, &results_, &denials);
  }
  void Count(bool right, int code, const std::string& bytes) {
    ++(code == 0 ? allowed_ : code == 7 ? denied_ : invalid_);
    if (!right && ++wrong_ <= 5)
      ADD_FAILURE() << code << " for " << ::testing::PrintToString(bytes);
  }
  template <typename Request>
  void Compare(Demand demand, const std::string& bytes) {
    const absl::Status status = Check(demand, bytes);
    Request request;
    bool right = twisted_;
    if (!absl::IsInvalidArgument(status)) {
      right = request.ParseFromString(bytes) ? status.ok() == simple_.Allows(request)
                                             : HasBadName(request);
    }
    if (const auto get = ParsePlainGet(bytes); demand == Demand::kGet && status.ok() && get) {
      right &= simple_.May(kRead, std::string(get->collection), std::string(get->key));
    }
    Count(right, status.raw_code(), bytes);
  }
  // Each operation must be passed on unchanged or get an error.
  void ComparePipeline(const std::string& bytes) {
    const absl::Status status = Check(Demand::kPipeline, bytes);
    if (!status.ok()) return Count(twisted_ && results_.empty(), status.raw_code(), bytes);
    kv::v1::PipelineRequest kept;
    kv::v1::PipelineResponse errors;
    bool right = errors.ParseFromString(std::string(results_));
    if (kept.ParseFromString(std::string(request_))) {
      for (const auto& one : kept.operations()) right &= simple_.Allows(one);
    } else {
      right &= HasBadName(kept);
    }
    if (!twisted_) {
      kv::v1::PipelineRequest all;
      right &= all.ParseFromString(bytes) && kept.timeout_ms() == all.timeout_ms();
      for (const auto& result : errors.results()) {
        right &= result.error().code() == 7 && !simple_.Allows(all.operations(result.id()));
      }
      right &= kept.operations_size() + errors.results_size() == all.operations_size();
    }
    Count(right, errors.results().empty() ? 0 : errors.results(0).error().code(), bytes);
  }

  void CompareOne() {
    std::string bytes = Name();
    switch (Below(16)) {
      case 0:
        return Compare<kv::v1::GetRequest>(Demand::kGet, Single(0));
      case 1:
        return Compare<kv::v1::SetRequest>(Demand::kSet, Single(1));
      case 2:
        return Compare<kv::v1::CasRequest>(Demand::kCas, Single(2));
      case 3:
        return Compare<kv::v1::DeleteRequest>(Demand::kDelete, Single(3));
      case 4:
        return Compare<admin::v1::LookupRangeRequest>(Demand::kLookupRange, Single(0));
      case 5:
        return Compare<admin::v1::GetCollectionRequest>(Demand::kGetCollection, bytes);
      case 6:
        return Compare<admin::v1::CreateCollectionRequest>(Demand::kCreateCollection, bytes);
      case 7:
        return Compare<admin::v1::UpdateCollectionRequest>(Demand::kUpdateCollection, bytes);
      case 8:
        return Compare<admin::v1::DropCollectionRequest>(Demand::kDropCollection, bytes);
      case 9:
      case 10:
        for (uint32_t left = 1 + Below(3); left > 0; --left) bytes += Field(4, Operation(false));
        return Compare<kv::v1::BatchRequest>(Demand::kBatch, bytes);
      case 11:
      case 12:
        bytes.clear();
        for (char id = 0; id < 3; ++id) bytes += Field(1, "\x08"s + id + Operation(true));
        return ComparePipeline(bytes + "\x10\x05");
      default:
        bytes += Field(2, Pick(kKeys));
        do {
          bytes += Field(3, Pick(kKeys));
        } while (Twists());
        return Compare<kv::v1::ScanRequest>(Demand::kScan, bytes);
    }
  }
  void CompareAMillion(const char* kind) {
    api::RedirectProtobufLog([](const api::ProtobufLine&) {});
    constexpr int kRequests = 1'000'000;
    for (int i = 0; i < kRequests; ++i) {
      if (i % 200 == 0) NewUser();
      CompareOne();
    }
    std::printf("%d %s requests: %d allowed, %d denied, %d invalid; %d disagreements\n", kRequests,
                kind, allowed_, denied_, invalid_, wrong_);
    EXPECT_GT(allowed_, kRequests / 10);
    EXPECT_GT(denied_, kRequests / 10);
  }

  std::mt19937 random_{1};
  bool twisted_ = false;
  Simple simple_;
  std::unique_ptr<Principal> principal_;
  absl::Cord request_;
  absl::Cord results_;
  int allowed_ = 0;
  int denied_ = 0;
  int invalid_ = 0;
  int wrong_ = 0;
};

TEST_F(RequestCheckProperty, AgreesWithASimpleImplementation) { CompareAMillion("random"); }

TEST_F(RequestCheckProperty, ReadsOddEncodingsAsProtobufDoesOrRefusesThem) {
  twisted_ = true;
  CompareAMillion("oddly encoded");
}

TEST_F(RequestCheckProperty, CutBoundsAreTheHullOfTheCallersKeysInTheRange) {
  const auto bound = [](size_t i) {
    return i < kKeys.size() ? api::FullKey(5, kKeys[i]) : api::KeyPrefix(6);
  };
  for (int i = 0; i < 20'000; ++i) {
    if (i % 20 == 0) NewUser();
    const size_t first = Below(kKeys.size());
    const size_t beyond = first + 1 + Below(kKeys.size() - first);
    range::RangeDescriptor range;
    range.set_collection_id(5);
    range.set_start_key(bound(first));
    range.set_end_key(beyond < kKeys.size() ? bound(beyond) : Pick({"", api::FullKey(7, "x")}));
    std::vector<size_t> own;
    for (size_t key = first; key < beyond; ++key) {
      if (simple_.Either("orders", kKeys[key])) own.push_back(key);
    }
    ASSERT_EQ(principal_->Cut("orders", &range), !own.empty());
    if (own.empty()) continue;
    ASSERT_EQ(range.start_key(), bound(own.front()));
    ASSERT_EQ(range.end_key(), bound(own.back() + 1));
  }
}

}  // namespace
}  // namespace rasputin::server
