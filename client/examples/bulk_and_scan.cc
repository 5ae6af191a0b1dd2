// Writes a table of 2,500 squares with a BulkWriter, and prints it with a scan of its prefix.
//
// Usage: bulk_and_scan HOST:PORT...

#include <cstdint>
#include <iostream>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "client/bulk_writer.h"
#include "client/client.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace {

absl::Status WriteSquares(rasputin::client::Client* client) {
  rasputin::client::BulkWriter writer(client, rasputin::client::BulkOptions());
  for (uint64_t n = 0; n < 2500; ++n) {
    rasputin::kv::v1::BatchOperation operation;
    // Keys sort as bytes, so numbers need a fixed width.
    operation.mutable_set()->set_key(absl::StrCat("square/", absl::Dec(n, absl::kZeroPad4)));
    operation.mutable_set()->set_value(std::to_string(n * n));
    absl::Status status = writer.Add(std::move(operation), /*tag=*/n);
    if (!status.ok()) return status;
  }
  absl::Status status = writer.Finish();
  // An invalid operation, such as one with too large a value, does not stop the others.
  for (const auto& refusal : writer.TakeRefusals()) status.Update(refusal.status);
  return status;
}

absl::Status PrintSquares(rasputin::client::Client* client) {
  rasputin::kv::v1::ScanRequest request;
  request.set_start("square/");
  request.set_end("square0");  // The end is exclusive, and '0' is the byte after '/'.
  return client->Scan(request, [](const rasputin::kv::v1::KeyValue& row) {
    std::cout << row.key() << " " << row.value() << "\n";
    return true;  // Returning false would end the scan.
  });
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 2) {
    std::cerr << "usage: bulk_and_scan HOST:PORT...\n";
    return 2;
  }
  rasputin::client::ClientOptions options;
  options.endpoints.assign(argv + 1, argv + argc);
  rasputin::client::Client client(options);

  absl::Status status = WriteSquares(&client);
  if (status.ok()) status = PrintSquares(&client);
  if (!status.ok()) std::cerr << status.message() << "\n";
  return status.ok() ? 0 : 1;
}
