// The Storage of a prefix in a bucket of S3. Each file is one object, written by one request.
//
// It relies on the strong consistency of S3: reads and lists show every acknowledged write.

#ifndef RASPUTIN_CLIENT_CLI_STORAGE_BUCKET_FOLDER_H_
#define RASPUTIN_CLIENT_CLI_STORAGE_BUCKET_FOLDER_H_

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/cli/storage/s3/bucket.h"
#include "client/cli/storage/storage.h"

namespace rasputin::client::storage {

class BucketFolder final : public Storage {
 public:
  // `prefix` is empty or ends with a slash.
  BucketFolder(std::shared_ptr<Bucket> bucket, std::string prefix);

  std::string location() const override { return bucket_->UrlOf(prefix_); }
  std::string server() const override { return bucket_->server(); }
  bool is_folder() const override { return false; }
  std::unique_ptr<Storage> Child(const std::string& name) const override;
  absl::Status Lock() override { return absl::OkStatus(); }
  absl::StatusOr<std::vector<std::string>> ListAfter(const std::string& prefix,
                                                     const std::string& after) override;
  absl::StatusOr<std::string> Read(const std::string& name, uint64_t offset,
                                   uint64_t bytes_max) override;
  absl::Status Write(const std::string& name, absl::string_view bytes) override;
  absl::Status Swap(const std::string& name, const std::optional<std::string>& expected,
                    absl::string_view bytes) override;
  absl::Status Remove(const std::vector<std::string>& names) override;

 private:
  absl::Status RemoveBatch(const std::vector<std::string>& names);
  absl::Status SendRemoval(const BucketRequest& request);
  absl::Status ServerFault(absl::string_view fault) const;

  const std::shared_ptr<Bucket> bucket_;
  const std::string prefix_;
};

}  // namespace rasputin::client::storage

#endif  // RASPUTIN_CLIENT_CLI_STORAGE_BUCKET_FOLDER_H_
