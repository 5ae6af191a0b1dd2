// See endpoint_check.h.

#include "client/cli/commands/monitoring/endpoint_check.h"

#include <atomic>

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "client/internal/tls/credentials.h"
#include "client/internal/tls/probe.h"
#include "client/internal/tls/tls_session.h"
#include "client/status.h"

namespace rasputin::client {
namespace {

constexpr char kDenied[] = "endpoint-denies-access";
constexpr char kWrongPort[] = "endpoint-wrong-port";
constexpr char kNameClientPort[] =
    "Name the node's client port in --endpoints. That is its --cli-port, by default 8880.";

admin::v1::Problem EndpointProblem(const char* id, const std::string& text,
                                   const std::string& advice, const std::string& command = "") {
  admin::v1::Problem problem;
  problem.set_id(id);
  problem.set_severity(admin::v1::SEVERITY_CRITICAL);
  problem.set_text(HideTokens(text));
  problem.set_advice(advice);
  problem.set_command(command);
  return problem;
}

bool HasNoStore(const absl::Status& error) {
  return error.ok() || ReasonOf(error) == v1::ERROR_REASON_NOT_INITIALIZED;
}

admin::v1::Problem ProblemOfPort(const EndpointFacts& facts) {
  const std::string& at = facts.endpoint;
  switch (facts.port.kind) {
    case PortFinding::kUnknownName:
      return EndpointProblem(
          "endpoint-unknown-name",
          absl::StrCat("The name in ", at, " does not resolve (", facts.port.cause, ")."),
          "Check its spelling in --endpoints or RASPUTIN_ENDPOINTS, or use an IP address.");
    case PortFinding::kNoRoute:
      return EndpointProblem(
          "endpoint-unreachable",
          absl::StrCat("The network has no route to ", at, " (", facts.port.cause, ")."),
          "Check the address, that its machine is on, and the routes to it.");
    case PortFinding::kNoReply:
      return EndpointProblem(
          "endpoint-timeout", absl::StrCat("The connection to ", at, " timed out."),
          "Check the address, that its machine is on, and that no firewall drops this port.");
    case PortFinding::kRefused:
      return EndpointProblem(
          "endpoint-refused",
          absl::StrCat("Nothing listens at ", at, ": the connection was refused."),
          "Start rasputind there, or name another node with --endpoints. If it "
          "runs, compare its --listen-host and --cli-port with this address.");
    case PortFinding::kHttp1:
      return EndpointProblem(
          kWrongPort, absl::StrCat(at, " is an HTTP port, as for the console and the metrics."),
          kNameClientPort);
    case PortFinding::kOtherProtocol:
      return EndpointProblem(kWrongPort, absl::StrCat("Another program listens at ", at, "."),
                             kNameClientPort);
    case PortFinding::kSilent:
      return EndpointProblem(
          "endpoint-hangs", absl::StrCat(at, " accepts connections, but says nothing."),
          "The process may be stopped or overloaded, or be another program. Look at it and its "
          "log, or name another node with --endpoints.");
    default:
      return EndpointProblem(
          "endpoint-fails", absl::StrCat(at, " gave no answer: ", facts.error.message(), "."),
          "The node may be starting, stopping, stuck or out of connections. Read its log, try a "
          "longer --timeout, or name another node with --endpoints.");
  }
}

}  // namespace

EndpointFacts ExamineEndpoint(const ClientOptions& options, const std::string& endpoint,
                              const absl::Status& error) {
  EndpointFacts facts;
  facts.endpoint = endpoint;
  facts.error = error;
  if (HasNoStore(error) || absl::IsPermissionDenied(error) || absl::IsUnimplemented(error))
    return facts;
  facts.port = CheckPort(endpoint);
  if (facts.port.kind != PortFinding::kClosed && facts.port.kind != PortFinding::kHttp2) {
    return facts;
  }
  const auto own = ReadCredentials(options.certs_dir, options.token_file, options.secret_file);
  if (own.ok()) {
    const std::atomic<bool> never{false};
    facts.tls_misfit = std::string(Probe(endpoint, TlsClientContext(*own), never).message());
  }
  // A node that needs TLS takes a connection in plaintext, in order to say so.
  if (facts.tls_misfit.empty() && absl::IsUnauthenticated(error) && !options.uses_tls()) {
    facts.tls_misfit = absl::StrCat(endpoint, " says: ", error.message());
  }
  return facts;
}

admin::v1::Problem ProblemOfEndpoint(const EndpointFacts& facts) {
  const std::string& at = facts.endpoint;
  const absl::Status& error = facts.error;
  if (api::IsBecause(error, api::Reason::kStoreRemoved)) {
    return EndpointProblem("endpoint-removed",
                           absl::StrCat("The node at ", at, " says: ", error.message(), "."),
                           "Name another node with --endpoints.");
  }
  if (HasNoStore(error)) {
    // The node knows best whether a cluster is still to be created.
    const bool may_be_new = error.ok() || api::IsBecause(error, api::Reason::kAdvisesInit);
    return EndpointProblem(
        "endpoint-not-initialized",
        absl::StrCat("The node at ", at, " belongs to no cluster yet. It says: ", error.message(),
                     "."),
        "If it is to join a cluster, check its --seed-peers and read its log. Restart no other "
        "node for that. Only if the cluster is new, start all its seeds and create it.",
        may_be_new ? "rasputin cluster init" : "");
  }
  if (absl::IsUnimplemented(error)) {
    return EndpointProblem(
        kWrongPort,
        absl::StrCat(at, " is the peer port of a node, or belongs to another gRPC service."),
        absl::StrCat(kNameClientPort, " If it is that port, ", kUpgradeAdvice, "."));
  }
  if (!facts.tls_misfit.empty()) {
    return EndpointProblem(
        "endpoint-tls", facts.tls_misfit + ".",
        "Both sides need the same secret (--secret-file) or authority (--certs-dir), or both none. "
        "A node with another secret belongs to another cluster. The peer port of a node refuses "
        "all users, so also check that this is its client port, by default 8880.");
  }
  const bool speaks =
      facts.port.kind == PortFinding::kClosed || facts.port.kind == PortFinding::kHttp2;
  if (absl::IsPermissionDenied(error) || (absl::IsUnauthenticated(error) && speaks)) {
    return EndpointProblem(
        kDenied, absl::StrCat("The node at ", at, " refuses you: ", error.message(), "."),
        "Use the cluster's secret (--secret-file), or the certificate or token of a user with the "
        "right `inspect`.",
        "rasputin whoami");
  }
  return ProblemOfPort(facts);
}

admin::v1::Problem ProblemOfMixedEndpoints(const absl::Status& mixed) {
  return EndpointProblem(
      "endpoint-other-cluster", absl::StrCat("Clients are refused: ", mixed.message(), "."),
      "These clusters share no keys and no locks. To make one cluster of them, keep one, and let "
      "the other nodes join it with an empty disk, its secret and --seed-peers. Back their data up "
      "first.");
}

bool IsRefusal(const admin::v1::Problem& problem) { return problem.id() == kDenied; }

}  // namespace rasputin::client
