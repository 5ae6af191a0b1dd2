// Implements gateway_route.h.

#include "server/net/gateway/gateway_route.h"

#include <glog/logging.h>

#include <algorithm>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "api/console/proto_json.h"
#include "etcd/election.pb.h"
#include "etcd/lock.pb.h"
#include "etcd/rpc.pb.h"
#include "google/protobuf/descriptor.h"
#include "server/net/gateway/chunk_encoder.h"
#include "server/net/gateway/json_decoder.h"
#include "server/net/gateway/json_encoder.h"

namespace rasputin::server {
namespace {

using google::protobuf::MethodDescriptor;

constexpr std::pair<const char*, const char*> kJsonRoutes[] = {
    {"kv/range", "KV.Range"},
    {"kv/put", "KV.Put"},
    {"kv/deleterange", "KV.DeleteRange"},
    {"kv/txn", "KV.Txn"},
    {"kv/compaction", "KV.Compact"},
    {"watch", "Watch.Watch"},
    {"lease/grant", "Lease.LeaseGrant"},
    {"lease/revoke", "Lease.LeaseRevoke"},
    {"kv/lease/revoke", "Lease.LeaseRevoke"},
    {"lease/keepalive", "Lease.LeaseKeepAlive"},
    {"lease/timetolive", "Lease.LeaseTimeToLive"},
    {"kv/lease/timetolive", "Lease.LeaseTimeToLive"},
    {"lease/leases", "Lease.LeaseLeases"},
    {"kv/lease/leases", "Lease.LeaseLeases"},
    {"cluster/member/add", "Cluster.MemberAdd"},
    {"cluster/member/remove", "Cluster.MemberRemove"},
    {"cluster/member/update", "Cluster.MemberUpdate"},
    {"cluster/member/list", "Cluster.MemberList"},
    {"cluster/member/promote", "Cluster.MemberPromote"},
    {"maintenance/alarm", "Maintenance.Alarm"},
    {"maintenance/status", "Maintenance.Status"},
    {"maintenance/defragment", "Maintenance.Defragment"},
    {"maintenance/hash", "Maintenance.Hash"},
    {"maintenance/hashkv", "Maintenance.HashKV"},
    {"maintenance/snapshot", "Maintenance.Snapshot"},
    {"maintenance/transfer-leadership", "Maintenance.MoveLeader"},
    {"maintenance/downgrade", "Maintenance.Downgrade"},
    {"auth/enable", "Auth.AuthEnable"},
    {"auth/disable", "Auth.AuthDisable"},
    {"auth/status", "Auth.AuthStatus"},
    {"auth/authenticate", "Auth.Authenticate"},
    {"auth/user/add", "Auth.UserAdd"},
    {"auth/user/get", "Auth.UserGet"},
    {"auth/user/list", "Auth.UserList"},
    {"auth/user/delete", "Auth.UserDelete"},
    {"auth/user/changepw", "Auth.UserChangePassword"},
    {"auth/user/grant", "Auth.UserGrantRole"},
    {"auth/user/revoke", "Auth.UserRevokeRole"},
    {"auth/role/add", "Auth.RoleAdd"},
    {"auth/role/get", "Auth.RoleGet"},
    {"auth/role/list", "Auth.RoleList"},
    {"auth/role/delete", "Auth.RoleDelete"},
    {"auth/role/grant", "Auth.RoleGrantPermission"},
    {"auth/role/revoke", "Auth.RoleRevokePermission"},
    {"lock/lock", "Lock.Lock"},
    {"lock/unlock", "Lock.Unlock"},
    {"election/campaign", "Election.Campaign"},
    {"election/proclaim", "Election.Proclaim"},
    {"election/leader", "Election.Leader"},
    {"election/observe", "Election.Observe"},
    {"election/resign", "Election.Resign"},
};

// The answer to Maintenance.Status names the same version.
constexpr char kVersionsJson[] =
    R"({"etcdserver":"3.7.0","etcdcluster":"3.7.0","storage":"3.7.0"})";
constexpr char kPlainText[] = "text/plain; charset=utf-8";

// Returns null if there is no such route.
const MethodDescriptor* FindJsonRoute(absl::string_view route) {
  static const auto* const kMethods = [] {
    auto* methods = new std::map<absl::string_view, const MethodDescriptor*>;
    for (const auto& [path, name] : kJsonRoutes) {
      const MethodDescriptor*& method = (*methods)[path];
      for (const auto* file : {etcdserverpb::RangeRequest::descriptor()->file(),
                               v3lockpb::LockRequest::descriptor()->file(),
                               v3electionpb::CampaignRequest::descriptor()->file()}) {
        if (method != nullptr) break;
        method = file->pool()->FindMethodByName(absl::StrCat(file->package(), ".", name));
      }
      CHECK(method != nullptr) << name;
    }
    return methods;
  }();
  const auto found = kMethods->find(route);
  return found == kMethods->end() ? nullptr : found->second;
}

class FixedEncoder final : public ResponseEncoder {
 public:
  explicit FixedEncoder(ResponsePart response) : response_(std::move(response)) {}
  ResponsePart Encode(const absl::Cord&) override { return {}; }
  ResponsePart End(const absl::Status&) override { return response_; }

 private:
  const ResponsePart response_;
};

GatewayRoute AnswerWithoutCall(ResponsePart response) {
  GatewayRoute route;
  route.translation.encoder = std::make_unique<FixedEncoder>(std::move(response));
  return route;
}

GatewayRoute RouteToMethod(const RequestHeaders& headers, absl::string_view name) {
  const MethodDescriptor* const method = FindJsonRoute(name);
  if (method == nullptr) return AnswerWithoutCall(JsonError(absl::NotFoundError("Not Found")));
  if (!headers.is_post) {
    return AnswerWithoutCall(JsonError(absl::UnimplementedError("Method Not Allowed")));
  }
  if (headers.timeout_unreadable) {
    return AnswerWithoutCall(JsonError(
        absl::InvalidArgumentError("invalid grpc-timeout: send digits and a unit, such as 500m")));
  }
  GatewayRoute route;
  route.path = absl::StrCat("/", method->service()->full_name(), "/", method->name());
  route.translation.decoder =
      std::make_unique<JsonDecoder>(method->input_type(), method->client_streaming());
  route.translation.encoder =
      std::make_unique<JsonEncoder>(method->output_type(), method->server_streaming());
  if (method->server_streaming() && absl::EndsWith(headers.path, kChunksQuery)) {
    route.translation.encoder =
        std::make_unique<ChunkEncoder>(std::move(route.translation.encoder));
  }
  route.translation.endless_body = method->client_streaming();
  return route;
}

// Makes an empty request, whatever the body is.
class ProbeDecoder final : public BodyDecoder {
 public:
  absl::Status Split(absl::string_view, bool last, size_t,
                     std::vector<absl::Cord>* texts) override {
    if (last) texts->emplace_back();
    return absl::OkStatus();
  }
  absl::StatusOr<absl::Cord> Convert(absl::Cord text) const override { return text; }
  size_t bytes() const override { return 0; }
};

// One call decides all checks. Maintenance.Alarm needs a quorum, and Maintenance.Status reads from
// any replica. Both tell the alarms.
struct HealthQuestion {
  bool linearizable = false;
  bool minds_space = false;
  bool minds_corruption = false;
  bool verbose = false;
  bool in_json = false;                   // It is true for /health, which has no list of checks.
  std::vector<absl::string_view> checks;  // These are literals.
  absl::string_view call_check;  // This one fails if the call does. Without it, none is made.
};

class ProbeEncoder final : public ResponseEncoder {
 public:
  explicit ProbeEncoder(HealthQuestion question) : question_(std::move(question)) {}

  ResponsePart Encode(const absl::Cord& message) override {
    answered_ = true;
    const std::string bytes(message);
    etcdserverpb::AlarmResponse alarms;
    etcdserverpb::StatusResponse status;
    const bool parsed =
        question_.linearizable ? alarms.ParseFromString(bytes) : status.ParseFromString(bytes);
    if (!parsed) return Report(absl::InternalError("the answer is damaged; try again"));
    const auto is_raised = [&](etcdserverpb::AlarmType type) {
      const std::string ending = absl::StrCat("alarm:", etcdserverpb::AlarmType_Name(type));
      return std::any_of(alarms.alarms().begin(), alarms.alarms().end(),
                         [type](const auto& alarm) { return alarm.alarm() == type; }) ||
             std::any_of(status.errors().begin(), status.errors().end(),
                         [&ending](const auto& error) { return absl::EndsWith(error, ending); });
    };
    if (question_.minds_corruption && is_raised(etcdserverpb::CORRUPT)) {
      return question_.in_json ? Health("ALARM CORRUPT")
                               : List("data_corruption", "alarm activated: CORRUPT");
    }
    if (question_.minds_space && is_raised(etcdserverpb::NOSPACE)) return Health("ALARM NOSPACE");
    return Report(absl::OkStatus());
  }

  ResponsePart End(const absl::Status& status) override {
    return answered_ ? ResponsePart() : Report(status);
  }

 private:
  static ResponsePart Health(const std::string& reason) {
    if (reason.empty()) return WholeResponse(200, kPlainText, R"({"health":"true","reason":""})");
    return WholeResponse(
        503, kPlainText,
        absl::StrCat(R"({"health":"false","reason":)", api::QuoteForJson(reason), "}\n"));
  }

  ResponsePart Report(const absl::Status& status) const {
    // Anybody may ask, and Rasputin's own texts can name stores, addresses and the cluster.
    const std::string why = absl::StartsWith(status.message(), "etcdserver: ")
                                ? std::string(status.message())
                                : absl::StatusCodeToString(status.code());
    if (question_.in_json) {
      if (why == "etcdserver: no leader") return Health("RAFT NO LEADER");
      return Health(status.ok() ? "" : absl::StrCat("RANGE ERROR:", why));
    }
    return List(status.ok() ? "" : question_.call_check, why);
  }

  // `failed` is empty if all checks have passed.
  ResponsePart List(absl::string_view failed, absl::string_view why) const {
    std::string lines;
    for (const absl::string_view check : question_.checks) {
      lines += check != failed ? absl::StrCat("[+]", check, " ok\n")
                               : absl::StrCat("[-]", check, " failed: ", why, "\n");
    }
    if (!failed.empty()) return WholeResponse(503, kPlainText, lines + "\n");
    return WholeResponse(200, kPlainText, question_.verbose ? lines + "ok\n" : "ok\n");
  }

  const HealthQuestion question_;
  bool answered_ = false;
};

// Returns the checks of a path at or below /livez or /readyz, and none for any other path.
std::vector<absl::string_view> ChecksAt(absl::string_view path) {
  std::vector<absl::string_view> checks;
  if (absl::ConsumePrefix(&path, "/livez")) {
    checks = {"serializable_read"};
  } else if (absl::ConsumePrefix(&path, "/readyz")) {
    checks = {"data_corruption", "serializable_read", "linearizable_read", "non_learner"};
  }
  if (path.empty()) return checks;
  for (const absl::string_view check : checks) {
    if (path == absl::StrCat("/", check)) return {check};
  }
  return {};
}

GatewayRoute RouteToProbe(absl::string_view path, absl::string_view query) {
  const std::vector<std::string> words = absl::StrSplit(PercentDecode(query), '&');
  const auto has = [&words](absl::string_view word) {
    return std::find(words.begin(), words.end(), word) != words.end();
  };
  HealthQuestion question;
  question.in_json = path == "/health";
  question.minds_space = question.in_json && !has("exclude=NOSPACE");
  question.linearizable = question.in_json && !has("serializable=true");
  question.verbose = std::any_of(words.begin(), words.end(), [](const std::string& word) {
    return word == "verbose" || absl::StartsWith(word, "verbose=");
  });
  question.minds_corruption = question.in_json && !has("exclude=CORRUPT");
  for (const absl::string_view check : ChecksAt(path)) {
    if (path.rfind('/') == 0 && has(absl::StrCat("exclude=", check))) continue;
    question.checks.push_back(check);
    question.linearizable |= check == "linearizable_read";
    question.minds_corruption |= check == "data_corruption";
    if (check != "non_learner") question.call_check = check;
  }
  GatewayRoute route;
  route.translation.encoder = std::make_unique<ProbeEncoder>(question);
  // The check for learners always passes, because here they serve every call.
  if (!question.in_json && question.call_check.empty()) return route;
  route.path =
      absl::StrCat("/etcdserverpb.Maintenance/", question.linearizable ? "Alarm" : "Status");
  route.is_probe = true;
  route.translation.decoder = std::make_unique<ProbeDecoder>();
  route.translation.needs_leader = question.linearizable;
  return route;
}

}  // namespace

GatewayRoute RouteThroughGateway(const RequestHeaders& headers, bool is_sick) {
  // Any page that a browser shows could otherwise write to a port that the browser can reach.
  if (headers.has_origin) {
    return AnswerWithoutCall(JsonError(absl::PermissionDeniedError(
        "this port serves no web pages; send the request without the header Origin")));
  }
  if (headers.is_options) return AnswerWithoutCall(WholeResponse(200, kPlainText, ""));
  const std::pair<absl::string_view, absl::string_view> target =
      absl::StrSplit(headers.path, absl::MaxSplits('?', 1));
  const std::string decoded = PercentDecode(target.first);
  absl::string_view path = decoded;
  if (absl::ConsumePrefix(&path, "/v3/") || absl::ConsumePrefix(&path, "/v3beta/")) {
    return RouteToMethod(headers, path);
  }
  if (path != "/version" && path != "/health" && ChecksAt(path).empty()) {
    return AnswerWithoutCall(WholeResponse(404, kPlainText, "404 page not found\n"));
  }
  if (!headers.is_get) {
    ResponsePart response = WholeResponse(405, kPlainText, "Method Not Allowed\n");
    response.headers.emplace_back("allow", "GET");
    return AnswerWithoutCall(std::move(response));
  }
  // Some probes of liveness ask /health, and a restart would not help.
  if (is_sick && path == "/readyz") {
    return AnswerWithoutCall(
        WholeResponse(503, kPlainText, "[-]the store is sick; use another node\n"));
  }
  if (path != "/version") return RouteToProbe(path, target.second);
  return AnswerWithoutCall(WholeResponse(200, "application/json", kVersionsJson));
}

}  // namespace rasputin::server
