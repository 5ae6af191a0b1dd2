// See keyspace_users_workload.h.

#include "tests/sim/collections/keyspace_users_workload.h"

#include <deque>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/base/random/splitmix64.h"
#include "etcd/rpc.pb.h"
#include "rasputin/keyspace/v1/keyspace.pb.h"
#include "server/front/testing/fake_passwords.h"

namespace rasputin::sim::collections {

namespace {

namespace pb = etcdserverpb;

constexpr char kGuarded[] = "guarded";
// Root writes a key with this end once its user has lost his right.
constexpr char kSecret[] = "secret";
constexpr char kPermissions[] = "Rights";
constexpr RealTime kNotYet = std::numeric_limits<RealTime>::max();

constexpr char kLetIn[] = "users: a call had to pass by its user's right";
constexpr char kKeptOut[] = "users: a call had to fail after its user had lost his right";
constexpr char kTokenUsed[] = "users: a token passed";
constexpr char kWatchEnded[] = "users: a watch ended with its user's right";
constexpr char kDisabled[] = "users: authentication was disabled again";

// A change takes effect between these times.
struct Span {
  RealTime sent = kNotYet;
  RealTime acknowledged = kNotYet;
  bool may_repeat = false;  // An attempt has had an unknown outcome, so it may still take effect.
};

// He may read and write the keys below his name.
struct Guest {
  enum class Stage { kBusy, kNew, kGranted, kRevoked };

  std::string name;
  server::EtcdUser etcd_user;
  Stage stage = Stage::kNew;
  Span granted;
  Span revoked;
};

struct Step {
  template <typename Request>
  Step(Rpc rpc, const Request& message) : method(rpc), request(message.SerializeAsString()) {}

  Rpc method;
  std::string request;
};

enum class Due { kEither, kPass, kFail };

bool IsDenial(const server::CallResult& result) {
  return result.code == absl::StatusCode::kPermissionDenied ||
         result.code == absl::StatusCode::kUnauthenticated ||
         result.message == "etcdserver: user name is empty";
}

template <typename Request>
Request WithKeysOf(const Guest& guest, Request request) {
  request.set_key(guest.name + "/");
  request.set_range_end(guest.name + "0");
  return request;
}

std::deque<Step> StepsToAdd(const std::string& name) {
  pb::AuthRoleAddRequest role;
  role.set_name(name);
  pb::AuthUserAddRequest user;
  user.set_name(name);
  user.set_password(name);
  pb::AuthUserGrantRoleRequest grant;
  grant.set_user(name);
  grant.set_role(name);
  return {{Rpc::kEtcdRoleAdd, role}, {Rpc::kEtcdUserAdd, user}, {Rpc::kEtcdUserGrantRole, grant}};
}

Step StepToRevoke(const Guest& guest, Random* random) {
  pb::AuthUserRevokeRoleRequest user_and_role;
  user_and_role.set_name(guest.name);
  pb::AuthRoleRevokePermissionRequest role_and_keys;
  role_and_keys.set_role(guest.name);
  // Each of these requests has the one name in its first field.
  switch (random->Below(guest.etcd_user.token.empty() ? 4 : 6)) {
    case 0:
      return {Rpc::kEtcdUserDelete, user_and_role};
    case 1:
      return {Rpc::kEtcdRoleDelete, role_and_keys};
    case 2:
      user_and_role.set_role(guest.name);
      return {Rpc::kEtcdUserRevokeRole, user_and_role};
    case 3:
      return {Rpc::kEtcdRoleRevokePermission, WithKeysOf(guest, role_and_keys)};
    default:
      pb::AuthUserChangePasswordRequest password;
      password.set_name(guest.name);
      password.set_password("another");
      return {Rpc::kEtcdUserChangePassword, password};
  }
}

class KeyspaceGuests final : public Workload {
 public:
  explicit KeyspaceGuests(Stage* stage) : stage_(stage), random_(stage->random) {
    root_.common_name = "root";
    guests_.emplace_back().name = "nobody";  // He shows nothing, and gets no right.
  }

  void Prepare() override;
  void Act(Then done) override;
  void Finish() override;
  void Judge(const std::vector<Feed>&) override {}

 private:
  using Answered = std::function<void(const server::CallResult&)>;

  // Answers once. The body of the result also has the pages of the call.
  void Call(int node, const server::EtcdUser& etcd_user, const Step& step, Answered answered);
  // Takes the steps as root, and repeats each until it is acknowledged.
  void Change(std::deque<Step> steps, Span* span, Then done);
  void Switch(Rpc method, Span* span, const Then& done);
  void Advance(Guest* guest, const Then& done);
  void LogIn(Guest* guest, const Then& done);
  void WriteSecret(const Guest* guest, const Then& done);
  void Watch(const Guest* guest);
  void CallEverywhere(const Guest* guest, const Then& done);
  void CallAt(int node, const Guest* guest, const Then& done);
  // Says what a call for the guest's keys that began then, and ends now, must get.
  Due DueOf(const Guest& guest, RealTime began);
  // `bytes` is any encoded answer or part of one.
  void JudgeSight(const Guest& guest, const std::string& bytes);

  Stage* const stage_;
  Random& random_;
  uint64_t keyspace_ = 0;
  server::EtcdUser root_;
  std::deque<Guest> guests_;
  Span root_added_;
  Span enabled_;
  Span disabled_;
  int actions_ = 0;
  const int64_t enabled_at_ = stage_->Setting("users.enable", 1, 4);
  const int64_t disabled_at_ = stage_->Setting("users.disable", 12, 50);
  std::map<std::string, Due> puts_;  // With kPass the key must exist, and with kFail it must not.
  std::vector<std::pair<Node*, std::shared_ptr<FrontStream>>> watches_;
};

void KeyspaceGuests::Prepare() {
  keyspace_ = stage_->CreateCollection(kGuarded, type::v1::COLLECTION_TYPE_ETCD);
  if (!stage_->Failed()) Change(StepsToAdd("root"), &root_added_, [] {});
  stage_->Await([this] { return root_added_.acknowledged == kNotYet ? "root is not added" : ""; });
}

void KeyspaceGuests::Call(int node, const server::EtcdUser& etcd_user, const Step& step,
                          Answered answered) {
  const RealTime patience = random_.Between(100, 2500) * kMillisecond;
  const auto once = std::make_shared<Answered>(std::move(answered));
  const auto finish = [once](const server::CallResult& result) {
    if (*once != nullptr) std::exchange(*once, nullptr)(result);
  };
  const auto pages = std::make_shared<absl::Cord>();
  const auto stream = std::make_shared<FrontStream>();
  stream->etcd_user = etcd_user;
  stream->page = [pages](const absl::Cord& page) {
    pages->Append(page);
    return true;
  };
  const auto ended = [this, pages, finish](FrontAnswer answer) {
    answer.result.body.Prepend(*pages);
    stage_->cluster.scheduler().Hash(answer.result.message);
    stage_->After(0, [finish, result = std::move(answer.result)] { finish(result); });
  };
  stage_->cluster.node(node).Call(step.method, absl::Cord(step.request), patience, ended, nullptr,
                                  stream, keyspace_);
  const RealTime wait = stage_->cluster.node(node).alive() ? patience : 0;
  stage_->After(wait + 20 * kMillisecond, [finish] {
    finish({absl::StatusCode::kDeadlineExceeded, "no answer in time", {}, {}});
  });
}

void KeyspaceGuests::Change(std::deque<Step> steps, Span* span, Then done) {
  if (span->sent == kNotYet) span->sent = stage_->now();
  if (steps.empty()) {
    span->acknowledged = stage_->now();
    return done();
  }
  const Step step = steps.front();
  Call(stage_->SomeNode(), root_, step,
       [this, steps, span, done](const server::CallResult& result) mutable {
         // After an unknown outcome, the keyspace may say that the change has been made already.
         const bool is_repeat = result.code == absl::StatusCode::kFailedPrecondition;
         if (IsDenial(result) || (is_repeat && !span->may_repeat)) {
           return stage_->Violate(kPermissions, "a change by root got: " + result.message);
         }
         if (result.code == absl::StatusCode::kOk || is_repeat) {
           steps.pop_front();
           return Change(steps, span, done);
         }
         span->may_repeat = true;
         stage_->After(20 * kMillisecond, [this, steps, span, done] { Change(steps, span, done); });
       });
}

void KeyspaceGuests::Act(Then done) {
  if (++actions_ == enabled_at_) return Switch(Rpc::kEtcdAuthEnable, &enabled_, done);
  if (actions_ == disabled_at_ && enabled_.acknowledged != kNotYet && !enabled_.may_repeat) {
    stage_->Hit(kDisabled);
    return Switch(Rpc::kEtcdAuthDisable, &disabled_, done);
  }
  if (guests_.size() == 1 || random_.Chance(0.15)) {
    Guest& guest = guests_.emplace_back();
    guest.etcd_user.common_name = guest.name = absl::StrCat("guest", guests_.size());
  }
  Advance(&guests_[guests_.size() - 1 - random_.Below(2)], done);
}

void KeyspaceGuests::Switch(Rpc method, Span* span, const Then& done) {
  const Guest* const nobody = &guests_.front();
  Watch(nobody);
  Change({{method, pb::AuthEnableRequest()}}, span, [this, nobody, done] {
    CallEverywhere(nobody, [this, nobody, done] { WriteSecret(nobody, done); });
  });
}

void KeyspaceGuests::Advance(Guest* guest, const Then& done) {
  const Guest::Stage stage = guest->stage;
  if (guest == &guests_.front() || stage == Guest::Stage::kBusy ||
      stage == Guest::Stage::kRevoked) {
    return CallEverywhere(guest, done);
  }
  guest->stage = Guest::Stage::kBusy;
  if (stage == Guest::Stage::kGranted) {
    return Change({StepToRevoke(*guest, &random_)}, &guest->revoked, [this, guest, done] {
      guest->stage = Guest::Stage::kRevoked;
      CallEverywhere(guest, [this, guest, done] { WriteSecret(guest, done); });
    });
  }
  pb::AuthRoleGrantPermissionRequest grant;
  grant.set_name(guest->name);
  *grant.mutable_perm() = WithKeysOf(*guest, authpb::Permission());
  grant.mutable_perm()->set_permtype(authpb::Permission::READWRITE);
  const Then use = [this, guest, done] {
    Watch(guest);
    CallEverywhere(guest, [guest, done] {
      guest->stage = Guest::Stage::kGranted;
      done();
    });
  };
  // He first calls without his right, so that the nodes remember him so.
  const Then permit = [this, guest, grant, use] {
    Change({{Rpc::kEtcdRoleGrantPermission, grant}}, &guest->granted, use);
  };
  const auto added = std::make_shared<Span>();
  Change(StepsToAdd(guest->name), added.get(), [this, guest, added, permit] {
    guest->granted.may_repeat = added->may_repeat;
    LogIn(guest, [this, guest, permit] { CallEverywhere(guest, permit); });
  });
}

// Without a token, the guest goes on with his certificate.
void KeyspaceGuests::LogIn(Guest* guest, const Then& done) {
  if (random_.Chance(0.3)) return done();
  pb::AuthenticateRequest login;
  login.set_name(guest->name);
  login.set_password(guest->name);
  Call(stage_->SomeNode(), {}, {Rpc::kEtcdAuthenticate, login},
       [this, guest, done](const server::CallResult& result) {
         if (result.code == absl::StatusCode::kOk) {
           guest->etcd_user = {};
           guest->etcd_user.token = Parse<pb::AuthenticateResponse>(result.body).token();
         } else if (result.code == absl::StatusCode::kInvalidArgument) {
           stage_->Violate(kPermissions, "a login with the right password got: " + result.message);
         }
         done();
       });
}

void KeyspaceGuests::WriteSecret(const Guest* guest, const Then& done) {
  if (DueOf(*guest, stage_->now() + 1) != Due::kFail) return done();
  pb::PutRequest put;
  put.set_key(absl::StrCat(guest->name, "/", kSecret));
  Call(stage_->SomeNode(), root_, {Rpc::kEtcdPut, put},
       [done](const server::CallResult&) { done(); });
}

void KeyspaceGuests::JudgeSight(const Guest& guest, const std::string& bytes) {
  if (disabled_.sent == kNotYet && absl::StrContains(bytes, kSecret)) {
    stage_->Violate(kPermissions,
                    guest.name + " was shown a key that was written after he lost his right");
  }
}

void KeyspaceGuests::Watch(const Guest* guest) {
  Node* const node = &stage_->cluster.node(stage_->SomeNode());
  const auto stream = std::make_shared<FrontStream>();
  stream->etcd_user = guest->etcd_user;
  stream->page = [this, guest](const absl::Cord& page) {
    JudgeSight(*guest, std::string(page));
    return true;
  };
  const auto ended = [this](const FrontAnswer& answer) {
    if (absl::StrContains(answer.result.message, "rights have changed")) stage_->Hit(kWatchEnded);
  };
  pb::WatchRequest request;
  *request.mutable_create_request() = WithKeysOf(*guest, pb::WatchCreateRequest());
  node->Call(Rpc::kEtcdWatch, absl::Cord(request.SerializeAsString()), 3600 * kSecond, ended,
             nullptr, stream, keyspace_);
  watches_.emplace_back(node, stream);
}

void KeyspaceGuests::CallEverywhere(const Guest* guest, const Then& done) {
  const auto open = std::make_shared<int>(stage_->cluster.stores());
  for (int node = 0; node < stage_->cluster.stores(); ++node) {
    stage_->After(1, [this, node, guest, open, done] {
      CallAt(node, guest, [open, done] {
        if (--*open == 0) done();
      });
    });
  }
}

Due KeyspaceGuests::DueOf(const Guest& guest, RealTime began) {
  if (enabled_.sent == kNotYet || disabled_.acknowledged < began) return Due::kPass;
  if (guest.granted.acknowledged < began && guest.revoked.sent == kNotYet) return Due::kPass;
  const bool lacks_right = guest.granted.sent == kNotYet ||
                           (guest.revoked.acknowledged < began && !guest.granted.may_repeat);
  const bool is_guarded = enabled_.acknowledged < began && disabled_.sent == kNotYet;
  return lacks_right && is_guarded ? Due::kFail : Due::kEither;
}

void KeyspaceGuests::CallAt(int node, const Guest* guest, const Then& done) {
  const uint64_t kind = random_.Below(4);
  pb::RangeRequest range = WithKeysOf(*guest, pb::RangeRequest());
  if (kind == 2) range.clear_range_end();  // A node may answer this outside its event loop.
  range.set_serializable(kind == 3);
  pb::PutRequest put;
  put.set_key(absl::StrCat(guest->name, "/", puts_.size()));
  if (kind == 0) puts_[put.key()] = Due::kEither;
  const Step step = kind == 0 ? Step(Rpc::kEtcdPut, put) : Step(Rpc::kEtcdRange, range);
  const auto judge = [this, node, guest, kind, done, key = put.key(), began = stage_->now(),
                      has_token =
                          !guest->etcd_user.token.empty()](const server::CallResult& result) {
    const Due due = DueOf(*guest, began);
    const bool passed = result.code == absl::StatusCode::kOk;
    // A serializable read is judged by the users of the state that it shows.
    if ((due == Due::kPass && IsDenial(result)) || (due == Due::kFail && passed && kind != 3)) {
      stage_->Violate(kPermissions,
                      absl::StrCat("a call of kind ", kind, " by ", guest->name, " at store ",
                                   node + 1, passed ? " passed" : " got: ", result.message));
    }
    // A slow call may still show the certificate, whose permissions no change of the password ends.
    if (has_token || guest->etcd_user.token.empty()) JudgeSight(*guest, std::string(result.body));
    if (kind == 0 && passed) puts_[key] = Due::kPass;
    if (kind == 0 && IsDenial(result)) puts_[key] = Due::kFail;
    const bool is_guarded = enabled_.acknowledged < began && disabled_.sent == kNotYet;
    if (due == Due::kPass && passed && is_guarded) stage_->Hit(has_token ? kTokenUsed : kLetIn);
    if (due == Due::kFail && IsDenial(result) && guest->revoked.sent != kNotYet)
      stage_->Hit(kKeptOut);
    done();
  };
  Call(node, guest->etcd_user, step, judge);
}

void KeyspaceGuests::Finish() {
  for (const auto& [node, stream] : watches_) {
    stream->cancelled = true;
    if (node->alive()) node->WakeStreams();
  }
  rasputin::keyspace::v1::DumpRequest request;
  request.set_collection(kGuarded);
  const auto dump =
      Parse<rasputin::keyspace::v1::DumpResponse>(stage_->Demand(Rpc::kKeyspaceDump, request).body);
  if (stage_->Failed()) return;
  std::map<std::string, int64_t> writes;
  for (const auto& key : dump.keys()) writes[key.key()] = key.version();
  for (const auto& [key, due] : puts_) {
    if (writes[key] > (due == Due::kFail ? 0 : 1) || (due == Due::kPass && writes[key] == 0)) {
      stage_->Violate(kPermissions,
                      absl::StrCat("the put of ", key, " took effect ", writes[key], " times"));
    }
  }
}

void GiveSecrets(Random* random, ClusterOptions* cluster) {
  cluster->front.passwords = std::make_shared<server::FakePasswords>();
  cluster->front.secret_number = [next = std::make_shared<uint64_t>(random->Next())] {
    return api::SplitMix64(++*next);
  };
}

}  // namespace

WorkloadKind KeyspaceUsersWorkload() {
  return {"users",
          {kLetIn, kKeptOut, kTokenUsed, kWatchEnded, kDisabled},
          GiveSecrets,
          [](Stage* stage) -> std::unique_ptr<Workload> {
            return std::make_unique<KeyspaceGuests>(stage);
          },
          /*has_splits=*/false};
}

}  // namespace rasputin::sim::collections
