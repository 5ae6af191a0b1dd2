// Signs requests to S3 with AWS Signature Version 4, using OpenSSL's hashes.
//
// libcurl can sign too, but that of Debian 12 neither sorts a query nor takes the time from its
// caller, which a machine with a wrong clock needs. The functions are pure.

#ifndef RASPUTIN_CLIENT_CLI_STORAGE_S3_SIGNATURE_H_
#define RASPUTIN_CLIENT_CLI_STORAGE_S3_SIGNATURE_H_

#include <string>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "client/cli/storage/s3/credentials.h"
#include "client/cli/storage/s3/http.h"

namespace rasputin::client::storage {

std::string Sha256Hex(absl::string_view bytes);

// Adds the headers by which the server notices a damaged body.
void AddChecksums(HttpRequest* request);

// Signs all headers. The request must have its checksums and the header `host`.
void Sign(const Credentials& credentials, const std::string& region, absl::Time now,
          HttpRequest* request);

}  // namespace rasputin::client::storage

#endif  // RASPUTIN_CLIENT_CLI_STORAGE_S3_SIGNATURE_H_
