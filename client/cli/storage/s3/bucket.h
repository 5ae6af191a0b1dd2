// Sends signed requests to one bucket, and turns the errors of S3 into advice.
//
// From refusals it learns the bucket's region and the server's time, and that its credentials are
// stale. The class is thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_STORAGE_S3_BUCKET_H_
#define RASPUTIN_CLIENT_CLI_STORAGE_S3_BUCKET_H_

#include <mutex>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "client/cli/storage/s3/credentials.h"
#include "client/cli/storage/s3/http.h"
#include "client/cli/storage/s3/settings.h"
#include "client/cli/storage/s3/xml.h"

namespace rasputin::client::storage {

struct BucketRequest : HttpRequest {
  // `action` and `subject_key` word errors, as in "cannot read s3://BUCKET/KEY".
  BucketRequest(const char* http_method, const char* action, const std::string& subject_key);

  std::string verb;
  std::string key;     // A request with a query goes to the bucket instead.
  std::string result;  // If this is set, the answer must be XML with such a root.
};

struct BucketAnswer : HttpAnswer {
  XmlElement document;
};

class Bucket {
 public:
  Bucket(std::string name, Settings settings);

  std::string UrlOf(const std::string& key) const;
  // See Storage.
  std::string server() const;

  // Besides UNAVAILABLE and FAILED_PRECONDITION, an error may be
  //   NOT_FOUND      for a missing key,
  //   OUT_OF_RANGE   for a range behind the end,
  //   ABORTED        for a condition that does not hold, or
  //   UNIMPLEMENTED  for a condition or a batch that the server does not understand.
  absl::StatusOr<BucketAnswer> SendOnce(BucketRequest request);
  // Also makes a few more attempts after UNAVAILABLE.
  absl::StatusOr<BucketAnswer> Send(const BucketRequest& request);

 private:
  struct Learned {
    std::string region;
    absl::Duration clock_offset;
  };

  absl::StatusOr<HttpAnswer> SignAndSend(BucketRequest request, const Learned& used);
  // Returns true if the refusal shows that `used` was wrong.
  bool Learn(const BucketAnswer& refusal, const Learned& used);
  Learned learned();

  const std::string name_;
  const Settings settings_;
  Http http_;
  CredentialCache credentials_;
  std::mutex mutex_;
  Learned learned_;
};

}  // namespace rasputin::client::storage

#endif  // RASPUTIN_CLIENT_CLI_STORAGE_S3_BUCKET_H_
