// Describes the certificates at a path, and says what is wrong with them.
//
// It only reads files, and is thread-safe.

#ifndef RASPUTIN_API_IDENTITY_CERTIFICATE_REPORT_H_
#define RASPUTIN_API_IDENTITY_CERTIFICATE_REPORT_H_

#include <cstdint>
#include <string>
#include <vector>

namespace rasputin::api {

struct CertificateReport {
  std::string path;
  std::string holder;  // The URI name, or else the subject. It is empty if nothing could be read.
  std::vector<std::string> hosts;
  std::string key_id;
  // For the holder of a folder, this is earlier than its certificate says if an authority ends
  // first.
  int64_t expires_at_seconds = 0;
  std::string problem;  // It is empty if the certificate or its folder can be used.
  std::string warning;  // It says which clients cannot work with a usable folder, or is empty.
};

// Checks a folder as its holder would, and describes its certificate. Without one, it describes the
// first authority.
CertificateReport ReportFolder(const std::string& folder, int64_t now_seconds);

// Describes a file, a folder or a whole tree. Holders come before authorities.
std::vector<CertificateReport> ReportCertificates(const std::string& path, int64_t now_seconds);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_IDENTITY_CERTIFICATE_REPORT_H_
