// The commands that make and show certificates.
//
// They call no server. api/identity/certificate_tree.h writes the files.

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "api/identity/certificate.h"
#include "api/identity/certificate_folder.h"
#include "api/identity/certificate_report.h"
#include "api/identity/certificate_tree.h"
#include "api/identity/hosts.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/output/output.h"

namespace rasputin::client {
namespace {

constexpr uint64_t kCertificateDaysMax = 36500;
// A certificate with this many of the longest names still fits into any library's handshake.
constexpr size_t kHostsMax = 100;

struct RotationStep {
  const char* name;
  absl::StatusOr<api::CertificateTree::Folders> (api::CertificateTree::*run)() const;
  const char* advice;
};

constexpr RotationStep kRotationSteps[] = {
    {"add", &api::CertificateTree::AddAuthority,
     "These folders now trust the old and a new authority.\n"
     "Copy their files over the old ones on all nodes and clients.\n"
     "When all have read them, run `rasputin certs rotate switch`.\n"},
    {"switch", &api::CertificateTree::SwitchAuthority,
     "These folders now have certificates of the new authority.\n"
     "Copy their files over the old ones of their holders.\n"
     "Issue again any certificate that is not listed here.\n"
     "When all have read them, run `rasputin certs rotate finish`.\n"},
    {"finish", &api::CertificateTree::RemoveOldAuthority,
     "These folders no longer trust the old authority.\n"
     "Copy their files over the old ones on all nodes and clients.\n"},
};

int64_t NowSeconds() { return static_cast<int64_t>(Context::NowMs() / 1000); }

int Fail(const Context& context, const absl::Status& error) {
  context.Note(std::string(error.message()));
  return absl::IsInvalidArgument(error) ? kWrongUsage : kRefused;
}

// Writes the reports with the advice below them, and notes each problem.
int WriteReports(const Context& context, const std::vector<api::CertificateReport>& reports,
                 bool with_key_ids, const std::string& advice) {
  std::vector<Columns> rows;
  for (const api::CertificateReport& report : reports) {
    const std::string date = api::DateText(report.expires_at_seconds);
    Columns& row = rows.emplace_back();
    row.Add("PATH", "path", report.path, Show(report.path, /*hex=*/false))
        .Add("HOLDER", "holder", report.holder, report.holder)
        .Add("HOSTS", "hosts", report.hosts, OrDash(absl::StrJoin(report.hosts, "+")))
        .Add(with_key_ids ? "KEY ID" : "", "key_id", report.key_id)
        .Add("EXPIRES", "expires_at_seconds", report.expires_at_seconds,
             date.substr(0, date.find(' ')))
        .Keep({"PATH", "HOLDER", "EXPIRES", "HOSTS", "KEY ID"});
    if (!report.problem.empty()) row.Field("problem", report.problem);
    if (!report.warning.empty()) row.Field("warning", report.warning);
    if (report.key_id.empty()) row.Keep({});
  }
  const Printout list = TableOf(std::move(rows));
  context.Write({{"certificates", list.json}}, list.text + (advice.empty() ? "" : "\n") + advice);
  int code = kDone;
  for (const api::CertificateReport& report : reports) {
    if (!report.warning.empty()) context.Note(report.warning);
    if (!report.problem.empty()) {
      context.Note(report.problem);
      code = kNo;
    } else if (report.expires_at_seconds < NowSeconds() + api::kExpiryWarningSeconds) {
      context.Note(absl::StrCat(report.path, " is valid only until ",
                                api::DateText(report.expires_at_seconds),
                                "; renew it if it is needed longer"));
    }
  }
  return code;
}

// Reads the folders back, so that the table shows what their holders will find.
int WriteFolders(const Context& context, const api::CertificateTree::Folders& folders,
                 const std::string& advice) {
  std::vector<api::CertificateReport> reports;
  for (const std::string& folder : folders)
    reports.push_back(api::ReportFolder(folder, NowSeconds()));
  WriteReports(context, reports, /*with_key_ids=*/false, advice);
  return kDone;
}

absl::Status CheckPaths(const CommandLine& line) {
  if (line.Has("certs-dir") && !line.Has("dir")) {
    return absl::InvalidArgumentError(
        "this command does not use --certs-dir; name the folder of all certificates with --dir");
  }
  // An empty path usually comes from a variable of the shell that is not set.
  for (const char* flag : {"dir", "out"}) {
    if (line.Has(flag) && line.Text(flag).empty()) {
      return absl::InvalidArgumentError(absl::StrCat("flag --", flag, " must name a folder"));
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<api::CertificateOrder> UserOrder(const CommandLine& line, const std::string& user) {
  if (absl::Status paths = CheckPaths(line); !paths.ok()) return paths;
  api::CertificateOrder order;
  order.holder.user = user;
  order.folder = line.Text("out");
  order.renew = line.Has("renew");
  if (line.Has("days")) {
    const absl::StatusOr<uint64_t> days = line.Number("days", 1, kCertificateDaysMax);
    if (!days.ok()) return days.status();
    order.days = static_cast<int64_t>(*days);
  }
  return order;
}

absl::StatusOr<api::CertificateOrder> NodeOrder(const CommandLine& line, absl::string_view names) {
  absl::StatusOr<api::CertificateOrder> order = UserOrder(line, "");
  if (!order.ok()) return order;
  std::vector<std::string>& hosts = order->holder.hosts;
  for (absl::string_view name : absl::StrSplit(names, '+')) {
    name = absl::StripAsciiWhitespace(name);
    if (name.find_first_of(",; \t\n") != name.npos) {
      return absl::InvalidArgumentError(
          "join the names of one node with '+', and separate the nodes of --nodes with commas");
    }
    const absl::StatusOr<std::string> host = api::CanonicalHost(name);
    if (!host.ok()) return host.status();
    if (*host == "0.0.0.0" || *host == "::") {
      return absl::InvalidArgumentError(absl::StrCat("nobody can call a node at ", *host,
                                                     "; use the name in its --advertise-host"));
    }
    if (std::count(hosts.begin(), hosts.end(), *host) == 0) hosts.push_back(*host);
    if (hosts.size() > kHostsMax) {
      return absl::InvalidArgumentError(
          absl::StrCat("a node has at most ", kHostsMax, " names; use a wildcard for more"));
    }
  }
  return order;
}

int Issue(const Context& context, const absl::StatusOr<api::CertificateOrder>& order) {
  if (!order.ok()) return Fail(context, order.status());
  const auto tree = api::CertificateTree::Open(context.line.Text("dir"), NowSeconds());
  if (!tree.ok()) return Fail(context, tree.status());
  std::string old_key_id;
  const absl::StatusOr<std::string> folder = tree->Issue(*order, &old_key_id);
  if (!folder.ok()) return Fail(context, folder.status());
  std::string advice = "Copy the folder to its holder, who passes it as --certs-dir.\n";
  const api::Identity& holder = order->holder;
  if (order->renew) {
    advice = "Copy the files over the old ones of their holder. No restart is needed.\n";
    absl::StrAppend(
        &advice, "The old certificate works until it expires. If its key was stolen, wait until\n",
        "all its holders have read the new files, and run:\n", "  rasputin certs refuse ",
        old_key_id, "\n");
  } else if (!holder.is_node() && holder.user != api::kRootUser) {
    absl::StrAppend(&advice, "The cluster must know the user too: `rasputin user create ",
                    holder.user, " --role ROLE`.\n");
  }
  return WriteFolders(context, {*folder}, advice);
}

}  // namespace

int CertsCreate(const Context& context) {
  const CommandLine& line = context.line;
  std::vector<api::CertificateOrder> orders;
  for (const std::string& names : SplitList(line.Text("nodes"))) {
    const absl::StatusOr<api::CertificateOrder> node = NodeOrder(line, names);
    if (!node.ok()) return Fail(context, node.status());
    orders.push_back(*node);
  }
  if (orders.empty()) {
    return Fail(context, absl::InvalidArgumentError(
                             "name the hosts of the nodes, as in --nodes=node1,node2,node3"));
  }
  const absl::StatusOr<api::CertificateOrder> root = UserOrder(line, api::kRootUser);
  if (!root.ok()) return Fail(context, root.status());
  orders.push_back(*root);
  const std::string path = line.Text("dir");
  const auto folders =
      api::CertificateTree::Create(path, line.Text("cluster"), orders, NowSeconds());
  if (!folders.ok()) return Fail(context, folders.status());
  const std::string prefix = absl::StrCat(absl::StripSuffix(path, "/"), "/");
  return WriteFolders(
      context, *folders,
      absl::StrCat("Copy each node's folder to that node, and start it with --certs-dir=FOLDER.\n",
                   "To act as root: export RASPUTIN_CERTS_DIR=", folders->back(), "\n",
                   "Programs with a token need only ", prefix, api::kPublicFolder, ".\n", "Keep ",
                   prefix, api::kAuthorityFolder,
                   " safe and off the servers: whoever has it can be root.\n"));
}

int CertsNode(const Context& context) {
  return Issue(context, NodeOrder(context.line, context.line.Operand(0)));
}

int CertsUser(const Context& context) {
  return Issue(context, UserOrder(context.line, context.line.Operand(0)));
}

int CertsRotate(const Context& context) {
  if (absl::Status paths = CheckPaths(context.line); !paths.ok()) return Fail(context, paths);
  for (const RotationStep& step : kRotationSteps) {
    if (absl::AsciiStrToLower(context.line.Operand(0)) != step.name) continue;
    const auto tree = api::CertificateTree::Open(context.line.Text("dir"), NowSeconds());
    if (!tree.ok()) return Fail(context, tree.status());
    const auto folders = (*tree.*step.run)();
    return folders.ok() ? WriteFolders(context, *folders, step.advice)
                        : Fail(context, folders.status());
  }
  return Fail(context, absl::InvalidArgumentError("STEP must be add, switch or finish"));
}

int CertsShow(const Context& context) {
  std::string path = context.line.Operand(0);
  if (path.empty()) path = context.options.certs_dir;
  if (path.empty()) path = "certs";
  return WriteReports(context, api::ReportCertificates(path, NowSeconds()), /*with_key_ids=*/true,
                      "");
}

}  // namespace rasputin::client
