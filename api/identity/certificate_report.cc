// See certificate_report.h.

#include "api/identity/certificate_report.h"

#include <sys/stat.h>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "api/identity/certificate.h"
#include "api/identity/certificate_folder.h"
#include "api/identity/certificate_tree.h"
#include "api/identity/key_advice.h"
#include "api/identity/names.h"

namespace rasputin::api {
namespace {

bool Is(mode_t type, const std::string& path) {
  struct stat info;
  return stat(path.c_str(), &info) == 0 && (info.st_mode & S_IFMT) == type;
}

std::string FileInside(const std::string& folder, const char* name) {
  return absl::StrCat(absl::StripSuffix(folder, "/"), "/", name);
}

CertificateReport Unreadable(const std::string& path, const absl::Status& error) {
  CertificateReport report;
  report.path = path;
  report.problem = std::string(error.message());
  return report;
}

// Returns at least one report.
std::vector<CertificateReport> ReportFile(const std::string& file, int64_t now_seconds) {
  const auto certificates = ReadCertificates(file);
  if (!certificates.ok()) return {Unreadable(file, certificates.status())};
  std::vector<CertificateReport> reports;
  for (const CertificatePtr& certificate : *certificates) {
    CertificateReport& report = reports.emplace_back();
    const absl::StatusOr<Identity> holder = IdentityOf(certificate.get());
    report.path = file;
    report.holder = holder.ok() ? IdentityUri(*holder) : SubjectOf(certificate.get());
    if (holder.ok()) report.hosts = holder->hosts;
    report.key_id = KeyIdOf(certificate.get());
    report.expires_at_seconds = ExpiresAtSeconds(certificate.get());
    const int64_t from_seconds = ValidFromSeconds(certificate.get());
    if (!holder.ok() && !IsAuthority(certificate.get())) {
      report.problem = absl::StrCat(file, ": ", holder.status().message());
    } else if (now_seconds >= report.expires_at_seconds) {
      report.problem = absl::StrCat(file, " expired on ", DateText(report.expires_at_seconds),
                                    "; get a new one");
    } else if (now_seconds < from_seconds) {
      report.problem = absl::StrCat(file, " is not valid before ", DateText(from_seconds),
                                    "; check this machine's clock");
    }
  }
  return reports;
}

}  // namespace

CertificateReport ReportFolder(const std::string& folder, int64_t now_seconds) {
  const bool has_holder = Is(S_IFREG, FileInside(folder, kCertificateFile));
  CertificateReport report = ReportFile(
      FileInside(folder, has_holder ? kCertificateFile : kAuthoritiesFile), now_seconds)[0];
  const absl::StatusOr<Identity> holder = ReadIdentity(folder);
  const FolderUse use = holder.ok() && holder->is_node() ? FolderUse::kNode : FolderUse::kClient;
  const absl::StatusOr<CertificateFolder> checked = ReadCertificateFolder(folder, use, now_seconds);
  report.path = folder;
  report.problem = std::string(checked.status().message());
  if (!checked.ok()) return report;
  report.expires_at_seconds = checked->expires_at_seconds;
  report.warning = KeyAdvice(*checked, folder);
  return report;
}

std::vector<CertificateReport> ReportCertificates(const std::string& path, int64_t now_seconds) {
  if (!Is(S_IFDIR, path)) return ReportFile(path, now_seconds);
  const std::string home = FileInside(path, kAuthorityFolder);
  const bool is_tree = Is(S_IFDIR, home);
  absl::StatusOr<CertificateTree::Folders> folders = CertificateTree::Folders{path};
  if (is_tree) folders = CertificateTree::List(path);
  if (!folders.ok()) return {Unreadable(path, folders.status())};
  if (is_tree) folders->push_back(home);
  std::vector<CertificateReport> reports;
  for (const std::string& folder : *folders) {
    const CertificateReport report = ReportFolder(folder, now_seconds);
    if (!report.problem.empty() || Is(S_IFREG, FileInside(folder, kCertificateFile)))
      reports.push_back(report);
  }
  for (const char* name : {kAuthoritiesFile, kClientAuthoritiesFile}) {
    for (CertificateReport& report : ReportFile(FileInside(folders->back(), name), now_seconds)) {
      report.problem.clear();  // The check of the folder has said whether it matters.
      if (!report.key_id.empty()) reports.push_back(report);
    }
  }
  return reports;
}

}  // namespace rasputin::api
